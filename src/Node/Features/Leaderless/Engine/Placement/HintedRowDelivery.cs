using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Delivers hinted rows to their owners, and then removes them here. A placed table is split into partitions, each
/// stored by some members, its owners. A hinted row is a row on this node of a partition that it does not own. It has
/// either stored the row for an unreachable owner, or owned the partition before a move. Ordinary reads ask only the
/// owners, so a write that is only here stays invisible until it is delivered.
/// </summary>
/// <remarks>
/// For example, A, B and C own a partition, and D has stored a write for C. While C is down, D sends the row to A and B
/// and keeps it: a partial delivery. Once C responds, D sends the row to all three, and removes it.
/// <para>
/// <c>ReplicaMaintenance</c> starts a pass whenever <see cref="IsDue"/>. A pass walks the tables and their partitions,
/// and HintedRowDelivery.Sending.cs delivers each partition that has hinted rows.
/// </para>
/// <para>
/// Usually there are no hinted rows, so the search must be cheap. When a pass finds none, it remembers the values that
/// could change that (the inputs), such as the replica's write counters. The search is skipped while they stay the
/// same, at three levels:
/// <list type="bullet">
/// <item>All tables (<c>_inputsWhenEmpty</c>): no pass starts until some placed table is written, or the tables, owners
/// or members change.</item>
/// <item>One table (<c>TableState.InputsWhenEmpty</c>): it is skipped until it is written, or its partitions get other
/// owners.</item>
/// <item>One partition (<c>TableState.IsStillEmpty</c>): it is skipped until it is written.</item>
/// </list>
/// </para>
/// </remarks>
internal sealed partial class HintedRowDelivery(LeaderlessServices services)
{
    /// <summary>
    /// A partial delivery is repeated for new rows at most this often, because each scans the complete partition. It is
    /// only a fallback: <see cref="HintedHandoff"/> usually sends a missed write sooner.
    /// </summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(5);

    /// <summary>What the earlier passes have found in each table, by its id.</summary>
    private readonly Dictionary<long, TableState> _tables = [];

    /// <summary>The inputs of the last pass, if it left no hinted rows; otherwise null.</summary>
    private (JobInputs, long WriteCount)? _inputsWhenEmpty;
    private volatile int _remainingPartitions;
    private volatile bool _hasFinishedPass;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int RemainingPartitions => _remainingPartitions;

    /// <summary>Whether the last pass has left hinted rows, or none has finished since the start.</summary>
    public bool MayHaveRows => !_hasFinishedPass || _remainingPartitions > 0;

    /// <summary>Whether a pass may find hinted rows. It must not be read while one is running.</summary>
    public bool IsDue => Inputs != _inputsWhenEmpty;

    /// <summary>
    /// Everything that can give this node hinted rows: the tables, their owners and the members (<c>JobInputs</c>), and
    /// the count of writes to all placed tables.
    /// </summary>
    private (JobInputs, long WriteCount) Inputs => (services.ReadJobInputs(), services.Local.Open().WriteCounts.Total);

    /// <summary>
    /// Makes one pass over the placed tables that have hinted rows, or new rows or owners. Only one may run at a time.
    /// </summary>
    public async Task RunAsync(CancellationToken stop)
    {
        // Each write counter is read before the rows, so a write in between causes another check.
        var inputs = Inputs;
        var replica = services.Local.Open();

        // A probe tests whether a node responds. All partitions share them, so that a pass probes each node only once.
        var probes = new Dictionary<string, Task<ReplicaResponse?>>(StringComparer.Ordinal);
        var remaining = 0;
        var areAllEmpty = true;
        foreach (var table in services.Tables.Placed)
        {
            var (remainingInTable, isEmpty) = await VisitTableAsync(replica, table, probes, stop);
            remaining += remainingInTable;
            areAllEmpty &= isEmpty;
        }

        _remainingPartitions = remaining;
        _hasFinishedPass = true;
        _inputsWhenEmpty = areAllEmpty ? inputs : null;
        foreach (var gone in _tables.Keys.Where(services.Tables.IsGone).ToList())
        {
            _tables.Remove(gone);
        }
    }

    /// <summary>Delivers a table's hinted rows, unless it had none and has not changed since.</summary>
    /// <returns>How many partitions still have some, and whether the table is known to have none.</returns>
    private async ValueTask<(int Remaining, bool IsEmpty)> VisitTableAsync(
        LocalReplica replica,
        Table table,
        Dictionary<string, Task<ReplicaResponse?>> probes,
        CancellationToken stop
    )
    {
        // A table's id is the revision that created it, and its layout lists the owners of its partitions.
        if (!_tables.TryGetValue(table.Created, out var state))
        {
            _tables[table.Created] = state = new TableState();
        }

        var inputs = (services.Layouts.Of(table.Created), replica.WriteCounts.Of(table.Created));
        if (inputs == state.InputsWhenEmpty)
        {
            return (Remaining: 0, IsEmpty: true);
        }

        var (remaining, isBlocked) = await DeliverTableAsync(table, state, probes, stop);
        var isEmpty = remaining == 0 && !isBlocked;
        state.InputsWhenEmpty = isEmpty ? inputs : null;
        return (remaining, isEmpty);
    }

