using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// The leader's background loop for secondary indexes. An index has one entry for each row of its table. The loop does
/// two jobs, in short steps that each go through the Raft log, so that another write waits for one step at most.
/// <para>
/// A build adds the entries of the rows that existed before the index. It is a <see cref="SortedBuild"/> where
/// possible. Otherwise it takes the rows in the order of their keys, which needs no memory and no file, and stores its
/// progress in the index (<c>Next</c>).
/// </para>
/// <para>
/// A sweep removes stale entries. A large range delete removes its rows at once, leaves their entries behind, and
/// records its revision in the index's <c>StaleAt</c>. That is 0 when no sweep is needed. A sweep's progress is only in
/// memory, so a new leader starts it again. That costs little, because a sweep writes only what it removes.
/// </para>
/// </summary>
internal sealed class IndexBuilder(NodeServices node) : IAsyncDisposable
{
    /// <summary>A write may wait for a step on the leader, and again on a follower, so steps are short.</summary>
    public const int KeysPerStep = 125;

    private const int MaxSortedBuilds = 2;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private readonly BackgroundLoops _loops = new();
    private readonly ObjectFailures _failures = new("index", node.Time);

    // The sweeps in progress, by the id of their index.
    private Dictionary<long, Sweep> _sweeps = [];

    // The sorted builds likewise, and the indexes whose sort has failed, or has met a low disk.
    private readonly Dictionary<long, SortedBuild> _sorted = [];
    private readonly HashSet<long> _unsorted = [];

    public void Start() =>
        _loops.StartWhileLeading(
            "indexes",
            node.Consensus,
            (_, cancellation) => RunAsync(cancellation),
            node.Consensus.Fail
        );

