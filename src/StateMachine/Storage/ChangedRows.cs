using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Finds the old versions of a range's rows for a recent revision. It collects from the change log which rows have
/// changed since, and looks each up in the history. The cost depends on the writes since that revision, not on the size
/// of the history.
/// </summary>
internal sealed class ChangedRows : IPastRows
{
    /// <summary>With more changes than this, the history is scanned instead.</summary>
    private const int MaxChanges = 16_384;

    /// <summary>Passing over a step of an index's sweep costs about as much as reading this many changes.</summary>
    private const int ChangesPerSweepStep = 8;

    private readonly HistoryLookup _history;

    // The keys of the changed rows, with their table, in the order of the scan.
    private readonly List<ReadOnlyMemory<byte>> _rowKeys;
    private readonly long _revision;
    private readonly bool _descending;
    private int _index = -1;

    /// <summary>Opens the iterator on a part of the result of <see cref="TryFindKeys"/>.</summary>
    public ChangedRows(
        ReadView view,
        List<ReadOnlyMemory<byte>> rowKeys,
        byte[] from,
        byte[] to,
        long revision,
        bool descending
    )
    {
        _history = new HistoryLookup(view, end: HistoryKey.Bounds(from, to).To);
        _rowKeys = rowKeys[IndexOf(from)..IndexOf(to)];
        _revision = revision;
        _descending = descending;
        if (descending)
        {
            _rowKeys.Reverse();
        }

        int IndexOf(byte[] bound) => rowKeys.BinarySearch(bound, KeysByBytes.Instance) is var at && at < 0 ? ~at : at;
    }

    public ReadOnlySpan<byte> StoredKey => _rowKeys[_index].Span;

    public ReadOnlySpan<byte> Value => _history.Value;

    /// <summary>
    /// Finds the keys of the changed rows, in order; null if too much has changed since the revision, or if part of the
    /// range was cleared. The caller then scans the history instead.
    /// </summary>
    /// <param name="from">The first row key, which is a key with its table in front.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">The revision whose versions are wanted.</param>
    /// <param name="skipsStale">Whether the range is of index entries, and stale ones may be left out.</param>
    public static List<ReadOnlyMemory<byte>>? TryFindKeys(
        ReadView view,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        long revision,
        bool skipsStale
    )
    {
        if (view.Position.Revision - revision > MaxChanges || revision < view.Database.RecentFrom)
        {
            return null;
        }

        var found = new HashSet<ReadOnlyMemory<byte>>(KeysByBytes.Instance);
        if (!TryCollect(view, from, to, revision, skipsStale, found))
        {
            return null;
        }

        var rowKeys = new List<ReadOnlyMemory<byte>>(found);
        rowKeys.Sort(KeysByBytes.Instance);
        return rowKeys;
    }

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before <paramref name="bound"/>. The caller merges
    /// these rows with the current ones, and passes the next current row's key, or empty for none.
    /// </summary>
    /// <returns>False if there is none. There may still be one before a later bound.</returns>
    public bool NextBefore(ReadOnlySpan<byte> bound)
    {
        while (_index + 1 < _rowKeys.Count)
        {
            var rowKey = _rowKeys[_index + 1].Span;
            // The order is negative for a key before the bound, in the scan's direction. Stop at a key beyond the
            // bound. Skip the bound's own key, because the caller handles that row.
            var order = bound.IsEmpty ? -1 : rowKey.SequenceCompareTo(bound) * (_descending ? -1 : 1);
            if (order > 0)
            {
                return false;
            }

            _index++;
            // A changed row that is not among the current ones has been removed, so it has no current version.
            if (order < 0 && _history.FindAt(rowKey, current: RowMetadata.None, _revision))
            {
                return true;
            }
        }

        return false;
    }

    public void Dispose() => _history.Dispose();

    /// <summary>
    /// Adds the keys of the rows in the range that existed at the revision and have changed since. Returns false if the
    /// history must be scanned instead.
    /// </summary>
    private static bool TryCollect(
        ReadView view,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        long revision,
        bool skipsStale,
        HashSet<ReadOnlyMemory<byte>> found
    )
    {
        // The change log's keys are revisions. Read it from the next revision to its end.
        Span<byte> firstRevision = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(firstRevision, revision + 1);
        var rowKey = new byte[RowKey.UsualLength];
        var foundBySpan = found.GetAlternateLookup<ReadOnlySpan<byte>>();
        var changesLeft = MaxChanges;
        using var cursor = view.OpenCursor(Family.Changes, firstRevision, []);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            var changes = new ChangeReader(cursor.Value);
            var isSkipped = skipsStale && IsSweepStep(changes);
            changesLeft -= isSkipped ? ChangesPerSweepStep : (int)Math.Min(changes.Count, MaxChanges + 1);
            if (changesLeft < 0)
            {
                view.Database.RecentFrom = revision + 1;
                return false;
            }

            while (!isSkipped && changes.Next())
            {
                if (changes.Kind == ChangeOperation.Clear)
                {
                    // A clear names a range and not its rows, so the change log does not tell which rows it removed.
                    if (Overlaps(changes, from, to))
                    {
                        return false;
                    }

                    // Later sweeps may remove entries that were not yet stale at the revision.
                    skipsStale = false;
                    continue;
                }

                var length = RowKey.Write(ref rowKey, changes.Table, changes.Key);
                var changed = rowKey.AsSpan(0, length);
                // Previous is the revision of the version that this change replaced; 0 if it created the row.
                var existedAtRevision = changes.Previous > 0 && changes.Previous <= revision;
                if (existedAtRevision && changed.SequenceCompareTo(from) >= 0 && changed.SequenceCompareTo(to) < 0)
                {
                    foundBySpan.Add(changed);
                }
            }
        }

        return true;
    }

    /// <summary>Whether a revision removes stale index entries. Any other changes a row before its entries.</summary>
    private static bool IsSweepStep(ChangeReader changes) =>
        changes.Next() && changes.Kind == ChangeOperation.Delete && SystemTables.HasEntries(changes.Table);

    /// <summary>Whether the range that a change has cleared overlaps a range of row keys.</summary>
    private static bool Overlaps(in ChangeReader clear, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        var (lower, upper) = RowKey.Range(clear.Table, new KeyRange(clear.Key.ToArray(), clear.End.ToArray()));
        return to.SequenceCompareTo(lower) > 0 && from.SequenceCompareTo(upper) < 0;
    }
}
