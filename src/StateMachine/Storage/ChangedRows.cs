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

    private readonly HistoryLookup _history;
    private readonly List<ReadOnlyMemory<byte>> _rowKeys;
    private readonly long _revision;
    private readonly bool _descending;
    private int _at = -1;

    private ChangedRows(HistoryLookup history, List<ReadOnlyMemory<byte>> rowKeys, long revision, bool descending)
    {
        _history = history;
        _rowKeys = rowKeys;
        _revision = revision;
        _descending = descending;
    }

    /// <inheritdoc/>
    public ReadOnlySpan<byte> Key => RowKey.KeyOf(_rowKeys[_at].Span);

    /// <inheritdoc/>
    public ReadOnlySpan<byte> Value => _history.Value;

    /// <summary>Returns null if too much has changed since the revision, or if part of the range was cleared.</summary>
    /// <inheritdoc cref="HistoryIterator(ReadView, ReadOnlySpan{byte}, ReadOnlySpan{byte}, long, bool)"/>
    public static ChangedRows? TryOpen(
        ReadView view,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        long revision,
        bool descending
    )
    {
        if (view.Position.Revision - revision > MaxChanges)
        {
            return null;
        }

        var found = new HashSet<ReadOnlyMemory<byte>>(KeysByBytes.Instance);
        if (!TryCollect(view, from, to, revision, found))
        {
            return null;
        }

        var rowKeys = new List<ReadOnlyMemory<byte>>(found);
        rowKeys.Sort(static (one, other) => one.Span.SequenceCompareTo(other.Span));
        if (descending)
        {
            rowKeys.Reverse();
        }

        return new ChangedRows(new HistoryLookup(view, HistoryKey.Bounds(from, to).To), rowKeys, revision, descending);
    }

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before <paramref name="bound"/>. The caller merges
    /// these rows with the current ones, and passes the next current row's key, or empty for none.
    /// </summary>
    /// <returns>False if there is none. There may still be one before a later bound.</returns>
    public bool NextBefore(ReadOnlySpan<byte> bound)
    {
        while (_at + 1 < _rowKeys.Count)
        {
            var rowKey = _rowKeys[_at + 1].Span;
            // The order is negative for a key before the bound, in the scan's direction. Stop at a key beyond the
            // bound. Skip the bound's own key, because the caller handles that row.
            var order = bound.IsEmpty ? -1 : rowKey.SequenceCompareTo(bound) * (_descending ? -1 : 1);
            if (order > 0)
            {
                return false;
            }

            _at++;
            if (order < 0 && _history.FindAt(rowKey, current: RowMetadata.None, _revision))
            {
                return true;
            }
        }

        return false;
    }

    /// <inheritdoc/>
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
        HashSet<ReadOnlyMemory<byte>> found
    )
    {
        Span<byte> first = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(first, revision + 1);
        var rowKey = new byte[RowKey.UsualLength];
        var known = found.GetAlternateLookup<ReadOnlySpan<byte>>();
        var remaining = MaxChanges;
        using var cursor = view.OpenCursor(Family.Changes, first, []);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            var changes = new ChangeReader(cursor.Value);
            remaining -= (int)Math.Min(changes.Count, MaxChanges + 1);
            if (remaining < 0)
            {
                return false;
            }

            while (changes.Next())
            {
                if (changes.Kind == ChangeOperation.Clear)
                {
                    // A clear names a range and not its rows, so the change log does not tell which rows it removed.
                    var (lower, upper) = RowKey.Range(
                        changes.Table,
                        new KeyRange(changes.Key.ToArray(), changes.End.ToArray())
                    );
                    var overlaps = to.SequenceCompareTo(lower) > 0 && from.SequenceCompareTo(upper) < 0;
                    if (overlaps)
                    {
                        return false;
                    }

                    continue;
                }

                var length = RowKey.Write(ref rowKey, changes.Table, changes.Key);
                var changed = rowKey.AsSpan(0, length);
                // Previous is the revision of the version that this change replaced; 0 if it created the row.
                var existedAtRevision = changes.Previous > 0 && changes.Previous <= revision;
                if (existedAtRevision && changed.SequenceCompareTo(from) >= 0 && changed.SequenceCompareTo(to) < 0)
                {
                    known.Add(changed);
                }
            }
        }

        return true;
    }
}
