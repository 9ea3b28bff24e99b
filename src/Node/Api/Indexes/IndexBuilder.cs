using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Builds indexes, and sweeps the entries that clears have left, while this node leads. It proposes one step at a time,
/// so another write waits for one step at most. A build stores its progress, and a new leader continues it. A sweep
/// starts again, which costs little because it writes only what it removes.
/// </summary>
internal sealed class IndexBuilder(NodeServices node) : IAsyncDisposable
{
    /// <summary>A write may wait for a step on the leader, and again on a follower, so steps are short.</summary>
    public const int KeysPerStep = 125;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    // By the index's id: for which clear its sweep began, and the next entry.
    private Dictionary<long, Sweep> _sweeps = [];

    public void Start() =>
        _running = WhileLeading.RunAsync(
            "indexes",
            node.Consensus,
            (_, cancellation) => RunAsync(cancellation),
            node.Consensus.Fail,
            _stopping.Token
        );

    /// <summary>Takes one step for each index that needs one.</summary>
    /// <returns>Whether any step succeeded, so that the next may follow at once.</returns>
    public async Task<bool> StepAsync(CancellationToken cancellation)
    {
        var hasProgress = false;
        Dictionary<long, Sweep> sweeps = [];
        foreach (var (table, index) in FindUnfinished())
        {
            // Even the first row of a scan may lie behind any number of removed ones.
            var pace = new Pace(node.LongReads);
            await pace.YieldAsync(cancellation);
            var sweep = _sweeps.GetValueOrDefault(index.Id) ?? new Sweep(index.StaleAt, Next: default);
            var step =
                index.State == IndexState.Building ? ReadBuild(table, index) : ReadSweep(table, index, ref sweep);
            await pace.EndAsync();
            if (step is { Keys.IsEmpty: true, IsLast: false } || await ProposeAsync(step, cancellation))
            {
                hasProgress = true;
                if (step is { StaleAt: > 0, IsLast: false })
                {
                    sweeps[index.Id] = sweep;
                }
            }
        }

        _sweeps = sweeps;
        return hasProgress;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        _stopping.Dispose();
    }

    private static bool IsFull(int keys, long bytes) => keys >= KeysPerStep || bytes >= Operation.StepIndex.MaxBytes;

    private async Task RunAsync(CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(_interval, node.Time);
        while (await StepAsync(cancellation) || await timer.WaitForNextTickAsync(cancellation))
        {
            cancellation.ThrowIfCancellationRequested();
        }
    }

    private List<(string Table, TableIndex Index)> FindUnfinished()
    {
        using var rows = node.Store.Read();
        return
        [
            .. from row in rows.Range(SystemTables.Indexes, KeyRange.All, rows.Position.Revision)
            from index in TableIndex.Read(row.Value.Span)
            where index.State == IndexState.Building || index.StaleAt > 0
            select (Encoding.UTF8.GetString(row.Key.Span), index),
        ];
    }

    private Operation.StepIndex ReadBuild(string table, TableIndex index)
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

    private Operation.StepIndex ReadSweep(string table, TableIndex index, ref Sweep sweep)
    {
        using var rows = node.Store.Read();
        var revision = rows.Position.Revision;
        var stale = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>();
        var (read, bytes) = (0, 0L);
        foreach (var entry in rows.Range(index.Entries, new KeyRange(sweep.Next, End: default), revision))
        {
            if (IsFull(read++, bytes))
            {
                sweep = sweep with { Next = entry.Key };
                return new(table, index.Id, sweep.StaleAt, stale.ToImmutable(), IsLast: false);
            }

            var row = rows.Get(table, entry.Value.Span, revision);
            bytes += entry.Key.Length + (row?.Value.Length ?? 0);
            if (!index.IsEntryOf(entry.Key.Span, row))
            {
                stale.Add(entry.Key);
            }
        }

        return new(table, index.Id, sweep.StaleAt, stale.ToImmutable(), IsLast: true);
    }

    /// <summary>A build waits while a disk is low.</summary>
    private async Task<bool> ProposeAsync(Operation.StepIndex step, CancellationToken cancellation)
    {
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of(step));
        return DiskSpaceChecks.Reject(node, transaction) is null
            && await node.Consensus.ProposeAsync(transaction, Durability.Quorum, cancellation) is Proposal.Done;
    }

    private sealed record Sweep(long StaleAt, ReadOnlyMemory<byte> Next);
}
