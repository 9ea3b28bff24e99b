using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <content>
/// The class runs the part of a start that asks other nodes. This part decides what a node does when it finds another
/// cluster than its own at an address of its options.
/// </content>
internal static partial class ClusterJoin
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
        var atJoin = await ListAllAsync(client, options.Join, CancellationToken.None);
        return await CheckClusterAsync(options, folder, client, voters, atJoin, log);
    }

    /// <summary>
    /// Finds the cluster that a restore or a recovery has made of this node's, if the node has no data. With
    /// <c>--members</c> it would otherwise derive the old cluster's id, and wait for that cluster forever.
    /// </summary>
    /// <returns>The URL through which it can be joined; null if there is none.</returns>
    public static async Task<Uri?> FindSuccessorAsync(NodeOptions options, DataFolder folder, CancellationToken stop)
    {
        var mayJoin = folder.IsNew ? options.Join.IsEmpty : IsUnused(options, folder);
        var urls = options.Join.Union(options.Members.Select(member => member.Url)).Except([options.Http]).ToList();
        if (!mayJoin || options.Specified.ClusterId || urls.Count == 0)
        {
            return null;
        }

        // Every first start of a cluster comes here, so it does not wait for a leader.
        using var client = new MembersClient(options.Security, known: static () => []);
        var replies = await Task.WhenAll(urls.Select(url => AskAsync(client, url, stop, "0ms")));
        return urls.Where((url, at) => replies[at] is MembersReply.Done done && IsSuccessor(url, done.Members))
            .FirstOrDefault();

        // An unrelated cluster may have taken a member's address, but hardly with its name.
        bool IsSuccessor(Uri url, MembersBody found) =>
            found.Epoch > 1
            && (!options.Specified.Cluster || found.Cluster == options.Cluster)
            && (
                options.Join.Contains(url)
                || options.Members.Any(listed => listed.Url == url && found.Members.Any(one => one.Id == listed.Id))
            );
    }

    /// <summary>Repeats <see cref="FindSuccessorAsync"/> while a running node waits for a first start.</summary>
    public static async Task WatchForSuccessorAsync(
        NodeOptions options,
        DataFolder folder,
        Action found,
        TimeProvider time,
        CancellationToken stop
    )
    {
        do
        {
            await Task.Delay(_maxPause, time, stop);
            if (await FindSuccessorAsync(options, folder, stop) is not null)
            {
                found();
                return;
            }
        } while (IsUnused(options, folder));
    }

    /// <summary>Whether the node has only waited for a first start on its folder, which so has no entry.</summary>
    private static bool IsUnused(NodeOptions options, DataFolder folder)
    {
        var (disk, data) = (LocalDisk.Instance, folder.Pinned.Path);
        try
        {
            return folder.Identity.Epoch == 1
                && NodeIdentity.Of(options).ConflictWith(folder.Identity, options.Specified) is null
                && StorePointer.Read(disk, data) is { Phase: RebuildPhase.New, Index: 0 }
                && NodeStorage.VotersIn(data) is null
                && LogRemains.Read(disk, Path.Combine(data, LogFolder.Name)) is { Last.Index: 0, Base: 0 or null };
        }
        catch (Exception unread) when (unread is IOException or LogDamageException)
        {
            // Opening the storage reports it.
            return false;
        }
    }

    /// <summary>
    /// Checks the responses at <c>--join</c> against the voters that the node knows. A member that has started without
    /// its volume leads a cluster of its own, and the others must not stay down because of it.
    /// </summary>
    private static async Task<StartFault?> CheckClusterAsync(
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
            var lists = await ListAllAsync(client, others, CancellationToken.None);
            goesOn = lists.Exists(list => list.Members.ClusterId == own.ClusterId);
        }
        else
        {
            // After a power loss the other voters may be starting too, and respond only later.
            var strays = voters.Count(voter => foreign.Members.Any(member => member.Peer == voter.Peer.ToString()));
            var asked = others.Select(other => client.IdentifyAsync(other, options.ClusterId, _checkTimeout));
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