    /// <summary>Takes one step for each index that needs one.</summary>
    /// <returns>Whether any step succeeded, so that the next may follow at once.</returns>
    public async Task<bool> StepAsync(CancellationToken cancellation)
    {
        var hasProgress = false;
        Dictionary<long, Sweep> sweeps = [];
        var unfinished = FindUnfinished();
        KeepBuilds([.. from each in unfinished where each.Index.State == IndexState.Building select each.Index.Id]);
        foreach (var (table, index) in unfinished)
        {
            var name = $"{index.Name} of {table}";
            try
            {
                if (!_failures.IsPaused(name))
                {
                    hasProgress |= SortedBuildOf(table, index) is { } build
                        ? await StepAsync(build, index, cancellation)
                        : await StepAsync(table, index, sweeps, cancellation);
                }
            }
            catch (Exception failure) when (TaskFailures.IsContained(failure))
            {
                StopSorting(index.Id);
                _ = _failures.Report(name, failure);
            }
        }

        _sweeps = sweeps;
        return hasProgress;
    }

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();
        KeepBuilds([]);
    }

    private static bool IsFull(int keys, long bytes) => keys >= KeysPerStep || bytes >= Operation.StepIndex.MaxBytes;

    private async Task RunAsync(CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(_interval, node.Time);
        try
        {
            while (
                (await StepAsync(cancellation) && !node.Store.HasCompactionDebt)
                || await timer.WaitForNextTickAsync(cancellation)
            )
            {
                cancellation.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            KeepBuilds([]);
        }
    }

    private void KeepBuilds(long[] indexes)
    {
        _sorted.Keys.Except(indexes).ToList().ForEach(StopSorting);
        _unsorted.IntersectWith(indexes);
    }

    private void StopSorting(long index)
    {
        if (_sorted.Remove(index, out var build))
        {
            build.Dispose();
            _unsorted.Add(index);
        }
    }

    private SortedBuild? SortedBuildOf(string table, TableIndex index)
    {
        if (DiskSpaceChecks.IsLow(node))
        {
            // The sort's file may be what fills the disk.
            StopSorting(index.Id);
        }
        else if (
            index.State == IndexState.Building
            && _sorted.Count < MaxSortedBuilds
            && !_sorted.ContainsKey(index.Id)
            && !_unsorted.Contains(index.Id)
        )
        {
            _sorted[index.Id] = new SortedBuild(node, table, index.Next);
        }

        return _sorted.GetValueOrDefault(index.Id);
    }

    private async Task<bool> StepAsync(SortedBuild build, TableIndex index, CancellationToken cancellation)
    {
        var step = await ReadAsync(() => build.NextStep(index.Id), cancellation);
        if (step is not null && !await ProposeAsync(step, cancellation))
        {
            return false;
        }

        build.Advance();
        return true;
    }

    /// <summary>Runs on a thread for long reads: even the first row may follow any number of removed ones.</summary>
    private async Task<T> ReadAsync<T>(Func<T> read, CancellationToken cancellation)
    {
        var pace = new Pace(node.LongReads);
        await pace.YieldAsync(cancellation);
        try
        {
            return read();
        }
        finally
        {
            await pace.EndAsync();
        }
    }

    private async Task<bool> StepAsync(
        string table,
        TableIndex index,
        Dictionary<long, Sweep> sweeps,
        CancellationToken cancellation
    )
    {
        var sweep = _sweeps.GetValueOrDefault(index.Id) ?? new Sweep(index.StaleAt, Next: default);
        var step = await ReadAsync(
            () =>
                index.State == IndexState.Building
                    ? NextBuildStep(table, index)
                    : NextSweepStep(table, index, ref sweep),
            cancellation
        );

        // A step of a sweep that has found nothing to remove needs no log entry, unless it ends the sweep.
        var isDone = step is { Keys.IsEmpty: true, IsLast: false } || await ProposeAsync(step, cancellation);

        // Remember where an unfinished sweep continues. After a failed step, it starts from the beginning.
        if (isDone && step is { StaleAt: > 0, IsLast: false })
        {
            sweeps[index.Id] = sweep;
        }

        return isDone;
    }

    private List<(string Table, TableIndex Index)> FindUnfinished()
    {
        using var rows = node.Store.Read();
        return
        [
            .. TableIndex
                .All(rows)
                .Where(static each => each.Index is { State: IndexState.Building } or { StaleAt: > 0 }),
        ];
    }

    /// <summary>
    /// Collects the keys of the next rows that need an entry. A step with <c>StaleAt</c> 0 is one of a build.
    /// </summary>
    private Operation.StepIndex NextBuildStep(string table, TableIndex index)
    {
        using var rows = node.Store.Read();
        var keys = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>();
        var bytes = 0L;
        foreach (var row in rows.Range(table, new KeyRange(index.Next, End: default), rows.Position.Revision))
        {
            if (IsFull(keys.Count, bytes))
            {
                return new(table, index.Id, StaleAt: 0, keys.ToImmutable(), IsLast: false);
            }

            keys.Add(row.Key);
            bytes += row.Key.Length + row.Value.Length;
        }

        return new(table, index.Id, StaleAt: 0, keys.ToImmutable(), IsLast: true);
    }

    /// <summary>
    /// Reads the next entries, collects those that no longer match their row, and advances <paramref name="sweep"/>. An
    /// entry's value is the key of its row.
    /// </summary>
    private Operation.StepIndex NextSweepStep(string table, TableIndex index, ref Sweep sweep)
    {
        using var rows = node.Store.Read();
        var revision = rows.Position.Revision;
        var stale = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>();
        var (read, bytes) = (0, 0L);

        // A list would leave out the entries that readers have found stale.
        foreach (var entry in rows.Range(index.Entries, new(sweep.Next, End: default), revision))
        {
            if (IsFull(read++, bytes))
            {
                sweep = sweep with { Next = entry.Key };
                return new(table, index.Id, sweep.StaleAt, stale.ToImmutable(), IsLast: false);
            }

            var row = index.RowOf(entry, rows, table, revision);
            bytes += entry.Key.Length + (row?.Value.Length ?? 0);
            if (!index.IsEntryOf(entry.Key.Span, row))
            {
                stale.Add(entry.Key);
            }
        }

        return new(table, index.Id, sweep.StaleAt, stale.ToImmutable(), IsLast: true);
    }

    /// <summary>
    /// Proposes a step, and returns whether it was applied. A build's steps fail while a disk is low.
    /// </summary>
    private async Task<bool> ProposeAsync(Operation step, CancellationToken cancellation)
    {
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of(step));
        return DiskSpaceChecks.Reject(node, transaction) is null
            && await node.Consensus.ProposeAsync(transaction, Durability.Quorum, cancellation) is Proposal.Done;
    }

    /// <summary>The index's <c>StaleAt</c> when the sweep began, and the key of the next entry to examine.</summary>
    private sealed record Sweep(long StaleAt, ReadOnlyMemory<byte> Next);
}
