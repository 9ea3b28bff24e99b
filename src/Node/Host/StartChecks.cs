using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <summary>Checks at startup that a node's options are consistent with its data folder.</summary>
internal static partial class StartChecks
{
    /// <summary>
    /// Why the membership forbids the start: the node was removed, its state version is too old, the options name other
    /// members, or there is no node to rebuild from. Null if it may start.
    /// </summary>
    public static StartFault? MembershipFault(NodeStorage storage, NodeOptions options, DataFolder folder, ILogger log)
    {
        var committed = storage.Committed;
        var newest = storage.Newest.Configuration;

        // The committed configuration lacks this node, so it was removed. But a node that is being rebuilt, or began
        // with an empty folder (IsNew), replays old entries. It may be at an old removal, after which it was added
        // again. If it really is removed, the others will report that.
        var hasCaughtUp = storage.RebuildReason is null && !storage.IsNew;
        if (hasCaughtUp && committed.Configuration.Find(options.Node) is null)
        {
            return new StartFault(
                ExitCode.Removed,
                $"{ExclusionMessages.RemovalOf(options.Node, committed)}; to join again, "
                    + $"start it with --join and another data folder than {folder.Path}"
            );
        }

        // The cluster uses a newer entry format than this release can apply, as after a downgrade.
        if (newest.StateVersion > options.StateVersion)
        {
            return new StartFault(
                ExitCode.DataFolder,
                ExclusionMessages.TooNew(options.Node, newest.StateVersion, options.StateVersion)
            );
        }

        // --members names neither the initial members (options.Members, which by now come from the data folder) nor the
        // current ones.
        if (
            options.SpecifiedMembers is { } specified
            && !specified.SequenceEqual(options.Members.Select(member => member.Id))
            && !specified.SequenceEqual(newest.Members.Select(member => member.Id))
        )
        {
            // After a recovery (a later epoch, with one member) the other members were dropped on purpose, so the list
            // is an error. Otherwise it is merely outdated, and the node starts, because staying down would weaken the
            // majority.
            if (folder.Identity.Epoch > 1 && newest.Members.Length == 1 && storage.RebuildReason is null)
            {
                return new StartFault(
                    ExitCode.DataFolder,
                    $"data folder {folder.Path} has a node of a cluster whose members are {newest}, "
                        + $"not {string.Join(", ", specified)}: "
                        + "leave --members out, and change the members with 'raftctl member'"
                );
            }

            // With --join the difference is normal, and gets no warning: all nodes may be given the same options, which
            // name the initial members.
            if (options.Join is null)
            {
                LogOtherMembers(log, options.Node, string.Join(", ", specified), newest.ToString());
            }
        }

        // --rebuild discards the data, so it needs another node to get it from. A rebuild that has already started (it
        // has a reason) may continue.
        return options.Rebuild && newest.Members.Length == 1 && storage.RebuildReason is null
            ? new StartFault(
                ExitCode.Usage,
                "--rebuild needs other nodes: this is a single-node cluster, and no other node has its rows"
            )
            : null;
    }

    /// <summary>
    /// Fills in the addresses that were not specified: from this node's entry in the membership, or without one, from
    /// the folder's identity, the file that records with which name and addresses the folder was created.
    /// </summary>
    public static NodeOptions WithKnownAddresses(
        NodeOptions options,
        ClusterConfiguration newest,
        NodeIdentity identity
    )
    {
        var known = newest.Find(options.Node)?.Member;
        var http = options.Http;
        var peer = options.Peer;
        // With a membership entry, the body takes its address. Without one, the condition itself parses the identity's
        // address into the variable; a null result means success.
        if (!options.Specified.Http && (known is not null || Addresses.ReadUrl(identity.Http, out http) is null))
        {
            http = known?.Url ?? http;
        }

        if (!options.Specified.Peer && (known is not null || Addresses.ReadPeer(identity.Peer, out peer) is null))
        {
            peer = known?.Peer ?? peer;
        }

        return options with
        {
            // Correct the scheme, because the stored address may be from before TLS was turned on or off.
            Http = options.Security.AddressOf(http),
            Peer = peer,
        };
    }

    /// <summary>
    /// Checks that the node has an address to listen on. Its advertised address may be a host name, which does not give
    /// one.
    /// </summary>
    public static StartFault? ListenFault(NodeOptions options) =>
        Addresses.CheckListen(options.Http, options.Peer, options.Listen) is { } error
            ? new StartFault(ExitCode.Usage, error)
            : null;

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "node {Node} was started with --members {Stated}, but the members are {Members} by now, "
            + "and those count: leave --members out"
    )]
    private static partial void LogOtherMembers(ILogger log, string node, string stated, string members);
}
