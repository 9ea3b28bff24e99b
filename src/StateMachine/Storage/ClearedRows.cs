namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates in key order over the rows of a range that one revision removed at once. Such rows move to the history
/// gradually, so this merges those that are still in <see cref="Family.Rows"/> with those that have moved.
/// </summary>
internal sealed class ClearedRows : IDisposable
{
    private readonly ReadView _view;
    private readonly long _revision;

    // The two sources: the rows that are still in place (null if all have moved), and those in the history. A history
    // key is escaped, so _movedKey has the decoded key of the latter.
    private readonly Cursor? _inPlace;
    private readonly ClearedVersions _moved;
    private byte[] _movedKey = new byte[HistoryKey.UsualLength];
    private int _movedKeyLength;
    private bool _started;

    // Whether _inPlace, and whether _moved, is on a row that is current or has yet to be returned.
    private bool _hasInPlace;
    private bool _hasMoved;

    // Whether the current row comes from _inPlace. Otherwise it comes from _moved.
    private bool _isInPlace;

    /// <summary>Opens the iterator.</summary>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">The revision that removed them.</param>
    public ClearedRows(ReadView view, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, long revision)
    {
        _view = view;
        _revision = revision;
        // Cleared lists the clearings whose rows have not all moved yet. For any other, only the history has rows.
        _inPlace = view.Cleared.Contains(revision) ? view.OpenCursor(Family.Rows, from, to) : null;
        var (lower, upper) = HistoryKey.Bounds(from, to);
        _moved = new ClearedVersions(view.OpenCursor(Family.History, lower, upper), revision);
    }

    /// <summary>The row's key, without its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _isInPlace ? RowKey.KeyOf(_inPlace!.Key) : _movedKey.AsSpan(0, _movedKeyLength);

    /// <summary>
    /// The revision of the row's last version before the removal; 0 if compaction has dropped that version.
    /// </summary>
    public long Previous => _isInPlace ? RowRecord.RevisionOf(_inPlace!.Value) : _moved.Previous;

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        if (!_started)
        {
            _started = true;
            _hasInPlace = _inPlace is not null && SkipOtherRows(_inPlace.First());
            _hasMoved = NextMoved();
        }
        else if (_isInPlace)
        {
            _hasInPlace = SkipOtherRows(_inPlace!.Next());
        }
        else
        {
            _hasMoved = NextMoved();
        }

        // Take the smaller of the two keys.
        _isInPlace =
            _hasInPlace
            && (!_hasMoved || RowKey.KeyOf(_inPlace!.Key).SequenceCompareTo(_movedKey.AsSpan(0, _movedKeyLength)) < 0);
        return _hasInPlace || _hasMoved;
    }

    public void Dispose()
    {
        _inPlace?.Dispose();
        _moved.Dispose();
    }

    // Skips the stored rows that this revision did not remove: those written later, or cleared earlier. The argument
    // and the result say whether the cursor is on a row.
    private bool SkipOtherRows(bool isValid)
    {
        while (isValid && _view.Cleared.RevisionOf(_inPlace!.Key, _inPlace.Value) != _revision)
        {
            isValid = _inPlace.Next();
        }

        return isValid;
    }

    private bool NextMoved()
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
