using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <content>This part helps the readers of an index past the entries that a large range delete has left.</content>
internal sealed partial class RowReader
{
    // A stale entry costs a lookup of its row.
    private const int StepsPerStaleEntry = 16;

    public bool WasCleared(string table, ReadOnlySpan<byte> key, long since, long clearedAt)
    {
        if (Scans.Logged.Revision != clearedAt)
        {
            Scans.Logged = (clearedAt, ReadClearedBy(clearedAt));
        }

        var rowKey = RowKeyOf(table, key, stackalloc byte[RowKey.UsualLength]);
        return Scans.Logged.Ranges.RevisionOf(rowKey, since, lease: 0) > 0
            || view.Cleared.RevisionOf(rowKey, since, lease: 0, clearedAt) > 0;
    }

    public void MarkStale(string table, KeyRange entries, long count, long revision, bool isPast)
    {
        // The reader has not seen the entries of hidden rows, which are not stale.
        if (HidesExpired)
        {
            return;
        }

        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), entries);
        var gap = new RowGap(from, to, revision, count * StepsPerStaleEntry);
        view.Database.Gaps.Add(gap, new GapKind(IsStale: true, isPast), view.Position.Revision);
    }

    /// <summary>The view forgets a cleared range once its rows have moved, but the change log does not.</summary>
    private ClearedRanges ReadClearedBy(long revision)
    {
        var ranges = ClearedRanges.None;
        using var records = new ChangeRecords(view);
        if (!records.MoveTo(revision))
        {
            return ranges;
        }

        for (var change = new ChangeReader(records.Current); change.Next(); )
        {
            if (change.Kind == ChangeOperation.Clear)
            {
                var (from, to) = RowKey.Range(change.Table, new KeyRange(change.Key.ToArray(), change.End.ToArray()));
                ranges = ranges.With(new ClearedRange(revision, from, to, Next: to, change.Size.Bytes));
            }
        }

        return ranges;
    }
}
