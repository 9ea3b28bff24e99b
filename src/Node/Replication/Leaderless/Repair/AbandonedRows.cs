using System.Runtime.InteropServices;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Handles the return of this node's disk after a table has abandoned it (<c>--accept-loss</c>). Its rows must stay out
/// of the table: clients may have deleted them meanwhile, and no tombstone covers versions that the other replicas
/// never had. So the table is blocked on this node until its rows are moved to a file, from which an operator can
/// import them. Thread-safe.
/// </summary>
internal sealed class AbandonedRows(
    LeaderlessOptions options,
    TableRouter tables,
    LocalReplicaManager local,
    Gossip gossip,
    LayoutCache layouts
)
{
    private volatile long[]? _handled;

    /// <summary>The losses that name this node, and that its folder has not handled yet.</summary>
    public IEnumerable<AcceptedLoss> Pending =>
        gossip.State.Losses.Where(loss => loss.Node == options.Node && !Handled.Contains(loss.Id));

    /// <summary>Whether any table is blocked.</summary>
    public bool BlocksAny => !gossip.State.Losses.IsEmpty && Pending.Any(IsOfThisDisk);

    private long[] Handled =>
        _handled ??= MemoryMarshal.Cast<byte, long>(local.Open().FindMetadata(MetadataKeys.Losses)).ToArray();

    /// <summary>Whether this node must neither serve nor send its rows of a table.</summary>
    public bool Blocks(long table) =>
        !gossip.State.Losses.IsEmpty && Pending.Any(loss => loss.Table == table && IsOfThisDisk(loss));

    /// <summary>
    /// The tables that have abandoned a node's disk, although the gossip state from that node does not show it yet.
    /// </summary>
    public long[] UnknownTo(string node, CopyFacts received) =>
        gossip.State.Losses.IsEmpty
            ? []
            :
            [
                .. gossip
                    .State.Losses.Where(loss => loss.Node == node)
                    .Except(received.Losses)
                    .Select(loss => loss.Table),
            ];

    /// <summary>Handles the pending losses. Only one call may run at a time.</summary>
    /// <param name="onEmptied">Called for a table whose rows were removed, before it is served again.</param>
    /// <param name="stop">Cancels the work.</param>
    public async Task HandlePendingAsync(Action<long> onEmptied, CancellationToken stop)
    {
        foreach (var loss in Pending.ToList())
        {
            if (IsOfThisDisk(loss) && !tables.IsDropped(loss.Table))
            {
                // Try again later if the log has not delivered the table or the layout yet, or there is no space for
                // the file.
                if (
                    tables.Leaderless.FirstOrDefault(one => one.Created == loss.Table) is not { } table
                    || (loss.Layout > 0 && !(layouts.Of(loss.Table)?.Version >= loss.Layout))
                    || options.IsDiskLow()
                )
                {
                    continue;
                }

                await SetAsideAsync(table, stop).ConfigureAwait(false);
                onEmptied(loss.Table);
            }

            long[] handled = [.. Handled.Intersect(gossip.State.Losses.Select(known => known.Id)), loss.Id];
            await local
                .Open()
                .StoreMetadataAsync(MetadataKeys.Losses, MemoryMarshal.AsBytes(handled.AsSpan()).ToArray())
                .ConfigureAwait(false);
            _handled = handled;
        }
    }

    private bool IsOfThisDisk(AcceptedLoss loss) => loss.Successor != local.Open().Origin;

    /// <summary>
    /// Whether a partition's rows must be set aside. A partition that this disk still owns has kept its majority, and
    /// with it all deletes.
    /// </summary>
    private bool IsLost(long partition) =>
        !StorageKeys.IsPlaced(partition)
        || (
            layouts.ReplicasOf(partition) is var replicaSet
            && (replicaSet.LocalIndex < 0 || (replicaSet.Current & (1ul << replicaSet.LocalIndex)) == 0)
        );

    private async Task SetAsideAsync(Table table, CancellationToken stop)
    {
        var replica = await local.OpenAsync(table.Created).ConfigureAwait(false);
        await gossip.PersistAsync().ConfigureAwait(false);
        await (
            Partitions.ArePlaced(table)
                ? layouts.PersistAsync(table.Created).AsTask()
                : replica.ChangeTablesAsync(stored => stored.With(table.Created, Completeness.Incomplete))
        ).ConfigureAwait(false);
        await replica.DrainAsync().ConfigureAwait(false);

        var lost = Partitions
            .Of(table)
            .Where(partition =>
                IsLost(partition)
                && PlaceRange.Of(partition) is var all
                && replica.LengthOf(all.From, all.To, 1, 0, descending: false) > 0
            )
            .ToList();
        local.Lost.Save(
            replica,
            table.Created,
            lost.Select(PlaceRange.Of),
            $"{table.Name} has continued without this node's disk (--accept-loss), so rows of that disk may have been "
                + "deleted or replaced since"
        );
        foreach (var partition in lost)
        {
            // Record the removal first: a stamp promises that the disk has all earlier writes of its origin, which
            // stops being true.
            await replica.RecordRemovalAsync(partition, gossip.State.Generation).ConfigureAwait(false);
            foreach (var page in CopyPage.ReadAll(replica, PlaceRange.Of(partition)))
            {
                stop.ThrowIfCancellationRequested();
                await replica
                    .ApplyAsync([.. page.Rows.Select(row => new CopyWrite(row.StorageKey, static _ => default))])
                    .ConfigureAwait(false);
            }
        }
    }
}
