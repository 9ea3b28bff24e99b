using System.Collections;
using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

public abstract record OptionsResult
{
    private OptionsResult() { }

    public sealed record Valid(NodeOptions Options) : OptionsResult
    {
        /// <summary>Whether <c>--check</c> asks only to validate them.</summary>
        public bool IsCheck { get; init; }
    }

    /// <summary>The options are invalid. There is one line for each error.</summary>
    public sealed record Invalid(ImmutableArray<string> Errors) : OptionsResult;

    /// <summary>The user asked for help or for the version. The program prints this text instead of starting.</summary>
    public sealed record Information(string Text) : OptionsResult
    {
        /// <summary>
        /// A shorter text for a terminal, if any. A pipe gets all of the help, because programs search it for options.
        /// </summary>
        public string? Summary { get; init; }
    }
}

/// <summary>
/// Parses and validates a node's options into <see cref="NodeOptions"/>. It reports all errors, not only the first.
/// </summary>
/// <remarks>
/// So each <c>Read</c> method records its error, and returns a placeholder with which the reading continues. Simple
/// options are declared by attributes on <see cref="NodeOptions"/>, and read by <c>ReadDeclared</c>. The others have
/// their own methods, most of them in the other parts of this class.
/// </remarks>
public sealed partial class OptionReader
{
    private readonly List<string> _errors = [];
    private readonly List<string> _warnings = [];

    // The text of each option that the user has specified, by name, and where it came from.
    private readonly OptionSources _specified;

    private readonly IDictionary _environment;

    private OptionReader(IReadOnlyList<string> arguments, IDictionary environment)
    {
        _environment = environment;
        _specified = OptionSources.Read(arguments, environment, _errors, _warnings);
    }

    /// <summary>Reads the options: the command line wins over the environment, and that over the file.</summary>
    public static OptionsResult Read(IReadOnlyList<string> arguments, IDictionary environment)
    {
        var reader = new OptionReader(arguments, environment);
        if (reader._specified.Help)
        {
            return new OptionsResult.Information(NodeHelp.Full())
            {
                Summary = reader._specified.IsFullHelp ? null : NodeHelp.Short(),
            };
        }

        if (reader._specified.Version)
        {
            return new OptionsResult.Information($"raftcluster-node {Product.Version}");
        }

        var options = reader.Read();
        return reader._errors.Count == 0
            ? new OptionsResult.Valid(options) { IsCheck = reader._specified.Check }
            : new OptionsResult.Invalid([.. reader._errors.Distinct()]);
    }

    private NodeOptions Read()
    {
        // A read replica chooses a missing name or folder when it starts.
        var isReplica = ReadSwitch("replica");
        var node = isReplica && !IsSpecified("node") ? "" : ReadName("node");
        var members = ReadMembers();
        // This node's entry in --members; null if it has none.
        var self = members.FirstOrDefault(member => member.Id == node);
        var tls = ReadTls();
        var http = ReadUrl(self, tls);
        var peer = ReadPeer(self);
        var join = ReadJoin();
        members = InitialMembers(members, self, new Member(node, http, peer), joins: !join.IsEmpty);

        var options = new NodeOptions
        {
            Node = node,
            // A path that looks mistyped is rejected, unless its folder already has a file that matches "content".
            Data = isReplica && !IsSpecified("data") ? "" : ReadFolder("data", content: DataFolder.IdentityName),
            Http = http,
            Peer = peer,
            Listen = ReadListen(),
            Members = members,
            Join = join,
            // What was not specified is later taken from the data folder, and what was is checked against it.
            Specified = new SpecifiedOptions(
                Cluster: IsSpecified("cluster"),
                ClusterId: IsSpecified("cluster-id"),
                Http: IsSpecified("http"),
                Peer: IsSpecified("peer")
            ),
            // Our unit and Compose files set it. It is not an option, which a node would reject after a rollback.
            Mark = _environment["RAFTCLUSTER_MARK"] is string { Length: > 0 } mark ? Path.GetFullPath(mark) : null,
            SpecifiedAddresses = IsSpecified("members") ? members : [],
            SpecifiedMembers =
                IsSpecified("members") && !members.IsEmpty ? [.. members.Select(member => member.Id)] : null,
            // Set below, because it depends on --cluster.
            ClusterId = 0,
            Tls = tls,
            EtcdVersion = ReadEtcdVersion(),
            HttpHosts = ReadHosts("http-hosts"),
            AllowedOrigins = ReadOrigins("allow-origin"),
            WebhookAllow = ReadAllowList("webhook-allow", HostAllowList.ForWebhooks),
            IssuerAllow = ReadAllowList("issuer-allow", HostAllowList.ForIssuers),
            // Here any file ("*") shows that the folder is in use.
            BackupFolder = IsSpecified("backup-folder") ? ReadFolder("backup-folder", content: "*") : null,
            Otlp = ReadOtlp(),
            SpecifiedValues =
            [
                .. OptionList
                    .All.Where(option => IsSpecified(option.Name))
                    .Select(option => (option.Name, Raw(option.Name))),
            ],
        };
        ReadDeclared(options);
        // Add the object store for backups, if --backup-url names one.
        options = WithBucket(options);
        CheckCombinations(options);
        return options with
        {
            ClusterId = ReadClusterId(options.Cluster, members),
            // The burst is how many bytes are sent before the rate applies. A specified rate applies at once.
            SnapshotBurst = IsSpecified("snapshot-rate") ? 0 : options.SnapshotBurst,
            Warnings = [.. _warnings],
        };
    }

