using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Node.Platform.Tracing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Host;

/// <summary>
/// The steps of a start that check the options against their files and the data folder, in order. Each returns why the
/// node can't start, or null. <see cref="ConfigurationCheck"/> runs them too, so none may use the network.
/// </summary>
internal static partial class StartChecks
{
    /// <summary>Reads the certificates, tokens and keys that the options name.</summary>
    public static StartFault? ReadFiles(
        ref NodeOptions options,
        TimeProvider time,
        ILogger log,
        out IBackupStore? backupStore
    )
    {
        // The files for other sites may be created or repaired while the node runs, so they don't prevent a start.
        string?[] ofSites =
        [
            new SiteTokens(options.SiteTokens).FindProblem(),
            options.SiteAuthorities is { } file ? SiteTrust.ProblemOf(file) : null,
        ];
        foreach (var warning in options.Warnings.Concat(ofSites.OfType<string>()))
        {
            LogOption(log, warning);
        }

        backupStore = null;
        var fault =
            NodeSecurity.Open(options.Tls, options.AdminTokenFile, time, log, out var security, options.JoinTokenFile)
            ?? (options.Otlp is null ? null : CollectorClient.CheckFiles())
            ?? ScheduledBackups.OpenStore(options, time, log, out backupStore);
        options = options with { Security = security };
        return fault;
    }

    /// <summary>
    /// With <c>--first-start never</c> or a <see cref="ClusterMark"/>, makes a new node join its other members.
    /// </summary>
    public static StartFault? ApplyFirstStart(ref NodeOptions options, DataFolder folder, ILogger log)
    {
        var isNever = options.FirstStart == FirstStart.Never;
        if (!folder.IsNew || options.Members.IsEmpty || !(isNever || File.Exists(options.Mark)))
        {
            return null;
        }

        var (cause, undo) = isNever
            ? ("--first-start never", "remove that option")
            : ($"{options.Mark}, the mark of an existing cluster,", "delete the mark");
        var forbidden = $"data directory {folder.Path} is empty, and {cause} forbids a new cluster";
        var anew = $"To start an empty cluster on purpose, {undo} (docs/operate/members.md#starting-anew)";
        var others = options.Members.Select(static member => member.Url).Except([options.Http]);
        options = options with { Join = [.. options.Join.Union(others)], Members = [] };
        if (options.Join.IsEmpty)
        {
            return new StartFault(
                ExitCode.DataFolder,
                $"{forbidden}: mount its volume, restore a backup, or add --join. {anew}"
            );
        }

        LogOption(log, $"{forbidden}, so this node waits until it can join. {anew}");
        return null;
    }

    /// <summary>Claims the folder, unless it is another node's, or had a protection that the options lack.</summary>
    public static StartFault? Claim(NodeOptions options, DataFolder folder, ILogger log)
    {
        var wasNew = folder.IsNew;
        return folder.Claim(NodeIdentity.Of(options), options.Specified)
            ?? (wasNew ? null : ProtectionChecks.DropFault(options, folder, log));
    }

