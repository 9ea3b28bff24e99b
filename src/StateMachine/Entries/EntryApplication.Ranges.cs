using System.Text;

namespace RaftCluster.StateMachine;

/// <content>Removing many rows in one revision.</content>
internal sealed partial class EntryApplication
{
    private Outcome DeleteRange(ref AppliedPosition position, in TransactionView range, ReadOnlySpan<Fence> fences)
    {
        if (_guards.Any && _guards.Missing(range.Table, range.Start, range.End, fences) is { } guard)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, guard);
        }

        if ((_rows.HasLeases && HoldsLeases(range)) || IsSystem(range.Table) || _shared.Has(range.Table))
        {
            return DeleteRangeOneByOne(ref position, range);
        }

        Begin(position);
        var count = _rows.RemoveRange(range.Table, range.Start, range.End, position.Revision + 1, _changes);
        if (count > 0)
        {
            Commit(ref position);
        }

        return new Outcome.Deleted(position.Revision, count);
    }

    private static bool IsSystem(ReadOnlySpan<byte> table) => table[0] == '$';

    private bool HoldsLeases(in TransactionView range)
    {
        using var walk = _rows.Walk(range.Table, range.Start, range.End, descending: false);
        while (walk.Next())
        {
            if (walk.Held.Lease > 0)
            {
                return true;
            }
        }

        return false;
    }

    private Outcome DeleteRangeOneByOne(ref AppliedPosition position, in TransactionView range)
    {
        var command = (Command.DeleteRange)range.ToCommand();
        var overlay = new Overlay(_rows, position);
        var count = RemoveOneByOne(overlay, command.Table, new KeyRange(command.Start, command.End));
        if (Refuse(position, overlay) is { } refused)
        {
            return refused;
        }

        Commit(ref position, overlay);
        return new Outcome.Deleted(position.Revision, count);
    }

    private static int RemoveOneByOne(Overlay overlay, string table, KeyRange range)
    {
        var keys = overlay.Walk(table, range, withValues: false).Select(static row => row.Key).ToList();
        foreach (var key in keys)
        {
            overlay.Delete(table, key.Span);
        }

        return keys.Count;
    }

    /// <summary>Removes the rows of a range together: what that costs does not depend on how many they are.</summary>
    private Outcome Clear(ref AppliedPosition position, Clearing clearing, ReadOnlySpan<Fence> fences)
    {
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

        var (table, range) = (Encoding.UTF8.GetBytes(clearing.Table), clearing.Range);
        if (_guards.Any && _guards.Missing(table, range.Start.Span, range.End.Span, fences) is { } guard)
        {
            return TransactionEvaluation.Fenced(new Overlay(_rows, position), position.Revision, guard);
        }

        if (_shared.Has(table))
        {
            // What other clusters must hear of is removed row by row.
            var removed = RemoveOneByOne(overlay, clearing.Table, range);
            if (Refuse(position, overlay) is { } refused)
            {
                return refused;
            }

            Commit(ref position, overlay);
            return first with { Revision = position.Revision, Results = first.Results.Add(new OperationResult.RangeDeleted(removed)) };
        }

        foreach (var (lease, row) in _rows.LeasedRows(table, range))
        {
            overlay.Lists.Move(row, lease, 0);
        }

        DropLostVersions(overlay, clearing.Table);
        var size = _rows.SizeOf(clearing.Table, range, clearing.Known, position.Revision);
        Commit(ref position, overlay, size.Rows > 0 ? new Cleared(table, range, size) : null);
        return first with { Revision = position.Revision, Results = first.Results.Add(new OperationResult.RangeDeleted(size.Rows)) };
    }

    /// <summary>Rows that are removed together.</summary>
    private readonly record struct Cleared(byte[] Table, KeyRange Range, TableSize Size);
}
