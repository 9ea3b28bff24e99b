using System.Buffers;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Removes the tombstones of shared tables, on the leader, once every site of the table has confirmed them and all
/// earlier writes of those sites have arrived. Age alone never removes one, because a site that is away would keep the
/// row. Without this sweep, every deleted row would take space forever. This is the first of two steps: it finds what
/// may go, and proposes that. <c>RowMerge</c> removes it on every node when the entry is applied.
/// <para>
/// Example: site A deletes a row at its revision 50. It forgets the tombstone once B has confirmed revision 50, and all
/// writes that B made up to the time of the delete have arrived at A. Such a write should lose to the delete, and
/// without the tombstone it would bring the row back. The table keeps one version vector for all forgotten tombstones.
/// </para>
/// <para>
/// Under the same conditions, the sweep shortens the version vectors of rows. A site changes its origin (writer id) now
/// and then. If A1 and A2 are origins of A, a row with the vector {A1: 3, A2: 5, B: 4} no longer needs the ended origin
/// A1 (<see cref="EndedOrigins"/>). That entry is folded: it moves to the table's vector. The sweep also erases the
/// <see cref="ExpiredValues"/> of rows that stay.
/// </para>
/// </summary>
/// <param name="caughtUpHead">
/// Returns another site's state (the head of its response) as of the last time that all its changes had arrived here;
/// null if they never have.
/// </param>
internal sealed class SharedTombstones(LocalSite local, Func<string, PageHead?> caughtUpHead)
{
    private const int RecordsPerBatch = 5000;

    /// <summary>A batch also ends with the record that brings it to this many bytes.</summary>
    private const int BytesPerBatch = 1 << 20;

    /// <summary>For each table, up to where its last complete sweep could forget tombstones.</summary>
    private readonly Dictionary<string, SweepLimit> _sweptLimits = new(StringComparer.Ordinal);

    /// <summary>Sweeps each table in which more tombstones may be forgotten than at its last sweep.</summary>
    public async Task SweepAsync(CancellationToken stop)
    {
        foreach (var (table, limit) in FindLimits())
        {
            if (_sweptLimits.GetValueOrDefault(table.Name) != limit)
            {
                await SweepTableAsync(table, limit, stop);
                _sweptLimits[table.Name] = limit;
            }
        }
    }

    /// <summary>Scans a table's records in <c>$versions</c>, and proposes one transaction for each batch.</summary>
    private async Task SweepTableAsync(Table table, SweepLimit limit, CancellationToken stop)
    {
        KeyRange? remainingKeys = SharedRows.KeysOf(table.Name);
        while (remainingKeys is { } keys)
        {
            var changes = new ArrayBufferWriter<byte>();
            remainingKeys = CollectForgettable(table, keys, limit, changes);
            if (changes.WrittenCount > 0)
            {
                // Forgetting uses the operation that merges another site's changes, with the sender 0 for none.
                var forget = new Operation.MergeChanges(Sender: 0, changes.WrittenMemory);

                // The requirement makes the transaction fail if the table's definition has changed meanwhile.
                var transaction = new Transaction([table.Requirement!.Value], If: [], Then: [forget], Else: []);
                _ = await local.ProposeAsync(transaction, stop);
            }

            stop.ThrowIfCancellationRequested();
        }
    }

    /// <summary>
    /// Finds how far each table may be swept, for the tables for which this site has caught up with all others.
    /// </summary>
    private List<(Table Table, SweepLimit Limit)> FindLimits()
    {
        using var rows = local.Store.Read();
        var self = OwnSite.Read(rows);
        var found = new List<(Table, SweepLimit)>();
        foreach (var table in local.Definitions.Shared(rows))
        {
            var heads = table.Definition.Sites.Where(site => site != self?.Name).Select(caughtUpHead).ToList();
#if CHAOS
            if (Mutant.Is(SiteMutants.ForgetDeletesEarly))
            {
                found.Add((table, new SweepLimit(rows.Position.Revision, long.MaxValue)));
                continue;
            }

#endif
            if (
                heads.TrueForAll(head => head is not null && FollowsCurrentSharing(head, table))
                && SiteFormat.IsReportedByAll(rows, table.Definition.Sites)
            )
            {
                // In a head, Confirmed is the last revision of this site that the other has applied. Time is the time
                // of that site's log: it stamps no later write before it. The same holds for this site's own log.
                var confirmedByAll = heads.Min(static head => head!.Confirmed);
                var completeBefore = Math.Min(rows.Position.Time, heads.Min(static head => head!.Time));

                found.Add((table, new SweepLimit(confirmedByAll, completeBefore)));
            }
        }

        return found;
    }

    /// <summary>
    /// A site's confirmation counts only if it has copied the current sharing of the table. Otherwise its link has
    /// passed those revisions without applying the table's changes. <c>CopiedRequesterBase</c> is the id of the sharing
    /// that it has copied, and <c>Base</c> the id of the current one.
    /// </summary>
    private static bool FollowsCurrentSharing(PageHead head, Table table) =>
        head.Tables.Any(remote =>
            remote.Name == table.Name && remote.CopiedRequesterBase == table.Definition.Sharing.Base
        );

