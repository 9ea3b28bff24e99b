using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Host;

/// <summary>
/// What a node asks other nodes before it opens its data. <c>NodeProcess</c> calls some of these:
/// - <see cref="FindAsync"/>, for an empty folder and <c>--members</c>: does the cluster exist already?
/// - <see cref="FindSuccessorAsync"/>, for a folder without data: was the cluster restored or recovered?
/// - <see cref="RunAsync"/>, for an empty folder: asks a member to add this node, and stores the list of members.
/// - <see cref="CheckAsync"/>, for a folder with data: does it belong to the cluster at that address?
/// - <see cref="RejoinAsync"/>, for a read replica's folder with data: makes it a member again.
/// </summary>
internal static partial class ClusterJoin
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _checkTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Joins, retrying indefinitely, and then claims the data folder: writes its identity there.</summary>
    /// <param name="folder">Its folder, which is not claimed yet.</param>
    /// <returns>Why it can't join; null on success.</returns>
    /// <exception cref="OperationCanceledException">The node was told to stop first.</exception>
    public static async Task<StartFault?> RunAsync(
        NodeOptions options,
        DataFolder folder,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        using var client = new MembersClient(options.Security, known: static () => []);
        // Until it has joined, this server reports that the node is alive, so that no supervisor kills it.
        using var statusServer = new JoinStatusServer(options, time);
        var rejecting = new HashSet<Uri>();
        for (var (round, pause) = (0, _firstPause); ; round++, pause = Backoff.Next(pause, _maxPause))
        {
            switch (await JoinAnyAsync(client, options, round, rejecting, stop))
            {
                case MembersReply.Done { Members: var members } when IsSettled(members, options):
                    return StoreMembership(options, folder, members);
                case MembersReply.Rejected rejected:
                    return FaultOf(rejected, options);
                case MembersReply.Retryable retry when ReasonOf(retry) is var why && why != statusServer.Reason:
                    await statusServer.SetReasonAsync(why);
                    LogNotNow(log, options.Node, why);
                    break;
            }

            await Task.Delay(pause, time, stop);
        }

        // If --join names this node, the reply comes from the status server above, and quotes the last reason. Using
        // that as the next reason would make the text grow with each attempt.
        string ReasonOf(MembersReply.Retryable retry) =>
            options.Join.All(url => url == options.Http)
                ? "--join names this node itself, and its data directory is empty: name another member"
                : retry.Reason;
    }

    /// <summary>Asks one of the nodes at <c>--join</c> to add this one, preferably a node that has a leader.</summary>
    private static async Task<MembersReply> JoinAnyAsync(
        MembersClient client,
        NodeOptions options,
        int round,
        HashSet<Uri> rejecting,
        CancellationToken stop
    )
    {
        var urls = options.Join.Length > 1 ? options.Join.Remove(options.Http) : options.Join;
        if (urls is [var only])
        {
            return await JoinAtAsync(client, only, options, stop);
        }

        var lists = await ListAllAsync(client, urls, stop);
        if (lists.DistinctBy(list => list.Members.ClusterId).ToList() is [var one, var other, ..])
        {
            return new MembersReply.Rejected($"{one.Url} and {other.Url} belong to different clusters");
        }

        var url = lists is [var first, ..] ? first.Url : urls[round % urls.Length];
        var reply = await JoinAtAsync(client, url, options, stop);
        if (reply is not MembersReply.Rejected rejected || (rejected.ByNode && lists.Count > 0))
        {
            return reply;
        }

        // Another program or cluster may have the address of a former member.
        rejecting.Add(url);
        return rejecting.Count == urls.Length ? rejected : new MembersReply.Retryable(rejected.Reason);
    }

    /// <summary>Asks one node to add this one, unless its cluster has another name than <c>--cluster</c>.</summary>
    private static async Task<MembersReply> JoinAtAsync(
        MembersClient client,
        Uri url,
        NodeOptions options,
        CancellationToken stop
    )
    {
        // Compare first, because a cluster keeps a member that it has added.
        if (
            options.Specified.Cluster
            && CheckName(await client.ListAsync(url, stop)) is not MembersReply.Done and var failed
        )
        {
            return failed;
        }

        // A load balancer may send this request to another cluster than the first.
        return CheckName(await client.JoinAsync(url, options, stop));

        MembersReply CheckName(MembersReply reply) =>
            options.Specified.Cluster
            && reply is MembersReply.Done { Members.Cluster: var name }
            && name != options.Cluster
                ? new MembersReply.Rejected($"the cluster is '{name}', not '{options.Cluster}'", ByNode: true)
                : reply;
    }

    /// <summary>Asks several nodes at once, and returns the responses of those that have a leader.</summary>
    private static async Task<List<(Uri Url, MembersBody Members)>> ListAllAsync(
        MembersClient client,
        IReadOnlyList<Uri> urls,
        CancellationToken stop
    )
    {
        var replies = await Task.WhenAll(urls.Select(url => AskAsync(client, url, stop, wait: "2s")));
        return
        [
            .. urls.Zip(replies)
                .Where(pair => pair.Second is MembersReply.Done)
                .Select(pair => (pair.First, ((MembersReply.Done)pair.Second!).Members)),
        ];
    }

    /// <summary>
    /// Joins with the data that a read replica has, through <c>--join</c> or the voters that it last knew. If no
    /// leader responds, it starts on that data, unless it <paramref name="wasRemoved"/>.
    /// </summary>
    /// <returns>Why it can't join; null if it may start, or was told to stop.</returns>
    public static async Task<StartFault?> RejoinAsync(
        NodeOptions options,
        DataFolder folder,
        bool wasRemoved,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        var voters = NodeStorage.VotersIn(folder.Pinned.Path) ?? options.Members;
        using var client = new MembersClient(options.Security, () => voters);
        using var statusServer = new JoinStatusServer(options, time);
        Uri[] urls = [.. options.Join.Union(voters.Select(voter => voter.Url))];
        try
        {
            for (var pause = _firstPause; ; pause = Backoff.Next(pause, _maxPause))
            {
                var lists = await ListAllAsync(client, urls, stop);
                var url = lists.Find(list => list.Members.ClusterId == folder.Identity.ClusterId).Url;
                var atJoin = lists.FindAll(list => options.Join.Contains(list.Url));
                var foreign = await CheckClusterAsync(options, folder, client, voters, atJoin, log);
                if (foreign is not null || (url is null && !wasRemoved))
                {
                    return foreign;
                }

                var reply = url is null
                    ? new MembersReply.Retryable("no leader returned the list of members")
                    : await client.JoinAsync(url, options, stop);
                switch (reply)
                {
                    case MembersReply.Done { Members: var members } when IsSettled(members, options):
                        NodeStorage.Join(folder.Pinned.Path, members.ToConfiguration());
                        return null;
                    case MembersReply.Rejected rejected:
                        return FaultOf(rejected, options);
                    case MembersReply.Retryable { Reason: var why } when why != statusServer.Reason:
                        await statusServer.SetReasonAsync(why);
                        LogNotNow(log, options.Node, why);
                        break;
                }

                await Task.Delay(pause, time, stop);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Whether a list may be stored as committed. It may already show the change after this node's.</summary>
    private static bool IsSettled(MembersBody members, NodeOptions options) =>
        members.Committed && members.Members.Any(member => member.Id == options.Node);

    private static StartFault FaultOf(MembersReply.Rejected rejected, NodeOptions options) =>
        new(ExitCode.JoinRejected, $"{options.Node} can't join: {rejected.Reason}");

    /// <summary>
    /// Checks whether the cluster already exists, before an initial member with an empty folder starts a new one. The
    /// member may have been removed or lost its disk, or the cluster may have been restored under another id.
    /// </summary>
    /// <remarks>
    /// A node that does not respond may be the one with the data. So "no cluster" is concluded only when enough nodes
    /// have responded without showing one. All other members are always enough. Short of that:
    /// - By default, the nodes at <c>--join</c> are enough. An address may never respond, as with a load balancer that
    ///   has no ready node. If it is this node's own, no response is needed.
    /// - With an explicit <c>--first-start majority</c>, no response is needed.
    /// - With <c>--first-start all</c>, nothing less is enough.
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
        var needsNoResponse = options.SpecifiedValues.Any(option => option.Name == "first-start");
        var others = options.Members.Where(member => member.Id != options.Node).ToList();
        // The --join address may be this node or be down, so query the other members too.
        var urls = options.Join.Union(others.Select(member => member.Url)).ToList();
        while (true)
        {
            var replies = await Task.WhenAll(urls.Select(url => AskAsync(client, url, stop)));
            if (Array.FindIndex(replies, reply => ShowsCluster(reply, options)) is >= 0 and var found)
            {
                return urls[found];
            }

            // A node without a cluster responds "retry later". ByNode excludes a response from a proxy, and none at
            // all.
            bool HasResponded(Uri url) => replies[urls.IndexOf(url)] is MembersReply.Retryable { ByNode: true };
            var silent = others.Where(member => !HasResponded(member.Url));
            var names = string.Join(", ", silent.Select(member => member.Id));
            var mayIgnoreSilent =
                options.FirstStart == FirstStart.Majority
                && (needsNoResponse || options.Join.Remove(options.Http).All(HasResponded));
            if (mayIgnoreSilent || names.Length == 0)
            {
                return null;
            }

            var why =
                $"no cluster responds, and a new one needs a response from {names}, which may have the data. "
                + "With --first-start majority it starts without them";
            if (why != statusServer.Reason)
            {
                await statusServer.SetReasonAsync(why);
                LogNotNow(log, options.Node, why);
            }

            await Task.Delay(_firstPause, time, stop);
        }
    }

    /// <summary>Asks a node for the members. It waits only briefly for a leader.</summary>
    private static async Task<MembersReply?> AskAsync(
        MembersClient client,
        Uri url,
        CancellationToken stop,
        string wait = "300ms"
    )
    {
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(stop);
        expiry.CancelAfter(_checkTimeout);
        try
        {
            return await client.ListAsync(url, expiry.Token, wait);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return null;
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

    /// <inheritdoc cref="ConsensusOptions.IdentifyAtJoin"/>
    public static IEnumerable<Task<Member?>> Identify(NodeOptions options, ClusterConfiguration known) =>
        options
            .Join.Remove(options.Http)
            .Select(async url =>
            {
                using var client = new MembersClient(options.Security, () => known.Members.Select(one => one.Member));
                return await client.IdentifyAsync(url, options.ClusterId, _checkTimeout);
            });

    private static StartFault? StoreMembership(NodeOptions options, DataFolder folder, MembersBody members)
    {
        // The node keeps connections to the members of its identity for good, so other read replicas stay out.
        var lasting = members.Members.Where(member => member.Replica is not true || member.Id == options.Node);
        var optionsOfCluster = options with
        {
            Cluster = members.Cluster,
            ClusterId = members.Id!.Value,
            Members = [.. lasting.Select(member => member.ToMember().Member)],
        };
        var identity = NodeIdentity.Of(optionsOfCluster) with
        {
            Epoch = members.Epoch,
            // MadeWith is the state version of a founding node's release, which caps the version that a new cluster
            // starts with. This node founds nothing, and its cluster may be older than its release, so it records none.
            MadeWith = null,
        };

        // Write the identity last. It makes the folder this node's, so the members must be stored by then.
        NodeStorage.Join(folder.Pinned.Path, members.ToConfiguration());
        return folder.Claim(identity, options.Specified);
    }

    [LoggerMessage(11, LogLevel.Warning, "node {Node} could not join yet, and keeps trying: {Reason}")]
    private static partial void LogNotNow(ILogger log, string node, string reason);
}
