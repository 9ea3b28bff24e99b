using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <summary>Checks whether the nodes at <c>--join</c> belong to the cluster of a node that has data.</summary>
internal static partial class ClusterCheck
{
    /// <summary>
    /// Checks that an existing data folder belongs to the cluster named by <c>--join</c>. If that address is
    /// unreachable the node starts anyway, because the folder has its own cluster's members.
    /// </summary>
    /// <returns>Why it must not be used; null when it may.</returns>
    public static async Task<StartFault?> CheckAsync(NodeOptions options, DataFolder folder, ILogger log)
    {
        var voters = NodeStorage.VotersIn(folder.Pinned.Path) ?? options.Members;
        using var client = new MembersClient(options.Security, () => voters);
        var atJoin = await client.ListAllAsync(options.Join, CancellationToken.None);
        return await CompareAsync(options, folder, client, voters, atJoin, log);
    }

    /// <inheritdoc cref="ConsensusOptions.IdentifyAtJoin"/>
    public static IEnumerable<Task<Member?>> Identify(NodeOptions options, ClusterConfiguration known) =>
        options
            .Join.Remove(options.Http)
            .Select(async url =>
            {
                using var client = new MembersClient(options.Security, () => known.Members.Select(one => one.Member));
                return await client.IdentifyAsync(url, options.ClusterId, MembersClient.ProbeTimeout);
            });

    /// <summary>
    /// Checks the responses at <c>--join</c> against the voters that the node knows. A member that has started without
    /// its volume leads a cluster of its own, and the others must not stay down because of it.
    /// </summary>
    public static async Task<StartFault?> CompareAsync(
        NodeOptions options,
        DataFolder folder,
        MembersClient client,
        IReadOnlyList<Member> voters,
        List<(Uri Url, MembersBody Members)> atJoin,
        ILogger log
    )
    {
        // One node of the right cluster suffices, because another cluster may reuse a former address.
        var own = folder.Identity;
        if (!options.IsMostOfJoin(atJoin.Count) || atJoin.Exists(list => list.Members.ClusterId == own.ClusterId))
        {
            return null;
        }

        var (url, foreign) = atJoin[0];
        var others = voters.Where(voter => voter.Id != options.Node).Select(voter => voter.Url).ToList();
        bool goesOn;
        if (foreign.Epoch > own.Epoch)
        {
            // It may have replaced this node's cluster, which the node must then not give a majority again.
            var lists = await client.ListAllAsync(others, CancellationToken.None);
            goesOn = lists.Exists(list => list.Members.ClusterId == own.ClusterId);
        }
        else
        {
            // After a power loss the other voters may be starting too, and respond only later.
            var strays = voters.Count(voter => foreign.Members.Any(member => member.Peer == voter.Peer.ToString()));
            var asked = others.Select(other =>
                client.IdentifyAsync(other, options.ClusterId, MembersClient.ProbeTimeout)
            );
            goesOn =
                (strays > 0 && 2 * strays < voters.Count)
                || Array.Exists(await Task.WhenAll(asked), static voter => voter is not null);
        }

        if (goesOn)
        {
            LogForeignJoin(log, Addresses.Format(url), foreign.ClusterId, options.Node, own.ClusterId);
            return null;
        }

        return new StartFault(
            ExitCode.DataFolder,
            $"data directory {folder.Path} belongs to cluster {own.ClusterId}, and the one to join is "
                + $"{foreign.ClusterId}. Keep this directory, because it may have the only copy of its writes. If "
                + $"{Addresses.Format(url)} has started without its data, stop that node. To join its cluster, use "
                + "another data directory"
        );
    }

    [LoggerMessage(
        48,
        LogLevel.Warning,
        "{Url} of --join belongs to cluster {Foreign}, but node {Node} stays in its own cluster {Own}. If that node "
            + "has started without its data, stop it, and mount its volume"
    )]
    private static partial void LogForeignJoin(ILogger log, string url, string foreign, string node, string own);
}