    /// <summary>Scans a batch of records, and writes a change for each one that can be forgotten or folded.</summary>
    /// <returns>The remaining keys; null for none.</returns>
    private KeyRange? CollectForgettable(Table table, KeyRange keys, SweepLimit limit, ArrayBufferWriter<byte> changes)
    {
        using var rows = local.Store.Read();
        var (scanned, bytes) = (0, 0L);
        foreach (var row in rows.Range(SystemTables.Versions, keys, rows.Position.Revision))
        {
            if (scanned++ == RecordsPerBatch || bytes >= BytesPerBatch)
            {
                return keys with { Start = row.Key };
            }

            var record = SharedRecord.Read(row.Value);
            if (IsForgettable(row, record, limit))
            {
                var tombstone = record.BeforeExpiry.IsEmpty ? row.Value : (record with { BeforeExpiry = [] }).ToArray();
                new SiteChange(SiteChangeKind.Forget, table.Name, tombstone).WriteTo(changes);
                bytes += row.Value.Length;
            }
            else if (FindErasable(rows, row, record, limit) is { } confirmed)
            {
                var erase = new SharedRecord(record.Key, RowVersions.Of(confirmed, versions: []));
                new SiteChange(SiteChangeKind.Erase, table.Name, erase.ToArray()).WriteTo(changes);
                bytes += row.Value.Length;
            }
            else if (FindFoldable(rows, row, record, limit) is { Origins.IsEmpty: false } ended)
            {
                // A change always carries a record. This one has only the row's key, and the origins to fold.
                var fold = new SharedRecord(record.Key, RowVersions.Of(ended, versions: []));
                new SiteChange(SiteChangeKind.Fold, table.Name, fold.ToArray()).WriteTo(changes);
                bytes += row.Value.Length;
            }
        }

        return null;
    }

    /// <summary>Whether a record is a tombstone that all sites have, and no earlier write can still arrive.</summary>
    private static bool IsForgettable(Row row, SharedRecord record, SweepLimit limit) =>
        row.Revision <= limit.ConfirmedByAll
        && record.IsDeleted
        && SharedRows.LatestTimeIn(record.Versions.Seen) < limit.CompleteBefore;

    /// <summary>
    /// The ended origins of a row that may be folded: all sites have confirmed a state of the row in which they had
    /// ended, and no write from before theirs can still arrive.
    /// </summary>
    private static VersionVector FindFoldable(IRowReader rows, Row row, SharedRecord record, SweepLimit limit)
    {
#if CHAOS
        if (Mutant.Is(SiteMutants.KeepEndedOrigins) || Mutant.Is(SiteMutants.ForgetDeletesEarly))
        {
            return VersionVector.Empty;
        }
#endif
        var ended = EndedOrigins.In(record);
        if (!ended.Origins.IsEmpty && row.Revision > limit.ConfirmedByAll)
        {
            ended = ReadConfirmed(rows, row, limit) is { } confirmed ? EndedOrigins.In(confirmed) : VersionVector.Empty;
        }

        return ended.Origins.IsEmpty ? ended : ended.Where(write => write.Time < limit.CompleteBefore);
    }

    /// <summary>The writes of a row that all sites have, if its record keeps the value of one; else null.</summary>
    private static VersionVector? FindErasable(IRowReader rows, Row row, SharedRecord record, SweepLimit limit)
    {
        // A tombstone that is not confirmed yet goes as a whole later, and rewriting it would only delay that.
        var isConfirmed = row.Revision <= limit.ConfirmedByAll;
        if (record.BeforeExpiry.IsEmpty || (record.Versions.Newest!.IsDelete && !isConfirmed))
        {
            return null;
        }

        var seen = (isConfirmed ? record : ReadConfirmed(rows, row, limit))?.Versions.Seen;
        return seen is not null && ExpiredValues.UnseenBy(record, seen).Length < record.BeforeExpiry.Length
            ? seen
            : null;
    }

    /// <summary>
    /// The last state of a row that all sites have confirmed; null if it is not retained. A busy row's newest state may
    /// never be confirmed.
    /// </summary>
    private static SharedRecord? ReadConfirmed(IRowReader rows, Row row, SweepLimit limit) =>
        limit.ConfirmedByAll >= Math.Max(1, rows.OldestRevision)
        && rows.Get(SystemTables.Versions, row.Key.Span, limit.ConfirmedByAll) is { } confirmed
            ? SharedRecord.Read(confirmed.Value)
            : null;

    /// <summary>Up to where a table's tombstones may be forgotten.</summary>
    /// <param name="ConfirmedByAll">The local revision that all its sites have confirmed.</param>
    /// <param name="CompleteBefore">
    /// The time, in microseconds since 1970, before which all their writes are here.
    /// </param>
    private readonly record struct SweepLimit(long ConfirmedByAll, long CompleteBefore);
}
