using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Sends requests to the replicas on other nodes. It has one <see cref="HolderQueue"/> for each node and channel.
/// </summary>
internal sealed class CopyPeers(
    ICopyHolders holders, FolderGuard guard, TableRouter tables, Layouts layouts, TimeProvider time,
    MemoryBudget memory)
{
    private readonly ConcurrentDictionary<(string, PeerChannel), HolderQueue> _queues = new();

    /// <summary>The queue to a node.</summary>
    public HolderQueue To(string node, PeerChannel channel) => _queues.TryGetValue((node, channel), out var queue)
        ? queue
        : _queues.GetOrAdd(
            (node, channel), new HolderQueue(node, channel, holders, guard, tables, layouts, time, memory));

    /// <summary>Sends a request to another replica.</summary>
    /// <returns>The response; null when none came.</returns>
    public Task<CopyAnswer?> AskAsync(
        string node, in CopyRequest request, PeerChannel channel = PeerChannel.CopyComparisons, bool keepsRecord = true)
    {
        var waiter = new Waiter(keepsRecord);
        To(node, channel).Ask(request, waiter, 0);
        return waiter.Task;
    }

    /// <summary>Sends many requests to another replica, batched into few frames.</summary>
    /// <param name="node">The other node.</param>
    /// <param name="requests">The requests.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <param name="channel">The connection to use.</param>
    /// <param name="keepsRecords">
    /// If false, only the first byte of each returned record is kept, because nothing limits their total length.
    /// </param>
    /// <returns>The responses; null if one is missing or is a rejection.</returns>
    public async Task<CopyAnswer[]?> AskAllAsync(
        string node, IEnumerable<CopyRequest> requests, CancellationToken stop,
        PeerChannel channel = PeerChannel.CopyComparisons,
        bool keepsRecords = true)
    {
        var answers = await Task.WhenAll(requests.Select(request => AskAsync(node, request, channel, keepsRecords)))
            .WaitAsync(stop).ConfigureAwait(false);
        return Array.TrueForAll(answers, answer => answer is { IsDone: true }) ? Array.ConvertAll(answers, answer => answer!.Value) : null;
    }

    /// <summary>
    /// Returns the indexes of the other replicas, healthy ones first. Each node prefers the nodes that follow it in the
    /// set, so that its requests share frames.
    /// </summary>
    public int[] Order(HolderSet all, PeerChannel channel)
    {
        var order = new int[all.Nodes.Length - (all.Own < 0 ? 0 : 1)];
        var first = 0;
var last = order.Length;
        for (var step = 1; step <= order.Length; step++)
        {
            var at = (all.Own + step) % all.Nodes.Length;
            order[To(all.Nodes[at], channel).IsWell ? first++ : --last] = at;
        }

        return order;
    }

    private sealed class Waiter(bool keepsRecord)
        : TaskCompletionSource<CopyAnswer?>(TaskCreationOptions.RunContinuationsAsynchronously), ICopyWaiter
    {
        public void Take(int copy, CopyAnswer? answer) => TrySetResult(
            !keepsRecord && answer is { Record.Length: > 1 } told
                ? told with { Record = told.Record[..1].ToArray() }
                : answer);

        public void Delay(int copy, bool isDown)
        {
            // No other replica could respond instead, so keep waiting.
        }
    }
}
