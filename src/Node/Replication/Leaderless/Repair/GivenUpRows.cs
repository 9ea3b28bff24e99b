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
internal sealed class GivenUpRows(
    LeaderlessOptions options, TableRouter tables, OwnCopy own, Gossip gossip, Layouts layouts)
{
    private volatile long[]? _settled;

    /// <summary>The losses that name this node, and that its folder has not handled yet.</summary>
    public IEnumerable<AcceptedLoss> Pending =>
        gossip.Facts.Losses.Where(loss => loss.Node == options.Node && !Settled.Contains(loss.Id));

    /// <summary>Whether any table is blocked.</summary>
    public bool BlocksAny => !gossip.Facts.Losses.IsEmpty && Pending.Any(IsOfThisDisk);

    private long[] Settled =>
        _settled ??= MemoryMarshal.Cast<byte, long>(own.Open().FindNote(FolderNotes.Losses)).ToArray();

    /// <summary>Whether this node must neither serve nor send its rows of a table.</summary>
    public bool Blocks(long table) =>
        !gossip.Facts.Losses.IsEmpty && Pending.Any(loss => loss.Table == table && IsOfThisDisk(loss));

    /// <summary>
    /// The tables that have abandoned a node's disk, although the gossip state from that node does not show it yet.
    /// </summary>
    public long[] UnknownTo(string node, CopyFacts told) => gossip.Facts.Losses.IsEmpty
        ? []
        : [.. gossip.Facts.Losses.Where(loss => loss.Node == node).Except(told.Losses).Select(loss => loss.Table)];

    /// <summary>Handles the pending losses. Only one call may run at a time.</summary>
    /// <param name="emptied">Called for a table whose rows were removed, before it is served again.</param>
    /// <param name="stop">Cancels the work.</param>
    public async Task SettleAsync(Action<long> emptied, CancellationToken stop)
    {
        foreach (var loss in Pending.ToList())
        {
            if (IsOfThisDisk(loss) && !tables.IsDropped(loss.Table))
            {
                // Try again later if the log has not delivered the table or the layout yet, or there is no space for
                // the file.
                if (tables.Leaderless.FirstOrDefault(one => one.Created == loss.Table) is not { } table
                    || (loss.Layout > 0 && !(layouts.Of(loss.Table)?.Version >= loss.Layout))
                    || options.IsDiskLow())
                {
                    continue;
                }

                await SetAsideAsync(table, stop).ConfigureAwait(false);
                emptied(loss.Table);
            }

            long[] settled = [.. Settled.Intersect(gossip.Facts.Losses.Select(known => known.Id)), loss.Id];
            await own.Open().NoteAsync(FolderNotes.Losses, MemoryMarshal.AsBytes(settled.AsSpan()).ToArray())
                .ConfigureAwait(false);
            _settled = settled;
        }
    }

    private bool IsOfThisDisk(AcceptedLoss loss) => loss.Successor != own.Open().Origin;

    /// <summary>
    /// Whether a partition's rows must be set aside. A partition that this disk still owns has kept its majority, and
    /// with it all deletes.
    /// </summary>
    private bool IsLost(long partition) => !CopyKey.IsPlaced(partition)
        || (layouts.HoldersOf(partition) is var holders
            && (holders.Own < 0 || (holders.Current & (1ul << holders.Own)) == 0));

    private async Task SetAsideAsync(Table table, CancellationToken stop)
    {
        var copy = await own.OpenAsync(table.Created).ConfigureAwait(false);
        await gossip.KeepAsync().ConfigureAwait(false);
        await (Partitions.ArePlaced(table)
            ? layouts.KeepAsync(table.Created).AsTask()
            : copy.ChangeAsync(kept => kept.With(table.Created, Completeness.Incomplete))).ConfigureAwait(false);
        await copy.DrainAsync().ConfigureAwait(false);

        var lost = Partitions.Of(table)
            .Where(partition => IsLost(partition) && PlaceRange.Of(partition) is var all
                && copy.LengthOf(all.From, all.To, 1, 0, descending: false) > 0)
            .ToList();
        own.Lost.Save(
            copy, table.Created, lost.Select(PlaceRange.Of),
            $"{table.Name} has continued without this node's disk (--accept-loss), so rows of that disk may have been "
            + "deleted or replaced since");
        foreach (var partition in lost)
        {
            // Record the removal first: a stamp promises that the disk has all earlier writes of its origin, which
            // stops being true.
            await copy.NoteRemovalAsync(partition, gossip.Facts.Generation).ConfigureAwait(false);
            foreach (var page in CopyPage.ReadAll(copy, PlaceRange.Of(partition)))
            {
                stop.ThrowIfCancellationRequested();
                await copy.ApplyAsync([.. page.Rows.Select(row => new CopyWrite(row.Place, static _ => default))])
                    .ConfigureAwait(false);
            }
        }
    }
}
