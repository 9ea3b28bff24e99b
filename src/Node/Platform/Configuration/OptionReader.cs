using System.Collections;
using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>The result of reading a node's options.</summary>
public abstract record OptionsRead
{
    private OptionsRead()
    {
    }

    /// <summary>The options are complete and valid.</summary>
    public sealed record Sound(NodeOptions Options) : OptionsRead;

    /// <summary>The options are invalid. There is one line for each error.</summary>
    public sealed record Faulty(ImmutableArray<string> Faults) : OptionsRead;

    /// <summary>The user asked for help or for the version. The program prints this text instead of starting.</summary>
    public sealed record Asked(string Text) : OptionsRead;
}

/// <summary>
/// Parses and validates a node's options into <see cref="NodeOptions"/>. It reports all errors, not only the first.
/// </summary>
public sealed partial class OptionReader
{
    private readonly List<string> _faults = [];
    private readonly List<string> _warnings = [];
    private readonly OptionSources _stated;

    private readonly IDictionary _environment;

    private OptionReader(IReadOnlyList<string> arguments, IDictionary environment) 
{
_environment = environment;
_stated = OptionSources.Read(arguments, environment, _faults, _warnings);
}

    /// <summary>Reads the options: the command line wins over the environment, and that over the file.</summary>
    /// <param name="arguments">The command line.</param>
    /// <param name="environment">The environment's variables.</param>
    public static OptionsRead Read(IReadOnlyList<string> arguments, IDictionary environment)
    {
        var reader = new OptionReader(arguments, environment);
        if (reader._stated.Help)
        {
            return new OptionsRead.Asked(OptionList.Help());
        }

        if (reader._stated.Version)
        {
            return new OptionsRead.Asked($"raftcluster-node {Product.Version}");
        }

        var options = reader.Read();
        return reader._faults.Count == 0
            ? new OptionsRead.Sound(options)
            : new OptionsRead.Faulty([.. reader._faults]);
    }

    private NodeOptions Read()
    {
        var node = Name("node");
        var members = Members();
        var self = members.FirstOrDefault(member => member.Id == node);
        var tls = Tls();
        var http = Url(self, tls);
        var peer = Peer(self);
        var join = Join();
        if (join is not null && self is null)
        {
            members = [];
        }
        else if (members.IsEmpty)
        {
            members = [new Member(node, http, peer)];
        }
        else
        {
            CheckSelf(node, http, peer, self);
        }

        var options = new NodeOptions
        {
            Node = node,
            Data = Folder("data", DataFolder.IdentityName),
            Http = http,
            Peer = peer,
            Listen = Listen(),
            Members = members,
            Join = join,
            Stated = new StatedOptions(Is("cluster"), Is("cluster-id"), Is("http"), Is("peer")),
            StatedAddresses = Is("members") ? members : [],
            StatedMembers = Is("members") && !members.IsEmpty ? [.. members.Select(member => member.Id)] : null,
            // Set below, because it depends on --cluster.
            ClusterId = 0,
            Tls = tls,
            EtcdVersion = EtcdVersion(),
            HttpHosts = Hosts("http-hosts"),
            AllowedOrigins = Origins("allow-origin"),
            WebhookAllow = _stated["webhook-allow"] is { } allowed
                ? WebhookAllowList.Read(allowed.Text, fault => Fault("webhook-allow", fault))
                : WebhookAllowList.None,
            BackupFolder = Is("backup-folder") ? Folder("backup-folder", "*") : null,
            Otlp = Otlp(),
            StatedValues =
                [.. OptionList.All.Where(option => Is(option.Name)).Select(option => (option.Name, Raw(option.Name)))],
        };
        ReadDeclared(options);

        var isSecured = tls is { IsOptional: false } && (tls.IsClientRequired || Is("admin-token-file"));
        CheckListen(http, peer, options.Listen, options.Insecure || isSecured);
        if (_faults.Count == 0 && options.HeartbeatInterval * 3 > options.ElectionTimeout)
        {
            Fault("heartbeat-interval", $"{Duration.Format(options.HeartbeatInterval)} is too long: three must fit into the "
                + $"election timeout of {Duration.Format(options.ElectionTimeout)}");
        }

        if (options.Failover == FailoverMode.Manual && members.Length == 1)
        {
            Fault("failover", "can't be manual: this node is the only member, so it always leads");
        }

        if (join is null && Is("promote"))
        {
            Fault("promote", "requires --join; use 'raftctl member' to change how a member is promoted");
        }

        return options with
        {
            ClusterId = ClusterId(options.Cluster, members),
            // A specified rate applies from the first byte.
            SnapshotAtOnce = Is("snapshot-rate") ? 0 : options.SnapshotAtOnce,
            Warnings = [.. _warnings],
        };
    }

