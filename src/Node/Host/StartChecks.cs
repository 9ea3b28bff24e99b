using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <summary>Checks at startup that a node's options are consistent with its data folder.</summary>
internal static partial class StartChecks
{
    /// <summary>
    /// Why the stored membership forbids the start: the node was removed, its release is too old for the cluster's
    /// entries, the options name other members, or there is no node to rebuild from. Null if it may start.
    /// </summary>
    public static StartFault? MembershipFault(
        NodeStorage storage,
        NodeOptions options,
        DataFolder folder,
        ILogger log
    ) =>
        CheckNotRemoved(storage, options, folder)
        ?? CheckStateVersion(storage.Newest.Configuration, options)
        ?? CheckMembersOption(storage, options, folder, log)
        ?? CheckRebuildOption(storage, options);

    /// <summary>
    /// Fills in the addresses that were not specified: from this node's entry in the membership, or without one, from
    /// the folder's identity, the file that records with which name and addresses the folder was created.
    /// </summary>
    public static NodeOptions WithKnownAddresses(NodeOptions options, NodeStorage storage, NodeIdentity identity)
    {
        // A node that began with an empty directory or log may be replaying the addresses that it had before a move.
        var members = IsBeingRebuilt(storage) ? storage.Configurations.Last! : storage.Newest;
        var stored = identity.SelfIn(storage.IsNew ? null : members.Configuration);
        return options with
        {
            // Correct the scheme, because the stored address may be from before TLS was turned on or off.
            Http = options.Security.AddressOf(options.Specified.Http ? options.Http : stored.Url),
            Peer = options.Specified.Peer ? options.Peer : stored.Peer,
        };
    }

    private static StartFault? CheckNotRemoved(NodeStorage storage, NodeOptions options, DataFolder folder)
    {
        // A node that is being rebuilt, or began with an empty folder, replays old entries. Its members may be those of
        // a time when it was removed, before it was added again. If it really is removed, the others will report that.
        // A crash after the catch-up can take the rows back to that time, but the log still has the addition.
        var isCatchingUp =
            IsBeingRebuilt(storage) || storage.IsNew || storage.Newest.Configuration.Find(options.Node) is not null;
        var committed = storage.Committed;
        if (isCatchingUp || committed.Configuration.Find(options.Node) is not null)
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
        newest.StateVersion > options.StateVersion
            ? new StartFault(
                ExitCode.DataFolder,
                ExclusionMessages.TooNew(options.Node, newest.StateVersion, options.StateVersion)
            )
            : null;

    /// <summary>Checks that <c>--members</c> names the cluster's initial members, or its current ones.</summary>
    private static StartFault? CheckMembersOption(
        NodeStorage storage,
        NodeOptions options,
        DataFolder folder,
        ILogger log
    )
    {
        // By now, options.Members are the initial members from the data folder.
        var newest = storage.Newest.Configuration;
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
        var wasRecoveredAlone = folder.Identity.Epoch > 1 && newest.Members.Length == 1 && !IsBeingRebuilt(storage);
        if (wasRecoveredAlone)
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

    /// <summary>
    /// <c>--rebuild</c> discards the data, so it needs another node to get it from. A rebuild that has already started
    /// may continue.
    /// </summary>
    private static StartFault? CheckRebuildOption(NodeStorage storage, NodeOptions options) =>
        options.Rebuild && storage.Newest.Configuration.Members.Length == 1 && !IsBeingRebuilt(storage)
            ? new StartFault(
                ExitCode.Usage,
                "--rebuild needs other nodes: this is a single-node cluster, and no other node has its rows. If the "
                    + "directory is a copy from before the cluster grew, start with an empty one and --join"
            )
            : null;

    private static bool IsBeingRebuilt(NodeStorage storage) => storage.RebuildReason is not null;

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "node {Node} was started with --members {Stated}, but the members are now {Members}, so the option is "
            + "ignored: leave --members out"
    )]
    private static partial void LogOtherMembers(ILogger log, string node, string stated, string members);
}