    /// <summary>Takes the cluster's name, id and initial members from the folder's identity.</summary>
    public static NodeOptions WithIdentity(NodeOptions options, NodeIdentity identity)
    {
        var initial = MemberList.Read(
            string.Join(',', identity.Members),
            static error => throw new InvalidDataException(error)
        );
        return options with
        {
            Cluster = identity.Cluster,
            ClusterId = ulong.Parse(identity.ClusterId, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            Members = initial,
        };
    }

    /// <summary>Why the opened storage forbids the start: the node was removed, or the options contradict it.</summary>
    public static StartFault? MembershipFault(
        NodeStorage storage,
        NodeOptions options,
        DataFolder folder,
        ILogger log
    ) =>
        CheckNotRemoved(storage, options, folder)
        ?? OptionsFault(storage.Newest.Configuration, IsBeingRebuilt(storage), options, folder, log);

    /// <summary>
    /// Why the stored membership forbids these options: the release is too old for the cluster's entries, they name
    /// other members, or there is no node to rebuild from.
    /// </summary>
    public static StartFault? OptionsFault(
        ClusterConfiguration newest,
        bool isBeingRebuilt,
        NodeOptions options,
        DataFolder folder,
        ILogger log
    )
    {
        // A rebuild that has already started may continue.
        var isAlone = newest.Members.Length == 1 && !isBeingRebuilt;
        return CheckStateVersion(newest, options)
            ?? CheckMembersOption(newest, isAlone, options, folder, log)
            ?? CheckRebuildOption(isAlone, options);
    }

    /// <summary>The membership that has this node's current addresses; null to use the folder's identity.</summary>
    /// <remarks>
    /// A new or rebuilding node replays old entries, so the newest membership in its log may be from before a move. A
    /// rebuild has kept the last one on disk, whose entry the log may still lack.
    /// </remarks>
    public static ClusterConfiguration? MembersOf(NodeStorage storage) =>
        storage.IsNew ? null
        : IsBeingRebuilt(storage) ? storage.Configurations.Last!.Configuration
        : storage.Newest.Configuration;

    /// <summary>
    /// Fills in the addresses that were not specified, from this node's entry in the membership or else from the
    /// folder's identity. Then checks that the node may listen on them, and that its certificate names them.
    /// </summary>
    public static StartFault? ResolveAddresses(
        ref NodeOptions options,
        ClusterConfiguration? members,
        DataFolder folder
    )
    {
        var stored = folder.Identity.SelfIn(members);
        options = options with
        {
            // Correct the scheme, because the stored address may be from before TLS was turned on or off.
            Http = options.Security.AddressOf(options.Specified.Http ? options.Http : stored.Url),
            Peer = options.Specified.Peer ? options.Peer : stored.Peer,
        };
        if (ProtectionChecks.ListenFault(options, folder) is { } fault)
        {
            return fault;
        }

        options.Security.Certificates?.SetSelf(options.Self);
        return null;
    }

    private static StartFault? CheckNotRemoved(NodeStorage storage, NodeOptions options, DataFolder folder)
    {
        // A node that is being rebuilt, or began with an empty folder, replays old entries. Its members may be those of
        // a time when it was removed, before it was added again. If it really is removed, the others will report that.
        var isReplaying = IsBeingRebuilt(storage) || storage.IsNew;

        // A crash after the replay can take the committed members back to that time, but the log keeps the addition.
        var isMemberInLog = storage.Newest.Configuration.Find(options.Node) is not null;
        var committed = storage.Committed;
        if (isReplaying || isMemberInLog || committed.Configuration.Find(options.Node) is not null)
        {
            return null;
        }

        return new StartFault(
            ExitCode.Removed,
            $"{ExclusionMessages.RemovalOf(options.Node, committed)}; to join again, start it with --join and a data "
                + $"directory other than {folder.Path}"
        );
    }

    /// <summary>Checks that this release can apply the cluster's entries. After a downgrade it may not.</summary>
    private static StartFault? CheckStateVersion(ClusterConfiguration newest, NodeOptions options) =>
        newest.StateVersion > EntryCodec.Format
            ? new StartFault(
                ExitCode.DataFolder,
                ExclusionMessages.TooNew(options.Node, newest.StateVersion, EntryCodec.Format)
            )
            : null;

    /// <summary>Checks that <c>--members</c> names the cluster's initial members, or its current ones.</summary>
    private static StartFault? CheckMembersOption(
        ClusterConfiguration newest,
        bool isAlone,
        NodeOptions options,
        DataFolder folder,
        ILogger log
    )
    {
        // By now, options.Members are the initial members from the data folder.
        if (
            options.SpecifiedMembers is not { } specified
            || specified.SequenceEqual(options.Members.Select(member => member.Id))
            || specified.SequenceEqual(newest.Members.Where(member => !member.IsReplica).Select(member => member.Id))
        )
        {
            return null;
        }

        // The command 'recover' makes one surviving node a cluster of its own, and raises the epoch, which is 1 at
        // first. It has dropped the other members on purpose, so naming them is an error.
        if (folder.Identity.Epoch > 1 && isAlone)
        {
            return new StartFault(
                ExitCode.DataFolder,
                $"data directory {folder.Path} belongs to a cluster whose members are {newest}, not "
                    + $"{string.Join(", ", specified)}: leave --members out, and change the members with 'raftctl "
                    + "member'"
            );
        }

        // Otherwise the list is merely outdated. The node starts, because staying down would weaken the majority. With
        // --join it does not even warn, because all nodes may be given the same options.
        if (options.Join.IsEmpty)
        {
            LogOtherMembers(log, options.Node, string.Join(", ", specified), newest.ToString());
        }

        return null;
    }

    /// <summary><c>--rebuild</c> discards the data, so it needs another node to get it from.</summary>
    private static StartFault? CheckRebuildOption(bool isAlone, NodeOptions options) =>
        options.Rebuild && isAlone
            ? new StartFault(
                ExitCode.Usage,
                "--rebuild needs other nodes: this is a single-node cluster, and no other node has its rows. If the "
                    + "directory is a copy from before the cluster grew, start with an empty one and --join"
            )
            : null;

    private static bool IsBeingRebuilt(NodeStorage storage) => storage.RebuildReason is not null;

    [LoggerMessage(6, LogLevel.Warning, "{What}")]
    public static partial void LogOption(ILogger log, string what);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "node {Node} was started with --members {Stated}, but the members are now {Members}, so the option is "
            + "ignored: leave --members out"
    )]
    private static partial void LogOtherMembers(ILogger log, string node, string stated, string members);
}
