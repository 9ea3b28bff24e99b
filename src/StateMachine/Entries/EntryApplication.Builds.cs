using System.Text;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part is the fast path for the steps of an index's build. It
// must give the same rows, change log and outcome as FillIndex does through an Overlay, because each node decides by
// itself which way it takes.
internal sealed partial class EntryApplication
{
    /// <summary>Writes the entries of a usual step straight to the store.</summary>
    /// <returns>Null, with nothing written, if it needs an overlay, as when it may end the build.</returns>
    private Outcome.Transacted? TryFillIndex(ref AppliedPosition position, Transaction transaction)
    {
        if (transaction is not { Requires: [], If: [], Then: [Operation.FillIndex { IsLast: false } step] })
        {
            return null;
        }

        var reads = new Overlay(_rows, position);
        if (step.FindBuilding(reads) is not { } index)
        {
            return null;
        }

        var table = Encoding.UTF8.GetBytes(index.Entries);
        if (
            !IsAscending(step.Entries.AsSpan())
            || !_rows.TryExpectNew(table, step.Entries[0].Key.Span, step.Entries[^1].Key.Span)
            || (index.IsUnique && IsAnyHeldByOtherRow(table, step.Entries.AsSpan()))
        )
        {
            return null;
        }

        if (step.CurrentEntries(reads, index, _indexed) is { IsEmpty: false } entries)
        {
            BeginRevision(position);
            foreach (var (key, row) in entries.AsSpan())
            {
                var before = _rows.Find(table, key.Span);
                _rows.Write(before.AfterWrite(reads.Revision), contentType: default, row.Span);
                _changes.AddWrite(before, table, key.Span, contentType: default, row.Span, lease: 0);
            }

            CompleteRevision(ref position);
        }

        return new Outcome.Transacted(position.Revision, Succeeded: true, [new OperationResult.Merged(Changed: true)]);
    }

    /// <summary>Whether there are entries, and each has a greater key than the one before it.</summary>
    private static bool IsAscending(ReadOnlySpan<IndexEntry> entries)
    {
        for (var at = 1; at < entries.Length; at++)
        {
            if (entries[at - 1].Key.Span.SequenceCompareTo(entries[at].Key.Span) >= 0)
            {
                return false;
            }
        }

        return !entries.IsEmpty;
    }

    private bool IsAnyHeldByOtherRow(byte[] table, ReadOnlySpan<IndexEntry> entries)
    {
        foreach (var (key, row) in entries)
        {
            if (_rows.Find(table, key.Span).Exists && !_rows.FoundValue.SequenceEqual(row.Span))
            {
                return true;
            }
        }

        return false;
    }
}
