using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Sends requests to the replicas on other nodes. It has one <see cref="ReplicaQueue"/> for each node and channel,
/// which batches the requests into frames. Reads (<c>CopyReads</c>), writes (<c>CopyWrites</c>) and background work
/// (<c>CopyComparisons</c>) each have their own channel (connection), so that they don't delay each other.
/// </summary>
internal sealed class ReplicaPeers(
    IReplicaNodes nodes,
    FolderGuard guard,
    TableRouter tables,
    LayoutCache layouts,
    AbandonedRows abandoned,
    TimeProvider time,
    MemoryBudget memory
)
{
    private readonly ConcurrentDictionary<(string, PeerChannel), ReplicaQueue> _queues = new();
    private readonly ConcurrentDictionary<string, PageWindow> _windows = new(StringComparer.Ordinal);

    /// <summary>The queue to a node, which is created on first use.</summary>
    public ReplicaQueue QueueTo(string node, PeerChannel channel) =>
        _queues.TryGetValue((node, channel), out var queue)
            ? queue
            : _queues.GetOrAdd(
                (node, channel),
                new ReplicaQueue(node, channel, nodes, guard, tables, layouts, abandoned, time, memory)
            );

    /// <summary>The limit on the pages that all comparisons with a node together have in flight.</summary>
    public PageWindow WindowTo(string node) =>
        _windows.GetOrAdd(node, _ => new PageWindow(() => QueueTo(node, PeerChannel.CopyComparisons).RoundTrip, time));

    /// <summary>Sends a request to another replica.</summary>
    /// <param name="channel">The connection to use; by default the one for background work.</param>
    /// <param name="keepsRecord">
    /// If false, the returned record is cut to one byte. That saves memory for a caller that only needs to know whether
    /// the replica has a different record, not what it is.
    /// </param>
    /// <param name="isUrgent">If false, the request waits a moment for others to share its frame.</param>
    /// <returns>The response; null when none came.</returns>
    public Task<ReplicaResponse?> RequestAsync(
        string node,
        in ReplicaRequest request,
        PeerChannel channel = PeerChannel.CopyComparisons,
        bool keepsRecord = true,
        bool isUrgent = true
    )
    {
        var waiter = new Waiter(keepsRecord);
        // The index only tells a waiter for several replicas which one has responded, so any will do here.
        QueueTo(node, channel).Submit(request, waiter, replicaIndex: 0, isUrgent);
        return waiter.Task;
    }

    /// <summary>Sends many requests to another replica, batched into few frames.</summary>
    /// <param name="keepsRecords">
    /// If false, each returned record is cut to one byte, as in <see cref="RequestAsync"/>. A page of short local rows
    /// could otherwise fetch any amount of long records.
    /// </param>
    /// <returns>The responses; null if one is missing or is a rejection.</returns>
    public async Task<ReplicaResponse[]?> RequestAllAsync(
        string node,
        IEnumerable<ReplicaRequest> requests,
        CancellationToken stop,
        PeerChannel channel = PeerChannel.CopyComparisons,
        bool keepsRecords = true
    )
    {
        // Only the last request starts the frame. Otherwise the first would travel alone, and cost a round trip.
        var all = requests.ToList();
        var responses = await Task.WhenAll(
                all.Select(
                    (request, at) => RequestAsync(node, request, channel, keepsRecords, isUrgent: at == all.Count - 1)
                )
            )
            .WaitAsync(stop);
        return Array.TrueForAll(responses, response => response is { IsAccepted: true })
            ? Array.ConvertAll(responses, response => response!.Value)
            : null;
    }

    /// <summary>
    /// Returns the indexes of the other replicas, healthy ones (neither late nor down) first. Each node always prefers
    /// the nodes that follow it in the set. So its requests share frames, and different nodes load different replicas.
    /// </summary>
    /// <remarks>For example, in the set [A, B, C], node B prefers C and then A. If C is down, A comes first.</remarks>
    public int[] OrderByPreference(ReplicaSet replicaSet, PeerChannel channel)
    {
        // LocalIndex is -1 if this node is not in the set. Then all replicas are others, from the index 0 on.
        var otherCount = replicaSet.LocalIndex < 0 ? replicaSet.Nodes.Length : replicaSet.Nodes.Length - 1;
        var order = new int[otherCount];
        var front = 0;
        var back = order.Length;
        for (var offset = 1; offset <= order.Length; offset++)
        {
            var at = (replicaSet.LocalIndex + offset) % replicaSet.Nodes.Length;
            // Healthy replicas fill the order from the front, and the others from the back.
            if (QueueTo(replicaSet.Nodes[at], channel).IsHealthy)
            {
                order[front++] = at;
            }
            else
            {
                order[--back] = at;
            }
        }

        return order;
    }

    /// <summary>Completes its task with the response to one request.</summary>
    private sealed class Waiter(bool keepsRecord)
        : TaskCompletionSource<ReplicaResponse?>(TaskCreationOptions.RunContinuationsAsynchronously),
            IReplicaWaiter
    {
        public void OnResponse(int replicaIndex, ReplicaResponse? response)
        {
            if (!keepsRecord && response is { Record.Length: > 1 } received)
            {
                // Copy the byte, because a slice would keep the complete record in memory.
                response = received with
                {
                    Record = received.Record[..1].ToArray(),
                };
            }

            TrySetResult(response);
        }

        public void OnDelay(int replicaIndex, bool isDown)
        {
            // No other replica could respond instead, so keep waiting.
        }
    }
}
