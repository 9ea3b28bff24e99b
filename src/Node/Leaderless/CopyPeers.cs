using System.Collections.Concurrent;
using RaftCluster.Node.Budgets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Routing;

namespace RaftCluster.Node.Leaderless;

/// <summary>The ways to the other copies.</summary>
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

    /// <summary>Asks another copy.</summary>
    /// <returns>The answer; null when none came.</returns>
    public Task<CopyAnswer?> AskAsync(
        string node, in CopyRequest request, PeerChannel channel = PeerChannel.CopyComparisons, bool keepsRecord = true)
    {
        var waiter = new Waiter(keepsRecord);
        To(node, channel).Ask(request, waiter, 0);
        return waiter.Task;
    }

    /// <summary>Asks another copy many things, in few frames.</summary>
    /// <param name="node">The other node.</param>
    /// <param name="requests">The requests.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <param name="channel">By which connection.</param>
    /// <param name="keepsRecords">False keeps only the first byte of each record: nothing bounds their length
    /// together.</param>
    /// <returns>The answers; null when one is missing or a refusal.</returns>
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
    /// The other holders, those first that are likely to answer soon. Each node prefers the next ones, which keeps its
    /// frames full.
    /// </summary>
    public int[] Order(HolderSet all, PeerChannel channel)
    {
        var order = new int[all.Nodes.Length - (all.Own < 0 ? 0 : 1)];
        var (first, last) = (0, order.Length);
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
            // Nobody else can answer.
        }
    }
}
