namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the rows of a range as the log entry that is being applied sees them. It merges the stored rows with
/// those that the entry has changed (the pending rows), which hide the stored ones.
/// </summary>
internal sealed class EntryRowIterator : IRowIterator
{
    private readonly PendingRows _pending;

    // Ranges that were removed at once. They may hide rows that the entry has written before.
    private readonly ClearedRanges _cleared;
    private readonly bool _descending;

    // The rows from before the entry.
    private readonly ReadView _stored;
    private readonly RowCursor _cursor;
    private readonly List<ReadOnlyMemory<byte>> _pendingKeys = [];
    private bool _started;
    private bool _disposed;

    // The positions in the two sources: whether the cursor is on a row, and the index into _pendingKeys.
    private bool _hasStored;
    private int _pendingIndex;

    // Whether the current row is the pending one, which is then in _pendingRow, rather than the cursor's.
    private bool _onPending;
    private PendingRow _pendingRow;

    /// <summary>Opens the iterator.</summary>
    /// <param name="stored">The rows from before the entry. The iterator releases this view.</param>
    /// <param name="pending">
    /// The entry's changes. The entry may continue to change rows that the iterator has passed.
    /// </param>
    /// <param name="cleared">The cleared ranges, including the entry's own.</param>
    /// <param name="start">The first key; empty for the first of the table.</param>
    /// <param name="end">The exclusive end; empty for no bound.</param>
    public EntryRowIterator(
        ReadView stored,
        PendingRows pending,
        ClearedRanges cleared,
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        bool descending
    )
    {
        _pending = pending;
        _cleared = cleared;
        _descending = descending;
        _stored = stored;
        var (from, to) = RowKey.Range(table, new KeyRange(start.ToArray(), end.ToArray()));
        if (RowGap.IsBefore(from, to))
        {
            pending.AddKeysBetween(_pendingKeys, from, to);
        }

        if (descending)
        {
            _pendingKeys.Reverse();
        }

        var revision = stored.Position.Revision;
        _cursor = new RowCursor(stored, from, to, revision, descending) { Hidden = cleared.After(revision) };
    }

    public ReadOnlySpan<byte> Key => RowKey.KeyOf(StoredKey);

    public RowMetadata Metadata => _onPending ? _pendingRow.Metadata : RowRecord.Read(Record).Metadata;

    public string? ContentType => Names.OrNull(RowRecord.Read(Record).ContentType);

    public ReadOnlySpan<byte> Value => RowRecord.Read(Record).Value;

    /// <summary>The row's key with its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> StoredKey => _onPending ? _pendingKeys[_pendingIndex].Span : _cursor.StoredKey;

    /// <summary>The row's record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Record => _onPending ? _pendingRow.Record.Span : _cursor.StoredRecord;

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        if (_started)
        {
            MoveCurrentSource();
        }
        else
        {
            _started = true;
            _hasStored = _cursor.Next();
        }

        while (_hasStored || _pendingIndex < _pendingKeys.Count)
        {
            var order = CompareSources();
            _onPending = order >= 0;
            // The entry has changed this stored row, so skip the stored version.
            if (order == 0)
            {
                _hasStored = _cursor.Next();
            }

            if (!_onPending || TryLoadPendingRow())
            {
                return true;
            }

            MoveCurrentSource();
        }

        return false;
    }

    public void Dispose()
    {
        if (!_disposed)
        {
            _disposed = true;
            _cursor.Dispose();
            _stored.Leave();
        }
    }

    /// <summary>Loads the pending row; false if the entry has removed it, singly or with a range.</summary>
    private bool TryLoadPendingRow()
    {
        var rowKey = _pendingKeys[_pendingIndex].Span;
        Invariant.Holds(
            _pending.TryGet(rowKey, out _pendingRow),
            "a row that is listed as pending must be among the pending writes"
        );
        return _pendingRow.Metadata.Exists && _cleared.RevisionOf(rowKey, _pendingRow.Record.Span) == 0;
    }

    /// <summary>Advances the source that supplied the current row.</summary>
    private void MoveCurrentSource()
    {
        if (_onPending)
        {
            _pendingIndex++;
        }
        else
        {
            _hasStored = _cursor.Next();
        }
    }

    /// <summary>
    /// Negative if the stored row comes first, 0 if the entry has changed it, and positive if a changed row comes
    /// first.
    /// </summary>
    private int CompareSources()
    {
        if (!_hasStored)
        {
            return 1;
        }

        return _pendingIndex == _pendingKeys.Count
            ? -1
            : _cursor.StoredKey.SequenceCompareTo(_pendingKeys[_pendingIndex].Span) * (_descending ? -1 : 1);
    }
}
