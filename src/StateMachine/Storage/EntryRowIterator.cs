namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the rows of a range as the log entry that is being applied sees them. It merges the stored rows with
/// those that the entry has changed (the pending rows), which hide the stored ones.
/// </summary>
internal sealed class EntryRowIterator : IRowIterator
{
    private readonly PendingRows _pending;

    // Ranges that were removed at once. Their rows are still stored, and must be skipped.
    private readonly ClearedRanges _cleared;
    private readonly bool _descending;

    // Over the stored rows; null if the range is empty.
    private readonly Cursor? _cursor;
    private readonly List<ReadOnlyMemory<byte>> _pendingKeys = [];
    private bool _started;

    // The positions in the two sources: whether the cursor is on a row, and the index into _pendingKeys.
    private bool _hasStored;
    private int _pendingIndex;

    // Whether the current row is the pending one, which is then in _pendingRow, rather than the cursor's.
    private bool _onPending;
    private PendingRow _pendingRow;

    /// <summary>Opens the iterator.</summary>
    /// <param name="database">The database, which must stay open meanwhile.</param>
    /// <param name="pending">
    /// The entry's changes. The entry may continue to change rows that the iterator has passed.
    /// </param>
    /// <param name="cleared">The cleared ranges, whose rows are skipped.</param>
    /// <param name="start">The first key; empty for the first of the table.</param>
    /// <param name="end">The exclusive end; empty for no bound.</param>
    public EntryRowIterator(
        Database database,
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
        if (!end.IsEmpty && start.SequenceCompareTo(end) >= 0)
        {
            return;
        }

        // Prefix both bounds with the table. A key of the usual length fits on the stack.
        var from =
            start.Length <= FieldLimits.MaximumKeyLength
                ? stackalloc byte[RowKey.UsualLength]
                : new byte[RowKey.UsualLength + start.Length];
        from = from[..RowKey.Write(from, table, start)];
        var to =
            end.Length <= FieldLimits.MaximumKeyLength
                ? stackalloc byte[RowKey.UsualLength]
                : new byte[RowKey.UsualLength + end.Length];
        to = to[..RowKey.Write(to, table, end)];
        if (end.IsEmpty)
        {
            // There is no bound, so end at the first key after all of the table's.
            RowKey.MakeSuccessor(to);
        }

        pending.AddKeysBetween(_pendingKeys, from, to);
        if (descending)
        {
            _pendingKeys.Reverse();
        }

        // The snapshot 0 reads the newest state.
        _cursor = new Cursor(database, Family.Rows, snapshot: 0, from, to);
    }

    public ReadOnlySpan<byte> Key => RowKey.KeyOf(StoredKey);

    public RowMetadata Metadata => _onPending ? _pendingRow.Metadata : RowRecord.Read(Record).Metadata;

    public string? ContentType => Names.OrNull(RowRecord.Read(Record).ContentType);

    public ReadOnlySpan<byte> Value => RowRecord.Read(Record).Value;

    /// <summary>The row's key with its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> StoredKey => _onPending ? _pendingKeys[_pendingIndex].Span : _cursor!.Key;

    /// <summary>The row's record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Record => _onPending ? _pendingRow.Record.Span : _cursor!.Value;

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        if (_cursor is null)
        {
            return false;
        }

        if (_started)
        {
            MoveCurrentSource();
        }
        else
        {
            _started = true;
            _hasStored = _descending ? _cursor.Last() : _cursor.First();
        }

        while (_hasStored || _pendingIndex < _pendingKeys.Count)
        {
            var order = CompareSources();
            _onPending = order >= 0;
            // The entry has changed this stored row, so skip the stored version.
            if (order == 0)
            {
                _hasStored = MoveStored();
            }

            var exists = _onPending ? TryLoadPendingRow() : !IsStoredRowCleared();
            if (exists)
            {
                return true;
            }

            MoveCurrentSource();
        }

        return false;
    }

    public void Dispose() => _cursor?.Dispose();

    /// <summary>Loads the pending row; false if the entry has removed it, singly or with a range.</summary>
    private bool TryLoadPendingRow()
    {
        var rowKey = _pendingKeys[_pendingIndex].Span;
        Invariant.Holds(_pending.TryGet(rowKey, out _pendingRow), "a listed row is pending");
        return _pendingRow.Metadata.Exists && !IsCleared(rowKey, _pendingRow.Metadata.Revision);
    }

    private bool IsStoredRowCleared() => _cleared.Any && IsCleared(_cursor!.Key, RowRecord.RevisionOf(_cursor.Value));

    /// <summary>Whether a range with this row was cleared after the revision that wrote the row.</summary>
    private bool IsCleared(ReadOnlySpan<byte> rowKey, long written) => _cleared.RevisionOf(rowKey, written) > 0;

    /// <summary>Advances the source that supplied the current row.</summary>
    private void MoveCurrentSource()
    {
        if (_onPending)
        {
            _pendingIndex++;
        }
        else
        {
            _hasStored = MoveStored();
        }
    }

    private bool MoveStored() => _descending ? _cursor!.Previous() : _cursor!.Next();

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
            : _cursor!.Key.SequenceCompareTo(_pendingKeys[_pendingIndex].Span) * (_descending ? -1 : 1);
    }
}