    /// <summary>Delivers the hinted rows of one table.</summary>
    /// <returns>How many partitions still have some, and whether it stopped because the table is blocked.</returns>
    private async Task<(int Remaining, bool IsBlocked)> DeliverTableAsync(
        Table table,
        TableState state,
        Dictionary<string, Task<ReplicaResponse?>> probes,
        CancellationToken stop
    )
    {
        var replica = services.Local.Open();
        var remaining = 0;
        foreach (var partition in Partitions.Of(table))
        {
            var writeCount = replica.WriteCounts.Of(partition);
            var replicaSet = services.ReplicasOf(partition);
            var isOwnedOrDropped = replicaSet.IncludesThisNode || replicaSet.Nodes.IsEmpty;
            if (isOwnedOrDropped || state.IsStillEmpty(partition, writeCount))
            {
                continue;
            }

            // A table is blocked if an operator has let it continue without this node's disk (--accept-loss). Clients
            // may have deleted the rows since, so they must not be sent.
            if (services.Abandoned.Blocks(table.Created))
            {
                return (remaining, IsBlocked: true);
            }

            if (!replica.HasRows(partition))
            {
                state.RecordEmpty(partition, writeCount);
                continue;
            }

            var isEmptied = await DeliverIfDueAsync(replica, state, partition, replicaSet, writeCount, probes, stop);
            remaining += isEmptied ? 0 : 1;
        }

        return (remaining, IsBlocked: false);
    }

    /// <summary>Sends a partition's hinted rows to the owners that respond, unless they have them already.</summary>
    /// <returns>Whether all owners have the rows, and none is left on this node.</returns>
    private async Task<bool> DeliverIfDueAsync(
        LocalReplica replica,
        TableState state,
        long partition,
        ReplicaSet replicaSet,
        long writeCount,
        Dictionary<string, Task<ReplicaResponse?>> probes,
        CancellationToken stop
    )
    {
        // A set of owners is a bit mask, with one bit for each index in the replica set.
        var reached = await ProbeOwnersAsync(replicaSet, probes, stop);
        var delivery = new Delivery(replicaSet.Version, reached, writeCount);
        if (!IsDeliveryDue(state, partition, delivery))
        {
            return false;
        }

        var isDelivered = await DeliverAsync(replica, partition, replicaSet, reached, stop);
        if (!isDelivered)
        {
            return false;
        }

        var allOwners = ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
        if (reached != allOwners)
        {
            // After a partial delivery the rows stay here. Remember it, so that each pass does not repeat it.
            state.PartialDeliveries[partition] = delivery with
            {
                EndedAt = services.Time.GetTimestamp(),
            };
            return false;
        }

        // A delivery to all owners removes the rows, except those that have changed meanwhile.
        return !replica.HasRows(partition);
    }

    /// <summary>
    /// Whether a delivery can achieve more than the last partial one: the owners or the reachable ones have changed, or
    /// there are new rows.
    /// </summary>
    private bool IsDeliveryDue(TableState state, long partition, Delivery planned)
    {
        // No owner is reachable.
        if (planned.Reached == 0)
        {
            return false;
        }

        if (!state.PartialDeliveries.TryGetValue(partition, out var last))
        {
            return true;
        }

        var hasOtherTargets = last.ReplicaSetVersion != planned.ReplicaSetVersion || last.Reached != planned.Reached;
        var hasNewRows = last.WriteCount != planned.WriteCount;
        return hasOtherTargets || (hasNewRows && services.Time.GetElapsedTime(last.EndedAt) >= _retryDelay);
    }

    /// <summary>
    /// One delivery of a partition: the version of its replica set, the mask of the owners that were reached, its write
    /// counter, and the timestamp of its end, once it has been carried out.
    /// </summary>
    private readonly record struct Delivery(long ReplicaSetVersion, ulong Reached, long WriteCount, long EndedAt = 0);

    /// <summary>What the earlier passes have found in one table, so that the next can skip work.</summary>
    private sealed class TableState
    {
        // For each partition that was found empty, its write counter at that time.
        private readonly Dictionary<long, long> _writeCountWhenEmpty = [];

        /// <summary>The table's layout and write counter in the last pass, if that left no hinted rows.</summary>
        public (TableLayout?, long WriteCount)? InputsWhenEmpty { get; set; }

        /// <summary>For each partition, the last delivery that reached only some of the owners.</summary>
        public Dictionary<long, Delivery> PartialDeliveries { get; } = [];

        public bool IsStillEmpty(long partition, long writeCount) =>
            _writeCountWhenEmpty.TryGetValue(partition, out var emptyAt) && emptyAt == writeCount;

        public void RecordEmpty(long partition, long writeCount)
        {
            _writeCountWhenEmpty[partition] = writeCount;
            PartialDeliveries.Remove(partition);
        }
    }
}
