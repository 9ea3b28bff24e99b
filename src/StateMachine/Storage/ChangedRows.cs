using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Finds the old versions of a range's rows for a recent revision. It collects from the change log which rows have
/// changed since. A row's first change names the version that is wanted, so one lookup finds it, however often the row
/// was rewritten. The cost depends on the writes since that revision, not on the size of the history.
/// </summary>
internal sealed class ChangedRows : IPastRows
{
    /// <summary>With more changes than this, the history is scanned instead.</summary>
    public const int MaxChanges = 16_384;

    /// <summary>Passing over a step of an index's sweep costs about as much as reading this many changes.</summary>
    private const int ChangesPerSweepStep = 8;

    private readonly HistoryLookup _history;

    // The changed rows, in the order of the scan.
    private readonly List<FirstChange> _rows;
    private readonly bool _descending;

    // The positions of NextBefore and of FirstChangeOf.
    private int _index = -1;
    private int _asked;

    /// <summary>Opens the iterator on a part of the result of <see cref="TryFindKeys"/>.</summary>
    public ChangedRows(ReadView view, ChangedKeys changed, byte[] from, byte[] to, bool descending)
    {
        _history = new HistoryLookup(view);
        _rows = changed.Cut(from, to).Rows;
        _descending = descending;
        if (descending)
        {
            _rows.Reverse();
        }
    }

    public ReadOnlySpan<byte> StoredKey => _rows[_index].Key;

    public ReadOnlySpan<byte> Value => _history.Value;

    /// <summary>
    /// Finds the changed rows, in key order; null if too much has changed since the revision, or if part of the
    /// range was cleared. The caller then scans the history instead.
    /// </summary>
    /// <param name="from">The first row key, which is a key with its table in front.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">The revision whose versions are wanted.</param>
    /// <param name="skipsStale">Whether the range is of index entries, and stale ones may be left out.</param>
    public static ChangedKeys? TryFindKeys(ReadView view, byte[] from, byte[] to, long revision, bool skipsStale)
    {
        if (view.Position.Revision - revision > MaxChanges || revision < view.Database.RecentFrom)
        {
            return null;
        }

        // A search that leaves out stale entries is not complete, so it shares nothing with the others.
        var cache = skipsStale ? null : view.Database.ChangedKeys;
        var earlier = cache?.Find(view, from, to, revision);
        var start = earlier is null ? ChangedKeys.None(from, to, revision) : earlier with { From = from, To = to };
        var found = Collect(view, start, MaxChanges - start.ChangesRead, skipsStale, out var stop);
        if (stop == Stop.AtLimit)
        {
            view.Database.RecentFrom = revision + 1;
        }

        cache?.Keep(found, earlier);
        return stop == Stop.AtEnd ? found : null;
    }

    /// <summary>Reads some more changes for a range within that of an earlier search, unless it has enough rows.</summary>
    public static ChangedKeys ReadOn(ReadView view, ChangedKeys earlier, byte[] from, byte[] to, int maxChanges)
    {
        var start = earlier.Cut(from, to);
        var found = start.IsLarge ? start : Collect(view, start, maxChanges, skipsStale: false, out _);
        view.Database.ChangedKeys.Keep(found, earlier);
        return found;
    }

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before <paramref name="bound"/>. The caller merges
    /// these rows with the current ones, and passes the next current row's key, or empty for none.
    /// </summary>
    /// <returns>False if there is none. There may still be one before a later bound.</returns>
    public bool NextBefore(ReadOnlySpan<byte> bound)
    {
        while (_index + 1 < _rows.Count)
        {
            // Stop at a key beyond the bound. Skip the bound's own key, because the caller handles that row.
            var order = bound.IsEmpty ? -1 : OrderOf(_index + 1, bound);
            if (order > 0)
            {
                return false;
            }

            var row = _rows[++_index];
            if (order < 0 && _history.FindReplaced(row.Key, row.Written, row.ReplacedAt))
            {
                return true;
            }
        }

        return false;
    }

    /// <inheritdoc/>
    public FirstChange? FirstChangeOf(ReadOnlySpan<byte> rowKey)
    {
        while (_asked < _rows.Count && OrderOf(_asked, rowKey) < 0)
        {
            _asked++;
        }

        return _asked < _rows.Count && OrderOf(_asked, rowKey) == 0 ? _rows[_asked] : null;
    }

    public void Dispose() => _history.Dispose();

    /// <summary>Negative if a changed row comes before a key, in the scan's direction.</summary>
    private int OrderOf(int index, ReadOnlySpan<byte> rowKey) =>
        _rows[index].Key.AsSpan().SequenceCompareTo(rowKey) * (_descending ? -1 : 1);

    /// <summary>Continues a search through the change log, by whole revisions.</summary>
    private static ChangedKeys Collect(
        ReadView view,
        ChangedKeys known,
        long maxChanges,
        bool skipsStale,
        out Stop stop
    )
    {
        var (from, to, revision, upTo) = (known.From, known.To, known.Revision, known.UpTo);
        List<FirstChange> found = [];

        // The change log's keys are revisions. Read it from the next revision to its end.
        Span<byte> firstRevision = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(firstRevision, upTo + 1);
        var rowKey = new byte[RowKey.UsualLength];
        var changesRead = 0L;
        stop = Stop.AtEnd;
        using var cursor = view.OpenCursor(Family.Changes, firstRevision, []);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            var next = BinaryPrimitives.ReadInt64BigEndian(cursor.Key);
            var changes = new ChangeReader(cursor.Value);
            var isSkipped = skipsStale && IsSweepStep(changes);
            var cost = isSkipped ? ChangesPerSweepStep : (long)changes.Count;
            if (changesRead + cost > maxChanges)
            {
                stop = Stop.AtLimit;
                break;
            }

            var foundBefore = found.Count;
            while (!isSkipped && changes.Next())
            {
                if (changes.Kind == ChangeOperation.Clear)
                {
                    // A clear names a range and not its rows, so the change log does not tell which rows it removed.
                    if (Overlaps(changes, from, to))
                    {
                        stop = Stop.AtClear;
                        break;
                    }

                    // Later sweeps may remove entries that were not yet stale at the revision.
                    skipsStale = false;
                    continue;
                }

                var length = RowKey.Write(ref rowKey, changes.Table, changes.Key);
                var changed = rowKey.AsSpan(0, length);
                // Previous is the revision of the version that this change replaced; 0 if it created the row. So only
                // a row's first change passes this test.
                var existedAtRevision = changes.Previous > 0 && changes.Previous <= revision;
                if (existedAtRevision && changed.SequenceCompareTo(from) >= 0 && changed.SequenceCompareTo(to) < 0)
                {
                    found.Add(new FirstChange(changed.ToArray(), changes.Previous, next));
                }
            }

            if (stop == Stop.AtClear)
            {
                found.RemoveRange(foundBefore, found.Count - foundBefore);
                break;
            }

            (upTo, changesRead) = (next, changesRead + cost);
        }

        if (found.Count > 0)
        {
            found.AddRange(known.Rows);
            found.Sort(FirstChange.ByKey);
        }

        return known with
        {
            UpTo = upTo,
            ChangesRead = known.ChangesRead + changesRead,
            Rows = found.Count > 0 ? found : known.Rows,
        };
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

    private enum Stop
    {
        AtEnd,
        AtLimit,
        AtClear,
    }
}