    /// <summary>The members with which a new cluster starts.</summary>
    /// <param name="listed">The members of <c>--members</c>.</param>
    /// <param name="listedSelf">This node's entry there; null if it has none.</param>
    /// <param name="self">This node, with the addresses of <c>--http</c> and <c>--peer</c>.</param>
    private ImmutableArray<Member> InitialMembers(
        ImmutableArray<Member> listed,
        Member? listedSelf,
        Member self,
        bool joins
    )
    {
        if (joins && listedSelf is null)
        {
            // It gets the members from the cluster that it joins.
            return [];
        }

        if (listed.IsEmpty)
        {
            // It forms a cluster by itself.
            return [self];
        }

        CheckSelf(self.Id, self.Url, self.Peer, listedSelf);
        return listed;
    }

    /// <summary>Checks the rules that involve several options.</summary>
    private void CheckCombinations(NodeOptions options)
    {
        // A node may listen beyond loopback only with --insecure, or if it requires TLS and authenticates its clients,
        // by certificates or by tokens. The host repeats this check once it has filled in the stored addresses.
        CheckListen(options.Http, options.Peer, options.Listen, LastStart.Of(options).AllowsRemote);

        // Three heartbeats must fit into the election timeout, so that a lost one causes no election. Skip this after
        // an error, because one of the two durations may then be a default in place of an invalid value.
        if (_errors.Count == 0 && options.HeartbeatInterval * 3 > options.ElectionTimeout)
        {
            AddError(
                "heartbeat-interval",
                $"{Duration.Format(options.HeartbeatInterval)} is too long: three heartbeats must fit into the "
                    + $"election timeout of {Duration.Format(options.ElectionTimeout)}"
            );
        }

        if (options.Failover == FailoverMode.Manual && options.Members.Length == 1)
        {
            AddError("failover", "can't be manual: this node is the only member, so it always leads");
        }

        if (options.Join.IsEmpty && IsSpecified("promote"))
        {
            AddError("promote", "requires --join; use 'raftctl member' to change how a member is promoted");
        }

        if (IsSpecified("join-token-file") && (!options.Replica || IsSpecified("admin-token-file")))
        {
            AddError("join-token-file", "requires --replica, and can't be combined with --admin-token-file");
        }

        if (options.Replica)
        {
            CheckReplica();
        }
    }

    /// <summary>
    /// Parses each specified option that an attribute declares on a property of <see cref="NodeOptions"/>, and
    /// overwrites that property's default. Custom options are skipped, because they have their own methods.
    /// </summary>
    private void ReadDeclared(NodeOptions options)
    {
        foreach (var (option, property) in OptionList.Declared.Where(entry => IsSpecified(entry.Option.Name)))
        {
            if (option.Requires?.Split(' ') is { } required && !required.Any(IsSpecified))
            {
                AddError(option.Name, $"requires --{string.Join(" or --", required)}");
            }

            // Some options accept a word that means "no limit", which their property represents as null.
            if (Raw(option.Name).Equals(option.Unlimited, StringComparison.OrdinalIgnoreCase))
            {
                property.SetValue(options, null);
            }
            else if (Parse(option, property.PropertyType) is { } value)
            {
                // The parsed type may differ from the property's: a size is a long, and its property may be an int.
                var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
                property.SetValue(options, Convert.ChangeType(value, type, CultureInfo.InvariantCulture));
            }
        }
    }

