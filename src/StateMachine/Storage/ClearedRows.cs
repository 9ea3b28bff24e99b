namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates in key order over the rows of a range that one revision removed at once. Such rows move to the history
/// gradually, so this merges those that are still in <see cref="Family.Rows"/> with those that have moved.
/// </summary>
internal sealed class ClearedRows : IDisposable
{
    private readonly ReadView _view;
    private readonly long _revision;
    private readonly Cursor? _rows;
    private readonly ClearedVersions _moved;
    private byte[] _movedKey = new byte[HistoryKey.UsualLength];
    private int _movedKeyLength;
    private bool _started;

    // Whether _rows, and whether _moved, is on a row that is current or has yet to be returned.
    private bool _hasRow;
    private bool _hasMoved;

    // Whether the current row comes from _rows. Otherwise it comes from _moved.
    private bool _onRow;

    /// <summary>Opens the iterator.</summary>
    /// <param name="view">The view to read in.</param>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">The revision that removed them.</param>
    public ClearedRows(ReadView view, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, long revision)
    {
        _view = view;
        _revision = revision;
        // Cleared lists the clearings whose rows have not all moved yet. For any other, only the history has rows.
        _rows = view.Cleared.Contains(revision) ? view.OpenCursor(Family.Rows, from, to) : null;
        var (lower, upper) = HistoryKey.Bounds(from, to);
        _moved = new ClearedVersions(view.OpenCursor(Family.History, lower, upper), revision);
    }

    /// <summary>The row's key, without its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _onRow ? RowKey.KeyOf(_rows!.Key) : _movedKey.AsSpan(0, _movedKeyLength);

    /// <summary>
    /// The revision of the row's last version before the removal; 0 if compaction has dropped that version.
    /// </summary>
    public long Previous => _onRow ? RowRecord.RevisionOf(_rows!.Value) : _moved.Previous;

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        if (!_started)
        {
            _started = true;
            _hasRow = _rows is not null && FindRow(_rows.First());
            _hasMoved = FindMoved();
        }
        else if (_onRow)
        {
            _hasRow = FindRow(_rows!.Next());
        }
        else
        {
            _hasMoved = FindMoved();
        }

        // Take the smaller of the two keys.
        _onRow =
            _hasRow
            && (!_hasMoved || RowKey.KeyOf(_rows!.Key).SequenceCompareTo(_movedKey.AsSpan(0, _movedKeyLength)) < 0);
        return _hasRow || _hasMoved;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _rows?.Dispose();
        _moved.Dispose();
    }

    // Advances the cursor to the next row that this revision removed, skipping rows that were written later or cleared
    // earlier.
    private bool FindRow(bool isValid)
    {
        while (isValid && _view.Cleared.RevisionOf(_rows!.Key, RowRecord.RevisionOf(_rows.Value)) != _revision)
        {
            isValid = _rows.Next();
        }

        return isValid;
    }

    private bool FindMoved()
    {
        if (!_moved.Next())
        {
            return false;
        }

        RowKey.EnsureCapacity(ref _movedKey, _moved.Group.Length);
        _movedKeyLength = HistoryKey.ReadKey(_movedKey, _moved.Group);
        return true;
    }
}
