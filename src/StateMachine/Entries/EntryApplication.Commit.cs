using System.Text;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part writes an accepted transaction, whose changes an Overlay
// has buffered, as one revision. Each change goes to two places: to the store (_rows), and to the revision's record for
// the change log (_changes), from which the state hash is computed. _shared knows the tables that are shared with other
// sites. "position" is the store's applied position, whose revision and state hash a commit advances.
internal sealed partial class EntryApplication
{
    /// <summary>Writes a transaction's changes as one revision. Creates no revision if nothing changed.</summary>
    /// <param name="position">The position before the transaction; updated to the position after it.</param>
    /// <param name="cleared">A range to remove in the same revision; null for none.</param>
    /// <param name="isStamped">Whether the changes came from another site, and so already have version stamps.</param>
    private void Commit(
        ref AppliedPosition position,
        Overlay overlay,
        RangeDelete? cleared = null,
        bool isStamped = false
    )
    {
        // 1. Add the changes that follow from the transaction's own.
        AddLeaseEndsAndVersionRecords(position, overlay, isStamped, ref cleared);
        if (_indexed.Any)
        {
            _indexed.Maintain(overlay, cleared?.Table);
        }

        // 2. A compaction raises the floor (the oldest readable revision). It may also jump ahead to a higher revision
        // number, as an import does so that no number is used twice. A jump creates a revision even if no row changes.
        _rows.RaiseFloor(overlay.Floor);
        var hasRevision = overlay.JumpsAhead;
        if (hasRevision)
        {
            position = position with { Revision = overlay.Revision - 1 };
            BeginRevision(position);
            _changes.MarkRaised();
        }

        // 3. Write the rows, the caches of system tables, and the range removal. The first change begins the revision.
        Invariant.Holds(
            overlay.Revision == position.Revision + 1,
            "rows and the change log must get the same revision"
        );
        // A revision with a cleared range hides nothing else, so that a hidden row tells which change has removed it.
        var mayHide = _rules.DropsLazily && cleared is null && overlay.Cleared.IsEmpty;
        var hiddenLeases = mayHide ? HiddenLeases.Choose(overlay, _rows) : [];
        var written = 0;
        foreach (var range in overlay.Cleared)
        {
            WriteRows(position, overlay.Touched[written..range.TouchedBefore], ref hasRevision);
            WriteRemoval(position, range, ref hasRevision);
            written = range.TouchedBefore;
        }

        WriteRows(position, overlay.Touched[written..], ref hasRevision);
        if (cleared is { } removed)
        {
            WriteRemoval(position, removed, ref hasRevision);
        }

        if (!hasRevision)
        {
            return;
        }

        // 4. Update the lists of rows on each lease, and complete the revision.
        foreach (var (lease, bytes) in hiddenLeases)
        {
            _rows.RemoveAllOfLease(lease, bytes, position.Revision + 1);
        }

        foreach (var (lease, row, listed) in overlay.Lists.Changes)
        {
            _rows.SetListed(lease, row, listed);
        }

        CompleteRevision(ref position);
    }

    /// <summary>
    /// Adds to the overlay the ends of leases that have lost their last row, and the version records of shared rows,
    /// which say when and where each was written. If the transaction stops sharing a table, that table's version
    /// records become the range to remove.
    /// </summary>
    private void AddLeaseEndsAndVersionRecords(
        in AppliedPosition position,
        Overlay overlay,
        bool isStamped,
        ref RangeDelete? cleared
    )
    {
        // Mark the shared rows that the end of a lease has removed as expired, so that other sites can tell this from a
        // client's delete.
        if (_shared is { Any: true, Rules.ReplicatesExpiry: true } && !isStamped)
        {
            // This comes first: once an unused lease is gone, a client's delete of its last row looks like an expiry.
            RowExpiry.ExpireAll(overlay, _shared, _rules.RecordsExpiries);
        }

        TransactionEvaluation.EndUnusedLeases(overlay);

        // Give local writes of shared rows their stamps. Changes from another site have them already.
        if (_shared.Any && !isStamped)
        {
            LocalWrites.StampAll(overlay, _shared);

            // If cleared is set already, the transaction removes a range from a table that is not shared. Such a
            // transaction ends no table's sharing, so EndSharing can be skipped.
            cleared ??= EndSharing(position, overlay);
        }

        // Copy the deadlines of renewed leases into their rows' records, so that the other sites get them. This needs
        // no condition: changes from another site renew leases too, and without shared rows it does nothing.
        RowExpiry.RenewRecords(overlay, _shared);
    }

    private void WriteRows(in AppliedPosition position, ReadOnlySpan<OverlayRow> rows, ref bool hasRevision)
    {
        for (var at = 0; at < rows.Length; at++)
        {
            if (at % IRowChanges.ExpectedAtOnce == 0)
            {
                _rows.ExpectLeased(rows[at..]);
            }

            var row = rows[at];
            if (row.IsChanged)
            {
                BeginRevisionOnce(position, ref hasRevision);
                Write(row, position.Revision + 1, position.Time);
                UpdateDerivedState(row, position.Revision + 1);
            }
        }
    }

    private void WriteRemoval(in AppliedPosition position, in RangeDelete removed, ref bool hasRevision)
    {
        BeginRevisionOnce(position, ref hasRevision);
        _rows.RemoveAll(removed.Table, removed.Range, removed.Size, position.Revision + 1, removed.StaysListed);
        _changes.AddClear(removed.Table, removed.Range, removed.Size);
    }

    private void Write(OverlayRow row, long revision, long time)
    {
        var isExpiry = row.HasExpired && _rules.RecordsExpiries;
        if (row.IsHidden)
        {
            _rows.Hide(row.Id, row.BytesBefore!.Value, revision);
            _changes.AddDelete(row.Before, row.Id.Table, row.Id.Key, isExpiry);
            return;
        }

        _hasWrittenSharedRows |= row.Id.Table.AsSpan().SequenceEqual("$versions"u8);

        // Find also selects the row that _rows.Write and _rows.Remove act on.
        var found = _rows.Find(row.Id.Table, row.Id.Key);
        Invariant.Holds(found == row.Before, "a row must not change while a transaction is evaluated");
        if (_rules.MarksDeadlines)
        {
            RowDeadlines.OnWrite(_rows, row.Id, found.Exists, row.Value.Span, revision, time);
        }

        if (row.Metadata.Exists)
        {
            Span<byte> contentType = stackalloc byte[FieldLimits.MaximumContentTypeLength];
            contentType = contentType[..Encoding.UTF8.GetBytes(row.ContentType.AsSpan(), contentType)];
            _rows.Write(row.Metadata, contentType, row.Value.Span);
            _changes.AddWrite(found, row.Id.Table, row.Id.Key, contentType, row.Value.Span, row.Metadata.Lease);
        }
        else
        {
            _rows.Remove(revision);
            _changes.AddDelete(found, row.Id.Table, row.Id.Key, isExpiry);
        }
    }

    private void BeginRevisionOnce(in AppliedPosition position, ref bool hasRevision)
    {
        if (!hasRevision)
        {
            BeginRevision(position);
            hasRevision = true;
        }
    }

    private void BeginRevision(in AppliedPosition position) =>
        _changes.Begin(position.StateHash, position.Revision + 1, position.Term, position.Index, position.Time);

    private void CompleteRevision(ref AppliedPosition position)
    {
        position = position with { Revision = position.Revision + 1, StateHash = _changes.Complete() };
        _rows.AppendToChangeLog(position.Revision, _changes.Record);
    }
}
