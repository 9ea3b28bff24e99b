using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Delays a change of the voters, on the leader, until no table that all voters store can lose a row by it. The voters
/// are the replicas of such a table, so adding or removing one changes its majorities. There are two conditions:
/// <list type="bullet">
/// <item>The node itself is ready. Before it gains a vote, it has fetched the rows from a majority. Before it loses
/// one, it has delivered its rows to a majority.</item>
/// <item>A majority of the other voters has caught up: each has compared its rows with a majority since the last
/// change.</item>
/// </list>
/// </summary>
/// <remarks>
/// The second condition is needed because the majorities before and after one change overlap, but those across two
/// changes need not. For example, a write is on A and B of {A, B, C}. After D and then E are added, {C, D, E} would be
/// a majority without it. <c>ReplicaGate</c> calls <c>PrepareAsync</c> before a change of the voters, and
/// <c>PrepareRemovalAsync</c> before the removal of a live learner. <c>LeavingGate</c> protects the placed tables,
/// which are stored on only some members.
/// </remarks>
internal sealed class VoterGate(LeaderlessServices services, ReplicaServer server)
{
    private const string Advice =
        "this is in progress, so retry later; 'raftctl table copies TABLE' shows the replicas";

    /// <summary>How long one call waits for the replicas. They continue their work, and the caller retries.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Prepares the replicas for a node to gain or lose its vote, and waits briefly for that.</summary>
    /// <returns>Why the change must wait; null when it may be made.</returns>
    public async ValueTask<string?> PrepareAsync(string node, bool isAlive, CancellationToken cancellation)
    {
        // FullyReplicated has the tables without a leader that all voters store, that is, those that are not placed.
        if (services.Tables.FullyReplicated.Count == 0)
        {
            return null;
        }

        // Nodes lists the voters. It has the node if that loses its vote, and lacks it if it gains one.
        var members = services.Gossip.Membership;
        var staying = members.Nodes.Remove(node);

        // Each request covers all tables, but names the newest (a table's id is the revision that created it). A node
        // that does not know that table yet rejects it, instead of reporting that it is ready with the older ones.
        var newestTable = services.Tables.FullyReplicated.Max(table => table.Created);
        using var timeout = new CancellationTokenSource(_timeLimit, services.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);

        // Both conditions are polled at the same time. This request makes the node fetch or deliver its rows, and is
        // rejected until that is done. A dead node can't be waited for.
        var prepare = ReplicaRequest.ForTable(ReplicaRequestKind.PrepareVoteChange, newestTable);
        var nodeReady = isAlive ? PollUntilAsync(node, prepare, limit.Token) : Task.FromResult(true);
        var query = ReplicaRequest.ForTable(ReplicaRequestKind.IsCaughtUp, newestTable);
        var voterPolls = staying.Select(voter => PollUntilAsync(voter, query, limit.Token)).ToList();

        var isMajorityCaughtUp = await WaitForMajorityAsync(voterPolls);
        var isNodeReady = await nodeReady;
        // Cancelling makes the remaining polls return false, so the message below can name their voters.
        await limit.CancelAsync();
        if (!isMajorityCaughtUp)
        {
            var areCaughtUp = await Task.WhenAll(voterPolls);
            var behind = string.Join(", ", staying.Where((_, index) => !areCaughtUp[index]));
            return "too few replicas of the leaderless tables are complete and have been compared since the last "
                + $"membership change, so this change waits for {behind}: {Advice}";
        }

        if (!isAlive && members.Nodes.Contains(node))
        {
            // An unreachable voter does not learn that it has lost its vote, and may still acknowledge writes.
            LossWarnings.SilentVoter(services.Logger, node);
        }

        return isNodeReady ? null : DescribeUnreadyNode(members, node);
    }

    /// <summary>Waits until a majority of the polls has returned true; false if all end before that.</summary>
    private static async Task<bool> WaitForMajorityAsync(List<Task<bool>> polls)
    {
        var majority = (polls.Count / 2) + 1;
        var succeeded = 0;
        await foreach (var poll in Task.WhenEach(polls))
        {
            succeeded += await poll ? 1 : 0;
            if (succeeded >= majority)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// A voter that loses its vote must deliver its rows, and a learner that gains one must fetch them.
    /// </summary>
    private static string DescribeUnreadyNode(ReplicaNodes members, string node) =>
        members.Nodes.Contains(node)
            ? $"{node} has not yet delivered its rows of the leaderless tables to the other replicas: {Advice}"
            : $"{node} has not yet received the rows of the leaderless tables: {Advice}";

    /// <summary>Waits briefly for a live learner to deliver its rows, before it is removed.</summary>
    /// <returns>Why the removal must wait; null when it may be made.</returns>
    public async ValueTask<string?> PrepareRemovalAsync(string node, CancellationToken cancellation)
    {
        // The ping below must name a table, and any will do.
        if (services.Tables.FullyReplicated is not [var table, ..])
        {
            return null;
        }

        using var timeout = new CancellationTokenSource(_timeLimit, services.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
        // A learner may have been a voter, and have the only copy of a write with w=1. LearnerDelivery sends its rows
        // to the voters in the background, and its reply to a ping says whether that is still pending.
        var ping = ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table.Created);
        var hasDelivered = await PollUntilAsync(node, ping, limit.Token, HasDelivered);
        return hasDelivered
            ? null
            : $"{node} has not yet delivered its rows of the leaderless tables to the other replicas: {Advice}";

        static bool HasDelivered(ReplicaResponse response) => !PingReply.Of(response).HasUndeliveredRows;
    }

    /// <summary>
    /// Repeats a request until the node accepts it, with a response that satisfies <paramref name="isEnough"/>; false
    /// if <paramref name="limit"/> ends the wait first.
    /// </summary>
    private async Task<bool> PollUntilAsync(
        string node,
        ReplicaRequest request,
        CancellationToken limit,
        Func<ReplicaResponse, bool>? isEnough = null
    )
    {
        try
        {
            while (true)
            {
                var responses = await server.RequestAsync(node, [request], limit, PeerChannel.CopyReads);
                // The responses are null if the node is silent or rejects the request. Without isEnough, any will do.
                if (responses is [var response] && isEnough?.Invoke(response) != false)
                {
                    return true;
                }

                await Task.Delay(_pollInterval, services.Time, limit);
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
