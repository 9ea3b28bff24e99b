using System.Collections.Immutable;
using System.Threading.Channels;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Runs the operators' commands on all replicas of a table without a leader: it counts each node's rows, compares and
/// repairs the replicas, accepts the loss of disks, and finds open conflicts.
/// </summary>
internal sealed class ReplicaAdmin(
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
    private readonly Channel<bool> _comparisons = Channel.CreateBounded<bool>(1);

    /// <summary>
    /// A semaphore that limits concurrent counts. Each reads every row, and hundreds would occupy the threads that
    /// consensus needs.
    /// </summary>
    private readonly Channel<bool> _counts = Channel.CreateBounded<bool>(2);

    /// <summary>
    /// Queries every node that may have rows of a table for its statistics, which are null if it does not respond.
    /// </summary>
    public Task<(string Node, ReplicaStatistics? State)[]> GetStatisticsAsync(Table table, CancellationToken stop) =>
        WithPermitAsync(_counts, () => CountAllAsync(table, stop), stop);

    private Task<(string Node, ReplicaStatistics? State)[]> CountAllAsync(Table table, CancellationToken stop)
    {
        return Task.WhenAll(NodesOf(table).Select(node => Task.Run(() => CountOnAsync(node), stop)));

        async Task<(string Node, ReplicaStatistics? State)> CountOnAsync(string node)
        {
            var counting = Partitions.ArePlaced(table)
                ? placed.CountAsync(node, table, stop)
                : CountAsync(node, table.Created, stop);
            return (node, await counting.ConfigureAwait(false));
        }
    }

    /// <summary>
    /// Compares this node's replica with every other. Afterwards, each replica that responds has all rows that any of
    /// them had.
    /// </summary>
    public Task<(string Node, ComparisonResult Result)[]> CompareAsync(Table table, CancellationToken stop) =>
        WithPermitAsync(
            _comparisons,
            () => Partitions.ArePlaced(table) ? placed.CompareAsync(table, stop) : CompareAllAsync(table, stop),
            stop
        );

    private static async Task<T> WithPermitAsync<T>(Channel<bool> permits, Func<Task<T>> act, CancellationToken stop)
    {
        await permits.Writer.WriteAsync(true, stop).ConfigureAwait(false);
        try
        {
            return await act().ConfigureAwait(false);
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
        var results = await CompareOnceAsync(table, stop).ConfigureAwait(false);
        var fetched = results.Sum(one => one.Result.Fetched);
        foreach (var (at, (node, first)) in results.Index())
        {
            // Rows fetched from a third node may have arrived after this comparison scanned past them, so repeat it.
            if (first.IsFinished && fetched > first.Fetched)
            {
                var second = await antiEntropy
                    .CompareAsync(node, table.Created, isRateLimited: false, stop)
                    .ConfigureAwait(false);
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
            // Probe first: a silent node is detected sooner on the channel for reads. Its default result counts as
            // unfinished.
            ReplicaRequest[] probe = [ReplicaRequest.ForTable(ReplicaRequestKind.Read, table.Created)];
            if (await server.RequestAsync(node, probe, stop, PeerChannel.CopyReads).ConfigureAwait(false) is null)
            {
                return (node, default(ComparisonResult));
            }

            var result = await antiEntropy
                .CompareAsync(node, table.Created, isRateLimited: false, stop)
                .ConfigureAwait(false);
            return (node, result);
        }
    }

    /// <summary>
    /// Makes the responding replicas equal, and declares them complete: an operator accepts that the writes on lost
    /// disks are gone.
    /// </summary>
    public async Task<(string Node, ComparisonResult Result)[]> AcceptLossAsync(Table table, CancellationToken stop)
    {
        services.Gossip.ExpectReturningRows();
        var results = await CompareAsync(table, stop).ConfigureAwait(false);
        await AbandonSilentDisksAsync(table, results, stop).ConfigureAwait(false);
        ReplicaRequest[] accept = [ReplicaRequest.ForTable(ReplicaRequestKind.AcceptLoss, table.Created)];
        foreach (var (at, (node, result)) in results.Index())
        {
            // Only a replica that now has all rows may be declared complete.
            var isDone = false;
            if (result is { IsFinished: true, IsOneWay: false })
            {
                isDone = await server.RequestAsync(node, accept, stop).ConfigureAwait(false) is not null;
            }

            results[at].Result = result with { IsFinished = isDone };
        }

        await server.RequestAsync(services.Options.Node, accept, stop).ConfigureAwait(false);
        return results;
    }

    /// <summary>Finds rows with several versions in the responding replicas, in key order.</summary>
    /// <param name="table">The table.</param>
    /// <param name="start">The first key; empty to start at the beginning.</param>
    /// <param name="maxRows">The maximum number of rows.</param>
    /// <param name="maxBytes">The search ends after the row that brings the values above this many bytes.</param>
    /// <param name="stop">Cancels the search.</param>
    public async Task<IReadOnlyList<(byte[] Key, IReadOnlyList<RowView> Versions, string Context)>> FindConflictsAsync(
        Table table,
        ReadOnlyMemory<byte> start,
        int maxRows,
        long maxBytes,
        CancellationToken stop
    )
    {
        var found = new List<(byte[], IReadOnlyList<RowView>, string)>();
        var bytes = 0L;
        var from = StorageKeys.Of(table.Created, start.Span);
        while (
            table.Definition.Conflicts.KeepsConcurrentVersions()
            && await FindConflictKeysAsync(table, from, stop).ConfigureAwait(false) is { Count: > 0 } storageKeys
        )
        {
            foreach (var key in storageKeys.Select(storageKey => storageKey[StorageKeys.PrefixLength..]))
            {
                // Versions that have expired or are equal are no conflict.
                if (
                    await rows.ReadAsync(table, key, new RowOptions(R: RowOptions.All, Sloppy: true), stop)
                        .ConfigureAwait(false)
                    is RowOutcome.Found { Versions.Count: > 1 } conflict
                )
                {
                    // Copy the values, so that they don't retain the record, whose expired versions no limit counts.
                    var versions = conflict.Versions.Select(static one => one with { Value = one.Value.ToArray() });
                    found.Add((key, [.. versions], conflict.Context));
                    bytes += conflict.Versions.Sum(version => (long)version.Value.Length);
                }

                if (found.Count == maxRows || bytes > maxBytes)
                {
                    return found;
                }
            }

            // Continue at the smallest key after the last one.
            from = [.. storageKeys[^1], 0];
        }

        return found;
    }

    /// <summary>
    /// Abandons the silent disks, unless the others are certain to have every write that a majority acknowledged.
    /// </summary>
    private async Task AbandonSilentDisksAsync(
        Table table,
        (string Node, ComparisonResult Result)[] results,
        CancellationToken stop
    )
    {
        var members = services.Gossip.Membership;
        var complete =
            results.Count(one => one.Result is { IsFinished: true, Completeness: not Completeness.Incomplete })
            + (members.LocalIndex >= 0 && !services.Local.IsIncomplete(table.Created) ? 1 : 0);
        // This many replicas overlap every majority.
        if (complete > members.Nodes.Length - members.Majority)
        {
            return;
        }

        ReplicaRequest[] probe = [ReplicaRequest.ForTable(ReplicaRequestKind.Read, table.Created)];
        foreach (var (node, _) in results.Where(one => !one.Result.IsFinished))
        {
            if (await server.RequestAsync(node, probe, stop, PeerChannel.CopyReads).ConfigureAwait(false) is null)
            {
                services.Gossip.ExpectReturningRows(AcceptedLoss.Of(services.Options.Environment, table.Created, node));
            }
        }

        LossWarnings.Accepted(services.Logger, table.Name);
    }

    private ImmutableArray<string> NodesOf(Table table) =>
        Partitions.ArePlaced(table)
            ? services.Gossip.Members.Sort(StringComparer.Ordinal)
            : services.Gossip.Membership.Nodes;

    /// <summary>
    /// Returns the first keys, from a given one on, whose rows have several versions in any replica that responds.
    /// </summary>
    private async Task<List<byte[]>> FindConflictKeysAsync(Table table, byte[] from, CancellationToken stop)
    {
        var request = new ReplicaRequest(
            ReplicaRequestKind.Conflicts,
            Partitions.WithPartition(Partitions.Of(table).First(), from),
            (ulong)Partitions.CountOf(table),
            default
        );
        var responses = await Task.WhenAll(
                NodesOf(table)
                    .Where(node =>
                        node == services.Options.Node || !services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown
                    )
                    .Select(node => server.RequestAsync(node, [request], stop, PeerChannel.CopyReads))
            )
            .ConfigureAwait(false);
        return
        [
            .. responses
                .SelectMany(response => response is [var reply] ? RowHashes.Read(reply.Record, out _) : [])
                .Select(rowHash => rowHash.StorageKey)
                .Distinct(StorageKeyComparer.Instance)
                .Order(StorageKeyComparer.Instance)
                .Take(ReplicaPage.MaxRows),
        ];
    }

    /// <summary>
    /// Counts a node's rows of a table that all voters store, page by page; null if it does not respond.
    /// </summary>
    private async Task<ReplicaStatistics?> CountAsync(string node, long table, CancellationToken stop)
    {
        var state = new ReplicaStatistics(0, 0, 0, IsComplete: true);
        for (var remaining = StorageKeyRange.Of(table); !remaining.IsEmpty; )
        {
            stop.ThrowIfCancellationRequested();
            ReplicaRequest[] request = [new ReplicaRequest(ReplicaRequestKind.Count, remaining.From, 0, default)];
            var responses = await server.RequestAsync(node, request, stop, PeerChannel.CopyReads).ConfigureAwait(false);
            if (responses is not [var response])
            {
                return null;
            }

            state = state.AddPage(response, out var next);
            remaining = remaining with { From = next };
        }

        return state;
    }
}