    /// <returns>Null for a custom option. An invalid value is reported, and may also return null.</returns>
    private object? Parse(OptionAttribute option, Type type) =>
        option switch
        {
            SwitchOptionAttribute => ReadSwitch(option.Name),
            NameOptionAttribute => ReadName(option.Name),
            FileOptionAttribute => ReadFilePath(option.Name),
            TimeOptionAttribute time => ReadDuration(time),
            SizeOptionAttribute size => ReadSize(size),
            NumberOptionAttribute number => ReadNumber(number),
            ChoiceOptionAttribute choice => ReadChoice(choice, type),
            _ => null,
        };

    private void AddError(string name, string what) => _errors.Add($"{SourceOf(name)} {what}");

    private string SourceOf(string name) => _specified[name]?.Source ?? "--" + name;

    private bool IsSpecified(string name) => _specified[name] is not null;

    /// <summary>The text of an option that is known to be specified.</summary>
    private string Raw(string name) => _specified[name]!.Value.Text;

    /// <summary>The text of a required option. If it is missing, that is reported and the result is empty.</summary>
    private string Text(string name)
    {
        if (_specified[name] is not { } specified)
        {
            // The option may be in the configuration file that could not be read, so it is not known to be missing.
            if (!_specified.IsFileUnreadable)
            {
                AddError(name, $"is missing: {Array.Find(OptionList.All, line => line.Name == name)!.Help}");
            }

            return "";
        }

        if (string.IsNullOrWhiteSpace(specified.Text) || specified.Text.Contains('\0', StringComparison.Ordinal))
        {
            AddError(name, "is empty");
        }

        return specified.Text;
    }

    private string ReadName(string name)
    {
        var text = Text(name);
        if (text.Length > 0 && !NodeName.IsValid(text))
        {
            AddError(name, $"'{text}' is not a valid name: {NodeName.Form}");
        }

        return text;
    }

    private bool ReadSwitch(string name)
    {
        if (_specified[name] is not { } specified)
        {
            return false;
        }

        var isOn = ParseSwitch(specified.Text);
        if (isOn is null)
        {
            AddError(name, $"'{specified.Text}' is neither true nor false");
        }

        return isOn ?? false;
    }

    internal static bool? ParseSwitch(string text) =>
        text.ToUpperInvariant() switch
        {
            "TRUE" or "1" or "YES" or "ON" => true,
            "FALSE" or "0" or "NO" or "OFF" => false,
            _ => null,
        };

    private TimeSpan? ReadDuration(TimeOptionAttribute option)
    {
        var text = Raw(option.Name);
        if (!Duration.TryParse(text, out var time))
        {
            AddError(option.Name, $"'{text}' is not a duration: {Duration.Syntax}");
            return null;
        }

        if (time < option.Min || time > option.Max)
        {
            AddError(
                option.Name,
                $"{text} is out of range: {Measures.Format(option.Min)} to {Measures.Format(option.Max)}"
            );
            return null;
        }

        return time;
    }

    private long? ReadSize(SizeOptionAttribute option)
    {
        var text = Raw(option.Name);
        if (!ByteSize.TryParse(text, out var bytes))
        {
            AddError(option.Name, $"'{text}' is not a size: {ByteSize.Syntax}");
            return null;
        }

        if (bytes < option.Min || bytes > option.Max)
        {
            AddError(
                option.Name,
                $"{text} is out of range: {ByteSize.Format(option.Min)} to {ByteSize.Format(option.Max)}"
            );
            return null;
        }

        return bytes;
    }

    private int? ReadNumber(NumberOptionAttribute option)
    {
        var text = Raw(option.Name);
        var isNumber = int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
        if (!isNumber || number < option.Min || number > option.Max)
        {
            AddError(option.Name, $"'{text}' is not an integer from {option.Min} to {option.Max}");
            return null;
        }

        return number;
    }

    private object? ReadChoice(ChoiceOptionAttribute option, Type type)
    {
        var text = Raw(option.Name);
        // Each accepted word stands for the name of an enum member, or for true or false.
        if (option.ValueOf(text) is not { } name)
        {
            var advice =
                option.Name == "first-start" && text.Equals("majority", StringComparison.OrdinalIgnoreCase)
                    ? ": a new cluster needs all its voters, so remove the option, and start them all"
                    : "";
            AddError(option.Name, $"'{text}' is not one of {string.Join(", ", option.Words)}{advice}");
            return null;
        }

        return type == typeof(bool) ? bool.Parse(name) : Enum.Parse(type, name, ignoreCase: true);
    }

    /// <summary>
    /// Reads the hosts that an option allows. <paramref name="empty"/> is the list to add them to, which is also the
    /// result if the option is not specified.
    /// </summary>
    private HostAllowList ReadAllowList(string name, HostAllowList empty) =>
        _specified[name] is { } allowed ? empty.Allow(allowed.Text, error => AddError(name, error)) : empty;
}
