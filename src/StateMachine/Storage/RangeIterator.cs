namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates in key order over the rows of a range as of a revision. It uses a row's current version if that is old
/// enough, and otherwise the history, which also supplies the rows that have been removed since.
/// </summary>
internal sealed class RangeIterator : IDisposable
{
    private readonly ReadView _view;
    private readonly ClearedRanges _cleared;
    private readonly long _revision;
    private readonly bool _descending;
    private readonly Cursor _present;
    private readonly IPastRows? _past;
    private readonly HistoryLookup? _earlier;
    private KeySkip? _skip;
    private bool _maySkip;
    private bool _isEarlier;
    private bool _started;
    private bool _hasPresent;
    private bool _onPresent;

    /// <summary>Opens the iterator.</summary>
    /// <param name="view">The view to read.</param>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key; the table's end if the range has none.</param>
    /// <param name="revision">The revision.</param>
    /// <param name="descending">From the last key to the first.</param>
    public RangeIterator(ReadView view, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, long revision, bool descending)
    {
        _view = view;
        _cleared = view.Cleared;
        _maySkip = CountIndex.IsIndexed(RowKey.TableOf(from));
        _revision = revision;
        _descending = descending;
        _present = view.OpenCursor(Family.Rows, from, to);
        // At the view's own revision the history is not needed.
        if (revision < view.Position.Revision)
        {
            // Finding the changed rows in the change log is cheaper than scanning the history, if there are few.
            _past = ChangedRows.TryOpen(view, from, to, revision, descending);
            _past ??= new HistoryIterator(view, from, to, revision, descending);
        }

        _earlier = _past is null ? null : new HistoryLookup(view);
    }

    /// <summary>The row's key, without its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _onPresent ? RowKey.KeyOf(_present.Key) : _past!.Key;

    /// <summary>The row; valid until the next move.</summary>
    public RowRecord Record
    {
        get
        {
            if (!_onPresent)
            {
                return RowRecord.Read(_past!.Value);
            }

            return RowRecord.Read(_isEarlier ? _earlier!.Value : _present.Value);
        }
    }

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        if (!_started)
        {
            _started = true;
            _hasPresent = SkipNewer(_descending ? _present.Last() : _present.First());
        }
        else if (_onPresent)
        {
            _hasPresent = SkipNewer(MovePresent());
        }

        while (true)
        {
            // A removed row that sorts before the next current row comes first. NextBefore skips the current row's own
            // history, because its version is already known.
            _onPresent = _past is null || !_past.NextBefore(_hasPresent ? _present.Key : default);
            if (!_onPresent)
            {
                return true;
            }

            if (!_hasPresent)
            {
                return false;
            }

            if (!_cleared.Any || !IsCleared())
            {
                return true;
            }

            _hasPresent = SkipNewer(MovePresent());
        }
    }

    public void Dispose()
    {
        _present.Dispose();
        _past?.Dispose();
        _earlier?.Dispose();
        _skip?.Dispose();
    }

    private bool MovePresent() => _descending ? _present.Previous() : _present.Next();

    /// <summary>
    /// Whether the current row had been cleared by the revision, but has not yet moved to the history.
    /// </summary>
    private bool IsCleared() => _cleared.RevisionOf(_present.Key, RowRecord.RevisionOf(_present.Value), _revision) > 0;

    /// <summary>
    /// Skips rows that were created after the revision, and looks up the earlier version of a row that was only
    /// changed.
    /// </summary>
    private bool SkipNewer(bool isValid)
    {
        _isEarlier = false;
        var skipped = 0L;
        while (isValid && _earlier is not null && RowRecord.RevisionOf(_present.Value) > _revision)
        {
            var present = RowRecord.Read(_present.Value).Metadata;
            _isEarlier = present.Created <= _revision && _earlier.FindAt(_present.Key, present, _revision);
            if (_isEarlier)
            {
                break;
            }

            isValid = MovePresent();
            if (!isValid)
            {
                break;
            }

            // After many newer rows, jump ahead with the count index instead of stepping.
            skipped++;
            if (skipped % _view.Database.Options.StepsBeforeSkip == 0)
            {
                isValid = Skip();
            }
        }

        return isValid;
    }

    /// <summary>Jumps to the next key that may have existed at the revision.</summary>
    private bool Skip()
    {
        _skip ??= _maySkip ? KeySkip.TryOpen(_view, _revision) : null;
        _maySkip = _skip is not null;
        if (_skip is null)
        {
            return true;
        }

        return _skip.Nearest(_present.Key, _descending) is { } key
            && (_descending ? _present.AtOrBefore(key) : _present.AtOrAfter(key));
    }
}
