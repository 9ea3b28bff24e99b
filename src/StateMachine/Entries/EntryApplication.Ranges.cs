using System.Text;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part applies a Clearing, which removes a range of any size in
// one revision, as when a table is dropped. Its transaction First has the conditions, and the operations that accompany
// the removal. An Overlay buffers changes to the store (_rows), and Commit writes them as one revision. _guards has the
// key prefixes that locks protect, and _shared the tables that are shared with other sites.
internal sealed partial class EntryApplication
{
    /// <summary>Removes the rows of a range at once, at a cost that does not depend on their number.</summary>
    private Outcome Clear(ref AppliedPosition position, Clearing clearing, ReadOnlySpan<Fence> fences)
    {
        // First evaluate the conditions and the operations that accompany the removal.
        var overlay = new Overlay(_rows, position);
        var outcome = TransactionEvaluation.Run(clearing.First, overlay, _guards, fences, _shared);
        if (outcome is not Outcome.Transacted first)
        {
            return outcome;
        }

        // A condition is false, so the range stays. Only the changes of the else branch are written.
        if (!first.Succeeded)
        {
            // Only unique indexes are checked here. Checking quotas or the rules of shared tables too would change the
            // effect of entries that are already in the log.
            if (FindViolation(position, overlay) is { } violation)
            {
                return NameViolation(violation, overlay, clearing.First, inElse: true);
            }

            Commit(ref position, overlay);
            return first with { Revision = position.Revision };
        }

        var table = Encoding.UTF8.GetBytes(clearing.Table);
        var range = clearing.Range;
        // A lock guards keys in the range, and the request does not have its fence. The rejection uses a fresh overlay,
        // because the changes so far are discarded.
        if (_guards.Any && _guards.FindMissingFence(table, range.Start.Span, range.End.Span, fences) is { } guard)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, guard);
        }

        // A shared table is cleared row by row, because the other sites must receive each delete.
        if (_shared.Has(table))
        {
            var removed = Operation.DeleteRange.Remove(overlay, clearing.Table, range);
            // The changes may break the rules of a shared table, or exceed a quota.
            if (FindRejection(position, overlay) is { } rejected)
            {
                return rejected;
            }

            Commit(ref position, overlay);
            return WithRangeResult(first, position.Revision, removed);
        }

        // Known is the range's size at an earlier revision, so that its rows need not all be counted now.
        var size = _rows.SizeOf(clearing.Table, range, clearing.Known, position.Revision);

        var isLazy =
            _rules.DropsLazily
            && clearing.DropsTable
            && size.Rows > 0
            && overlay.StoredSizeOf(SystemTables.Leases).Rows > 0;
        if (isLazy)
        {
            _rows.LeftOverDrop = overlay.Revision;
            _leaseEvents.Add(LeaseEvent.TableDropped(overlay.Revision));
        }
        else
        {
            overlay.DetachAll(table, range, size);
        }

        // If the operations above dropped the table, the versions that lost its conflicts go with it.
        DropLostVersions(overlay, clearing.Table);
        Commit(
            ref position,
            overlay,
            size.Rows > 0 ? new RangeDelete(table, range, size) { StaysListed = isLazy } : null
        );
        if (_rules.EmptiesIndexes && size.Rows > 0)
        {
            AbandonEntriesIfEmpty(table);
        }

        return WithRangeResult(first, position.Revision, size.Rows);
    }

    // All entries of an empty table are stale, so they can go at once too, and reads need not wait for a sweep.
    private void AbandonEntriesIfEmpty(byte[] table)
    {
        foreach (var index in _rows.SizeOf(table).Rows == 0 ? _indexed.Of(table) : [])
        {
            _indexed.Abandoned.Enqueue(index.Entries);
        }
    }

    /// <summary>
    /// Empties the secondary indexes that the last transaction has dropped, failed or left without rows. The entries of
    /// each index are a system table. Each index gets its own revision.
    /// </summary>
    private void ClearAbandonedEntries(ref AppliedPosition position)
    {
        while (_indexed.Abandoned.TryDequeue(out var name))
        {
            var table = Encoding.UTF8.GetBytes(name);
            if (_rows.SizeOf(table) is { Rows: > 0 } size)
            {
                Commit(ref position, new Overlay(_rows, position), new RangeDelete(table, KeyRange.All, size));
            }
        }
    }

    /// <summary>Appends the number of removed rows to the results of the accompanying operations.</summary>
    private static Outcome.Transacted WithRangeResult(Outcome.Transacted first, long revision, long removedRows) =>
        first with
        {
            Revision = revision,
            Results = first.Results.Add(new OperationResult.RangeDeleted(removedRows)),
        };
}
