using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Host;

/// <summary>Decides whether a node without data founds a cluster, by looking for one that it must join.</summary>
internal static class ClusterSearch
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _watchInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Checks whether the cluster already exists, before an initial member with an empty folder starts a new one. The
    /// member may have been removed or lost its disk, or the cluster may have been restored under another id.
    /// </summary>
    /// <remarks>
    /// A node that does not respond may be the one with the data. So "no cluster" is concluded only when all other
    /// members have responded without showing one.
    /// </remarks>
    /// <returns>The URL through which it can be joined; null if there is no cluster.</returns>
    /// <exception cref="OperationCanceledException">The node was told to stop first.</exception>
    public static async Task<Uri?> FindAsync(
        NodeOptions options,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        using var client = new MembersClient(options.Security, known: static () => []);
        // The other members wait for this node's response in the same way.
        using var statusServer = new JoinStatusServer(options, time);
        var others = options.Members.Where(member => member.Id != options.Node).ToList();
        // The --join address may be this node or be down, so query the other members too.
        var urls = options.Join.Union(others.Select(member => member.Url)).ToList();
        while (true)
        {
            var replies = await Task.WhenAll(urls.Select(url => client.ProbeAsync(url, stop)));
            if (Array.FindIndex(replies, reply => ShowsCluster(reply, options)) is >= 0 and var found)
            {
                return urls[found];
            }

            // A node without a cluster responds "retry later". ByNode excludes a response from a proxy, and none at
            // all.
            bool HasResponded(Uri url) => replies[urls.IndexOf(url)] is MembersReply.Retryable { ByNode: true };
            var silent = others.Where(member => !HasResponded(member.Url));
            var names = string.Join(", ", silent.Select(member => member.Id));
            if (names.Length == 0)
            {
                return null;
            }

            var why = $"no cluster responds, and a new one needs a response from {names}, which may have the data";
            await statusServer.ReportAsync(why, log);
            await Task.Delay(_pause, time, stop);
        }
    }

    /// <summary>
    /// Whether a reply shows that the cluster exists. A list of members does, and so does a rejection, unless it came
    /// from a proxy. "Retry later" does if it comes from a node that was restored from a backup and has no leader yet:
    /// its session token shows writes, and another cluster id than a new cluster would get.
    /// </summary>
    private static bool ShowsCluster(MembersReply? reply, NodeOptions options) =>
        reply is MembersReply.Done or MembersReply.Rejected { ByNode: true }
        || (
            reply is MembersReply.Retryable { Session: { } session }
            && SessionToken.TryParse(session, out var token)
            && token.Revision > 0
            && token.ClusterId != options.ClusterId
        );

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
        var replies = await Task.WhenAll(urls.Select(url => client.ProbeAsync(url, stop, "0ms")));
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
            await Task.Delay(_watchInterval, time, stop);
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
}
