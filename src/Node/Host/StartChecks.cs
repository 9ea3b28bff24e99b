using RaftCluster.Node.Configuration;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Faults;

namespace RaftCluster.Node.Host;

/// <summary>Whether what a node was told fits what its data folder holds.</summary>
internal static partial class StartChecks
{
    /// <summary>A node that is a member no more, options that name other members, or a rebuild from nobody.</summary>
    public static StartFault? MembershipFault(NodeStorage storage, NodeOptions options, DataFolder folder, ILogger log)
    {
        var (committed, newest) = (storage.Committed, storage.Newest.Configuration);

        // A node that still catches up may be at an old removal, after which it was added again. The others tell it.
        var hasCaughtUp = storage.RebuildReason is null && !storage.IsNew;
        if (hasCaughtUp && committed.Configuration.Find(options.Node) is null)
        {
            return new StartFault(
                ExitCode.Removed,
                $"{ExclusionMessages.RemovalOf(options.Node, committed)}; to join again, start it with --join and another data folder than {folder.Path}");
        }

        if (newest.StateVersion > options.StateVersion)
        {
            return new StartFault(ExitCode.DataFolder, ExclusionMessages.TooNew(options.Node, newest.StateVersion, options.StateVersion));
        }

        if (options.StatedMembers is { } stated
            && !stated.SequenceEqual(options.Members.Select(member => member.Id))
            && !stated.SequenceEqual(newest.Members.Select(member => member.Id)))
        {
            // After a recovery the others are given up on purpose. Otherwise the list is one of an earlier day: the members have
            // changed since, and a node that stays down over a line in a unit file is one less of a majority.
            if (folder.Identity.Epoch > 1 && newest.Members.Length == 1 && storage.RebuildReason is null)
            {
                return new StartFault(
                    ExitCode.DataFolder,
                    $"data folder {folder.Path} has a node of a cluster whose members are {newest}, not {string.Join(", ", stated)}: "
                    + "leave --members out, and change the members with 'raftctl member'");
            }

            if (options.Join is null) // Otherwise all nodes are told alike who began the cluster, and whom the others ask.
            {
                LogOtherMembers(log, options.Node, string.Join(", ", stated), newest.ToString());
            }
        }

        return options.Rebuild && newest.Members.Length == 1 && storage.RebuildReason is null
            ? new StartFault(ExitCode.Usage, "--rebuild needs other nodes: this is a single-node cluster, and no other node has its rows")
            : null;
    }

    /// <summary>Addresses that were not stated are those the members know, or the folder.</summary>
    public static NodeOptions AddressesIn(NodeOptions options, ClusterConfiguration newest, NodeIdentity identity)
    {
        var known = newest.Find(options.Node)?.Member;
        var (http, peer) = (options.Http, options.Peer);
        if (!options.Stated.Http && (known is not null || Addresses.ReadUrl(identity.Http, out http) is null))
        {
            http = known?.Url ?? http;
        }

        if (!options.Stated.Peer && (known is not null || Addresses.ReadPeer(identity.Peer, out peer) is null))
        {
            peer = known?.Peer ?? peer;
        }

        return options with { Http = options.Security.AddressOf(http), Peer = peer };
    }

    /// <summary>What the members know this node by may be a name, which says nothing of where to listen.</summary>
    public static StartFault? ListenFault(NodeOptions options) =>
        Addresses.CheckListen(options.Http, options.Peer, options.Listen) is { } nowhere
            ? new StartFault(ExitCode.Usage, nowhere)
            : null;

    [LoggerMessage(5, LogLevel.Warning, "node {Node} was started with --members {Stated}, but the members are {Members} by now, and those count: leave --members out")]
    private static partial void LogOtherMembers(ILogger log, string node, string stated, string members);
}