    /// <summary>Parses each specified option that is not custom, and overwrites its property's default.</summary>
    private void ReadDeclared(NodeOptions options)
    {
        foreach (var (option, property) in OptionList.Declared.Where(entry => Is(entry.Option.Name)))
        {
            if (option.Requires is { } required && !Is(required))
            {
                Fault(option.Name, $"requires --{required}");
            }

            if (Raw(option.Name).Equals(option.Unlimited, StringComparison.OrdinalIgnoreCase))
            {
                property.SetValue(options, null);
            }
            else if (Parse(option, property.PropertyType) is { } value)
            {
                var type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
                property.SetValue(options, Convert.ChangeType(value, type, CultureInfo.InvariantCulture));
            }
        }
    }

    /// <returns>Null for a custom option. An invalid value is reported, and may also return null.</returns>
    private object? Parse(OptionAttribute option, Type type) => option switch
    {
        SwitchOptionAttribute => Switch(option.Name),
        NameOptionAttribute => Name(option.Name),
        FileOptionAttribute => ExistingFile(option.Name),
        TimeOptionAttribute time => Time(time),
        SizeOptionAttribute size => Size(size),
        NumberOptionAttribute number => Number(number),
        ChoiceOptionAttribute choice => Choice(choice, type),
        _ => null,
    };

    private void Fault(string name, string what) => _faults.Add($"{Where(name)} {what}");

    private string Where(string name) => _stated[name]?.Where ?? "--" + name;

    private bool Is(string name) => _stated[name] is not null;

    /// <summary>The text of an option that is known to be specified.</summary>
    private string Raw(string name) => _stated[name]!.Value.Text;

    private string Text(string name)
    {
        if (_stated[name] is not { } stated)
        {
            if (!_stated.IsFileLost)
            {
                Fault(name, $"is missing: {Array.Find(OptionList.All, line => line.Name == name)!.Help}");
            }

            return "";
        }

        if (string.IsNullOrWhiteSpace(stated.Text) || stated.Text.Contains('\0', StringComparison.Ordinal))
        {
            Fault(name, "is empty");
        }

        return stated.Text;
    }

    private string Name(string name)
    {
        var text = Text(name);
        if (text.Length > 0 && !NodeName.IsValid(text))
        {
            Fault(name, $"'{text}' is not a valid name: {NodeName.Form}");
        }

        return text;
    }

    private bool Switch(string name)
    {
        if (_stated[name] is not { } stated)
        {
            return false;
        }

        switch (stated.Text.ToUpperInvariant())
        {
            case "TRUE" or "1" or "YES" or "ON":
                return true;
            case "FALSE" or "0" or "NO" or "OFF":
                return false;
            default:
                Fault(name, $"'{stated.Text}' is neither true nor false");
                return false;
        }
    }

    private TimeSpan? Time(TimeOptionAttribute option)
    {
        var text = Raw(option.Name);
        if (!Duration.TryParse(text, out var time))
        {
            Fault(option.Name, $"'{text}' is not a duration: {Duration.Form}");
            return null;
        }

        if (time < option.Min || time > option.Max)
        {
            Fault(option.Name, $"{text} is out of range: {Measures.Show(option.Min)} to {Measures.Show(option.Max)}");
            return null;
        }

        return time;
    }

    private long? Size(SizeOptionAttribute option)
    {
        var text = Raw(option.Name);
        if (!ByteSize.TryParse(text, out var bytes))
        {
            Fault(option.Name, $"'{text}' is not a size: {ByteSize.Form}");
            return null;
        }

        if (bytes < option.Min || bytes > option.Max)
        {
            Fault(option.Name, $"{text} is out of range: {ByteSize.Show(option.Min)} to {ByteSize.Show(option.Max)}");
            return null;
        }

        return bytes;
    }

    private int? Number(NumberOptionAttribute option)
    {
        var text = Raw(option.Name);
        var isNumber = int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
        if (!isNumber || number < option.Min || number > option.Max)
        {
            Fault(option.Name, $"'{text}' is not an integer from {option.Min} to {option.Max}");
            return null;
        }

        return number;
    }

    private object? Choice(ChoiceOptionAttribute option, Type type)
    {
        var text = Raw(option.Name);
        if (option.ValueOf(text) is not { } name)
        {
            Fault(option.Name, $"'{text}' is not one of {string.Join(", ", option.Words)}");
            return null;
        }

        return type == typeof(bool) ? bool.Parse(name) : Enum.Parse(type, name, ignoreCase: true);
    }
}
