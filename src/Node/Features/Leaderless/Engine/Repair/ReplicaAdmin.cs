using System.Collections.Immutable;
using System.Threading.Channels;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Runs the operators' commands on all replicas of a table without a leader. This file counts each node's rows, and
/// compares and repairs the replicas. ReplicaAdmin.Loss.cs accepts the loss of disks, and ReplicaAdmin.Conflicts.cs
/// finds open conflicts. <c>table.Created</c>, the revision that created a table, serves as its id.
/// </summary>
/// <remarks>
/// The code here is for tables that all voters store. <c>placed</c> does the same for placed tables, whose partitions
/// are each stored on only some members. <c>server</c> sends requests to any replica, including this node's, and
/// returns null if one of them fails.
/// </remarks>
internal sealed partial class ReplicaAdmin(
    LeaderlessServices services,
    ReplicaServer server,
    AntiEntropy antiEntropy,
    LeaderlessRows rows,
    PlacedTableAdmin placed
)
{
    /// <summary>
    /// A semaphore that allows one comparison at a time, because each holds pages whose rows may be large.
    /// </summary>
    private readonly Channel<bool> _comparisonPermits = Channel.CreateBounded<bool>(1);

    /// <summary>
    /// A semaphore that limits concurrent counts. Each reads every row, and hundreds would occupy the threads that
    /// consensus needs.
    /// </summary>
    private readonly Channel<bool> _countPermits = Channel.CreateBounded<bool>(2);

    /// <summary>
    /// Queries every node that may have rows of a table for its statistics, which are null if it does not respond.
    /// </summary>
    public Task<(string Node, ReplicaStatistics? State)[]> GetStatisticsAsync(Table table, CancellationToken stop) =>
        WithPermitAsync(_countPermits, () => CountAllAsync(table, stop), stop);

    private Task<(string Node, ReplicaStatistics? State)[]> CountAllAsync(Table table, CancellationToken stop)
    {
        // The local count reads its rows on the calling thread. Task.Run keeps it from delaying the others.
        return Task.WhenAll(NodesOf(table).Select(node => Task.Run(() => CountOnAsync(node), stop)));

        async Task<(string Node, ReplicaStatistics? State)> CountOnAsync(string node)
        {
            var counting = Partitions.IsPlaced(table)
                ? placed.CountAsync(node, table, stop)
                : CountAsync(node, table.Created, stop);
            return (node, await counting);
        }
    }

    /// <summary>
    /// Compares this node's replica with every other. Afterwards, each replica that responds has all rows that any of
    /// them had.
    /// </summary>
    public Task<(string Node, ComparisonResult Result)[]> CompareAsync(Table table, CancellationToken stop) =>
        WithPermitAsync(
            _comparisonPermits,
            () => Partitions.IsPlaced(table) ? placed.CompareAsync(table, stop) : CompareAllAsync(table, stop),
            stop
        );

    /// <summary>
    /// Runs an action with a permit. Writing to the bounded channel acquires one, and reading releases it.
    /// </summary>
    private static async Task<T> WithPermitAsync<T>(Channel<bool> permits, Func<Task<T>> act, CancellationToken stop)
    {
        await permits.Writer.WriteAsync(true, stop);
        try
        {
            return await act();
        }
        finally
        {
            _ = permits.Reader.TryRead(out _);
        }
    }

    /// <summary>
    /// Compares a table that all voters store with each other voter, and again with those that may lack rows which this
    /// node has fetched meanwhile.
    /// </summary>
    private async Task<(string Node, ComparisonResult Result)[]> CompareAllAsync(Table table, CancellationToken stop)
    {
        var results = await CompareOnceAsync(table, stop);
        var fetchedFromAll = results.Sum(one => one.Result.Fetched);
        foreach (var (at, (node, first)) in results.Index())
        {
            // The comparisons ran concurrently. A row that only C had may have arrived here after the comparison with B
            // had passed its key. So if any row came from a third node, compare again, which sends it on.
            var hasFetchedElsewhere = fetchedFromAll > first.Fetched;
            if (first.IsFinished && hasFetchedElsewhere)
            {
                var second = await antiEntropy.CompareNowAsync(node, table.Created, stop);
                results[at].Result = second with
                {
                    Fetched = first.Fetched + second.Fetched,
                    Sent = first.Sent + second.Sent,
                };
            }
        }

        return results;
    }

    /// <summary>
    /// Compares this node's replica with every other once. Afterwards it has all rows of those that respond.
    /// </summary>
    private Task<(string Node, ComparisonResult Result)[]> CompareOnceAsync(Table table, CancellationToken stop)
    {
        return Task.WhenAll(services.Gossip.Membership.Others.Select(CompareWithAsync));

        async Task<(string Node, ComparisonResult Result)> CompareWithAsync(string node)
        {
            // Probe first, with a read that names no row. The channel for reads has a shorter timeout than the one for
            // comparisons, so a silent node is detected sooner. It gets the default result, which is unfinished.
            ReplicaRequest[] probe = [ReplicaRequest.ForTable(ReplicaRequestKind.Read, table.Created)];
            if (await server.RequestAsync(node, probe, stop, PeerChannel.CopyReads) is null)
            {
                return (node, default(ComparisonResult));
            }

            var result = await antiEntropy.CompareNowAsync(node, table.Created, stop);
            return (node, result);
        }
    }

    /// <summary>
    /// The nodes that may have rows of a table. For a placed one those are all members, because any may keep rows for
    /// an unreachable owner. Otherwise they are the voters (<c>Membership.Nodes</c>).
    /// </summary>
    private ImmutableArray<string> NodesOf(Table table) =>
        Partitions.IsPlaced(table)
            ? services.Gossip.MemberNames.Sort(StringComparer.Ordinal)
            : services.Gossip.Membership.Nodes;

    /// <summary>
    /// Counts a node's rows of a table that all voters store, page by page; null if it does not respond.
    /// </summary>
    private async Task<ReplicaStatistics?> CountAsync(string node, long table, CancellationToken stop)
    {
        // The totals before the first page. IsComplete turns false if any page comes from an incomplete replica.
        var statistics = new ReplicaStatistics(Rows: 0, Deleted: 0, Hash: 0, IsComplete: true);
        for (var remaining = StorageKeyRange.Of(table); !remaining.IsEmpty; )
        {
            stop.ThrowIfCancellationRequested();

            // The node counts one page from this key on, and returns the key at which the next one starts.
            ReplicaRequest[] request = [new(ReplicaRequestKind.Count, remaining.From, Argument: 0, Record: default)];
            var responses = await server.RequestAsync(node, request, stop, PeerChannel.CopyReads);
            if (responses is not [var response])
            {
                return null;
            }

            statistics = statistics.AddPage(response, out var next);
            remaining = remaining with { From = next };
        }

        return statistics;
    }
}
