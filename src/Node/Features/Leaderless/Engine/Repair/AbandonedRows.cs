using System.Runtime.InteropServices;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Handles the return of this node's disk after a table has abandoned it (<c>--accept-loss</c>). Its rows must stay out
/// of the table: clients may have deleted them meanwhile, and no tombstone covers versions that the other replicas
/// never had. So the table is blocked on this node until its rows are moved to a file, from which an operator can
/// import them. Thread-safe.
/// </summary>
/// <remarks>
/// For example, B and C are down, and an operator lets a table continue on A alone. That creates a loss for each of the
/// two: a record that names the table and the node, and that gossip spreads. When B returns, the first frame from A
/// shows it that loss. B blocks the table, sets its rows aside, records the loss as handled, and is refilled from A.
/// Losses are handled one at a time, and each passes through every <see cref="Phase"/>:
/// <code>
/// Idle          -> Blocked        the table and its layout are known, and the disk has space
/// Blocked       -> OutOfService   StoreOutOfServiceAsync
/// OutOfService  -> Saved          SaveRowsAsync
/// Saved         -> Emptied        RemoveRowsAsync
/// Emptied       -> Idle           RecordHandledAsync, which unblocks the table
/// </code>
/// After a failure or a crash in any phase, the table stays blocked, and its loss starts again from Idle.
/// <para>
/// A table is either stored by all voters, or placed: split into partitions, whose owners its layout lists. Its id is
/// <c>Created</c>, the revision that created it.
/// </para>
/// </remarks>
internal sealed class AbandonedRows(
    LeaderlessOptions options,
    TableRouter tables,
    LocalReplicaManager local,
    Gossip gossip,
    LayoutCache layouts
)
{
    /// <summary>Caches <see cref="HandledLossIds"/>; null until it is first read.</summary>
    private volatile long[]? _handledLossIds;

    /// <summary>The table of each time that rows were set aside since the node's start.</summary>
    private volatile long[] _setAside = [];

    /// <summary>Only <see cref="HandlePendingAsync"/> uses it. Requests depend on the stored losses instead.</summary>
    private Phase _phase;

    private enum Phase
    {
        /// <summary>No loss is being handled.</summary>
        Idle,

        /// <summary>The table is not served, but a restart might forget that.</summary>
        Blocked,

        /// <summary>The block is on disk, and the rows count for no read even after a crash.</summary>
        OutOfService,

        /// <summary>The rows are in a file, and so may be removed.</summary>
        Saved,

        /// <summary>The rows are removed, and no queued request will send one, so the block may end.</summary>
        Emptied,
    }

    /// <summary>How often rows were set aside since the node's start.</summary>
    public int SetAsides => _setAside.Length;

    /// <summary>The losses that name this node, and that its folder has not handled yet.</summary>
    public IEnumerable<AcceptedLoss> Pending =>
        gossip.State.Losses.Where(loss => loss.Node == options.Node && !HandledLossIds.Contains(loss.Id));

    public bool BlocksAny => !gossip.State.Losses.IsEmpty && Pending.Any(IsOfThisDisk);

    /// <summary>The ids of the losses that this folder has handled, from its metadata.</summary>
    private long[] HandledLossIds =>
        _handledLossIds ??= MemoryMarshal.Cast<byte, long>(local.Open().FindMetadata(MetadataKeys.Losses)).ToArray();

    /// <summary>
    /// Whether this node must neither serve nor send its rows of a table. Every request calls this, so the usual case
    /// without any loss is checked first.
    /// </summary>
    public bool Blocks(long table) =>
        !gossip.State.Losses.IsEmpty && Pending.Any(loss => loss.Table == table && IsOfThisDisk(loss));

    /// <summary>
    /// Whether a request must not be sent, because its record may come from an abandoned disk. Ask after the frame's
    /// gossip state is encoded: the receiver rejects only a frame that lacks the loss.
    /// </summary>
    public bool Withholds(ReplicaRequest request)
    {
        if (request.Kind != ReplicaRequestKind.Write)
        {
            return false;
        }

        // A table is listed before it is unblocked, so this order leaves no gap.
        var table = StorageKeys.TableOf(request.StorageKey);
        return Blocks(table) || _setAside.AsSpan(request.SetAsides).Contains(table);
    }

    /// <summary>
    /// Returns the tables that have abandoned another node's disk, although the gossip state
    /// <paramref name="received"/> from that node does not show it yet. That node does not block them yet, so its
    /// requests for them must be rejected here.
    /// </summary>
    public long[] TablesWithLossUnknownTo(string node, GossipState received)
    {
        if (gossip.State.Losses.IsEmpty)
        {
            return [];
        }

        var unknown = gossip.State.Losses.Where(loss => loss.Node == node).Except(received.Losses);
        return [.. unknown.Select(loss => loss.Table)];
    }

    /// <summary>
    /// Sets aside the rows of each pending loss, and records the loss as handled. <c>ReplicaMaintenance</c> repeats
    /// this while a loss is pending. Only one call may run at a time.
    /// </summary>
    /// <param name="onEmptied">Called for a table whose rows were removed, before it is served again.</param>
    public async Task HandlePendingAsync(Action<long> onEmptied, CancellationToken stop)
    {
        foreach (var loss in Pending.ToList())
        {
            if (!IsOfThisDisk(loss) || tables.IsDropped(loss.Table))
            {
                // The loss of an earlier disk, or in a dropped table, has no rows here.
                await RecordHandledAsync(loss);
                continue;
            }

            // Try again later if the log has not delivered the table or the layout yet, or there is no space for the
            // file.
            var table = tables.Leaderless.FirstOrDefault(candidate => candidate.Created == loss.Table);
            if (table is null || !KnowsLayoutOf(loss) || options.IsDiskLow())
            {
                continue;
            }

            Advance(from: Phase.Idle, to: Phase.Blocked);
            try
            {
                var replica = await local.OpenAsync(table.Created);
                await StoreOutOfServiceAsync(replica, table);
                var partitions = await SaveRowsAsync(replica, table);
                await RemoveRowsAsync(replica, table, partitions, stop);
                onEmptied(loss.Table);
                await RecordHandledAsync(loss);
            }
            finally
            {
                _phase = Phase.Idle;
            }
        }
    }

    private void Advance(Phase from, Phase to)
    {
        Invariant.Holds(_phase == from, "abandoned rows pass through their phases in order, one table at a time");
        _phase = to;
    }

    /// <summary>Stores a loss as handled, which unblocks its table.</summary>
    private async Task RecordHandledAsync(AcceptedLoss loss)
    {
        Invariant.Holds(_phase is Phase.Idle or Phase.Emptied, "a table is unblocked only without abandoned rows");

        // The ids that gossip no longer lists are dropped, to keep the list short.
        long[] handled = [.. HandledLossIds.Intersect(gossip.State.Losses.Select(listed => listed.Id)), loss.Id];
        await local.Open().StoreMetadataAsync(MetadataKeys.Losses, MemoryMarshal.AsBytes(handled.AsSpan()).ToArray());
        _handledLossIds = handled;
    }

    /// <summary>
    /// Whether a loss of this node abandons its present disk, whose id is <c>Origin</c>. If the node already had a new
    /// disk when the loss was accepted, the loss names that as its <c>Successor</c>. Any other disk is abandoned.
    /// </summary>
    private bool IsOfThisDisk(AcceptedLoss loss) => loss.Successor != local.Open().Origin;

    /// <summary>
    /// Whether this node has the layout that abandoned the disk, or a later one. Only that tells which partitions it
    /// has lost. A table that all voters store has no layout, and its loss names the version 0.
    /// </summary>
    private bool KnowsLayoutOf(AcceptedLoss loss) => loss.Layout <= 0 || layouts.Of(loss.Table)?.Version >= loss.Layout;

    /// <summary>
    /// Whether a partition's rows must be set aside. Accepting a loss removes this disk only from the partitions that
    /// had too few owners left. In one that it still owns, the others have kept all deletes, so its rows are harmless.
    /// </summary>
    private bool IsPartitionLost(long partition)
    {
        // A table that all voters store is a single partition, which is lost as a whole.
        if (!StorageKeys.IsPlaced(partition))
        {
            return true;
        }

        var replicaSet = layouts.ReplicasOf(partition);
        // Current has one bit for each present owner. LocalIndex is the index of this node's bit.
        var isOwner = replicaSet.IncludesThisNode && (replicaSet.Current & (1ul << replicaSet.LocalIndex)) != 0;
        return !isOwner;
    }

    /// <summary>Saves the rows of a table's lost partitions to a file, and returns those partitions.</summary>
    private async Task<List<long>> SaveRowsAsync(LocalReplica replica, Table table)
    {
        // Writes that are still queued belong in the file too.
        await replica.DrainAsync();

        var lost = Partitions
            .Of(table)
            .Where(partition => IsPartitionLost(partition) && replica.HasRows(partition))
            .ToList();
        local.Lost.Save(
            replica,
            table.Created,
            lost.Select(StorageKeyRange.Of),
            $"{table.Name} has continued without this node's disk (--accept-loss), so rows of that disk may have been "
                + "deleted or replaced since"
        );
        Advance(from: Phase.OutOfService, to: Phase.Saved);
        return lost;
    }

    /// <summary>
    /// Stores that a table's rows here no longer count, so that a crash can't bring them back into service. For a
    /// placed table, the layout without this disk says so. Any other is marked incomplete, and so counts for no read.
    /// </summary>
    private async Task StoreOutOfServiceAsync(LocalReplica replica, Table table)
    {
        // The gossip state has the loss. Store it, so that the table is still blocked after a crash.
        await gossip.PersistAsync();
        if (Partitions.IsPlaced(table))
        {
            await layouts.PersistAsync(table.Created);
        }
        else
        {
            await replica.ChangeTablesAsync(stored => stored.With(table.Created, Completeness.Incomplete));
        }

        Advance(from: Phase.Blocked, to: Phase.OutOfService);
    }

    private async Task RemoveRowsAsync(LocalReplica replica, Table table, List<long> partitions, CancellationToken stop)
    {
        Invariant.Holds(_phase == Phase.Saved, "abandoned rows are saved before they are removed");
        foreach (var partition in partitions)
        {
            await RemovePartitionAsync(replica, partition, stop);
        }

        _setAside = [.. _setAside, table.Created];
        Advance(from: Phase.Saved, to: Phase.Emptied);
    }

    private async Task RemovePartitionAsync(LocalReplica replica, long partition, CancellationToken stop)
    {
        // Record the removal first, which gives this node a new writer id in the partition. Under the old id, its next
        // write would replace its removed versions without having seen them. The generation (the counter of tombstone
        // sweeps) tells those sweeps until when this node had rows of the partition.
        await replica.Identity.RecordRemovalAsync(partition, gossip.State.Generation);
        foreach (var page in ReplicaPage.ReadAll(replica, StorageKeyRange.Of(partition)))
        {
            stop.ThrowIfCancellationRequested();
            // An empty record removes the row.
            await replica.ApplyAsync([
                .. page.Rows.Select(row => new ReplicaWrite(row.StorageKey, static _ => default)),
            ]);
        }
    }
}
