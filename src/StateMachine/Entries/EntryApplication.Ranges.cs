using System.Text;

namespace RaftCluster.StateMachine;

/// <content>Removing many rows in one revision.</content>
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

        if (!first.Succeeded)
        {
            Commit(ref position, overlay);
            return first with { Revision = position.Revision };
        }

        var table = Encoding.UTF8.GetBytes(clearing.Table);
        var range = clearing.Range;
        if (_guards.Any && _guards.FindMissingFence(table, range.Start.Span, range.End.Span, fences) is { } guard)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, guard);
        }

        if (_shared.Has(table))
        {
            // A shared table is cleared row by row, because the other sites must receive each delete.
            var removed = Operation.DeleteRange.Remove(overlay, clearing.Table, range);
            if (FindRejection(position, overlay) is { } rejected)
            {
                return rejected;
            }

            Commit(ref position, overlay);
            return first with
            {
                Revision = position.Revision,
                Results = first.Results.Add(new OperationResult.RangeDeleted(removed)),
            };
        }

        // Take the removed rows off their leases.
        foreach (var (lease, row) in _rows.LeasedRows(table, range))
        {
            overlay.Lists.Move(row, lease, 0);
        }

        DropLostVersions(overlay, clearing.Table);
        var size = _rows.SizeOf(clearing.Table, range, clearing.Known, position.Revision);
        Commit(ref position, overlay, size.Rows > 0 ? new RangeRemoval(table, range, size) : null);
        return first with
        {
            Revision = position.Revision,
            Results = first.Results.Add(new OperationResult.RangeDeleted(size.Rows)),
        };
    }

    /// <summary>A range of rows that is removed at once.</summary>
    private readonly record struct RangeRemoval(byte[] Table, KeyRange Range, TableSize Size);
}
