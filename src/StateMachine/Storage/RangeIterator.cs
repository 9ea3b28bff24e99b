namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates in key order over the rows of a range as of a revision. It uses a row's current version if that is old
/// enough, and otherwise the history, which also supplies the rows that have been removed since.
/// </summary>
/// <remarks>
/// For example, at revision 10, a row last written at 8 is returned as it is. One created at 5 and changed at 12 gets
/// its earlier version. One created at 11 is skipped, and one removed at 13 comes from the history.
/// </remarks>
internal sealed class RangeIterator : IRangeIterator
{
    private readonly ReadView _view;

    // Ranges that were removed at once, and whose rows are still stored among the current ones.
    private readonly ClearedRanges _cleared;
    private readonly long _revision;
    private readonly bool _descending;

    // The iterator merges two sorted sources: the rows that exist now, and those that were removed after the revision.
    private readonly Cursor _current;
    private readonly IPastRows? _removedRows;

    // Finds the old version of a row that has changed since. Like _removedRows, it is null at the view's own revision.
    private readonly HistoryLookup? _earlierVersions;

    // Jumps over rows that were inserted after the revision, using the count index, which lists the keys that earlier
    // revisions added. It is opened on demand, and _maySkip is false if that index is not available.
    private KeySkip? _skip;
    private bool _maySkip;

    // Whether the value of the row at _current comes from _earlierVersions.
    private bool _usesEarlierVersion;
    private bool _started;

    // Whether _current is on a row, and whether that row (and not a removed one) is the one that Next has returned.
    private bool _hasCurrent;
    private bool _onCurrent;

    /// <summary>Opens the iterator.</summary>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key; the table's end if the range has none.</param>
    public RangeIterator(ReadView view, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, long revision, bool descending)
    {
        _view = view;
        _cleared = view.Cleared;
        _maySkip = CountIndex.IsIndexed(RowKey.TableOf(from));
        _revision = revision;
        _descending = descending;
        _current = view.OpenCursor(Family.Rows, from, to);
        // At the view's own revision the history is not needed.
        if (revision < view.Position.Revision)
        {
            // Finding the changed rows in the change log is cheaper than scanning the history, if there are few.
            _removedRows = ChangedRows.TryOpen(view, from, to, revision, descending);
            _removedRows ??= new HistoryIterator(view, from, to, revision, descending);
            _earlierVersions = new HistoryLookup(view);
        }
    }

    public ReadOnlySpan<byte> Key => _onCurrent ? RowKey.KeyOf(_current.Key) : _removedRows!.Key;

    public RowRecord Record
    {
        get
        {
            if (!_onCurrent)
            {
                return RowRecord.Read(_removedRows!.Value);
            }

            return RowRecord.Read(_usesEarlierVersion ? _earlierVersions!.Value : _current.Value);
        }
    }

    public bool Next()
    {
        if (!_started)
        {
            _started = true;
            _hasCurrent = SkipNewerRows(_descending ? _current.Last() : _current.First());
        }
        else if (_onCurrent)
        {
            _hasCurrent = SkipNewerRows(MoveCurrent());
        }

        while (true)
        {
            _onCurrent = !TryMoveToRemovedRow();
            if (!_onCurrent)
            {
                return true;
            }

            if (!_hasCurrent)
            {
                return false;
            }

            // A cleared row did not exist at the revision, so it is skipped.
            if (!_cleared.Any || !IsCleared())
            {
                return true;
            }

            _hasCurrent = SkipNewerRows(MoveCurrent());
        }
    }

    public void Dispose()
    {
        _current.Dispose();
        _removedRows?.Dispose();
        _earlierVersions?.Dispose();
        _skip?.Dispose();
    }

    /// <summary>
    /// Moves to a row that was removed after the revision, and that comes before the next current row; false if there
    /// is none. After the last current row the bound is empty, which lets all remaining ones through.
    /// </summary>
    private bool TryMoveToRemovedRow() =>
        _removedRows is not null && _removedRows.NextBefore(bound: _hasCurrent ? _current.Key : default);

    private bool MoveCurrent() => _descending ? _current.Previous() : _current.Next();

    /// <summary>
    /// Whether the current row had been cleared by the revision, but has not yet moved to the history.
    /// </summary>
    private bool IsCleared() => _cleared.RevisionOf(_current.Key, RowRecord.RevisionOf(_current.Value), _revision) > 0;

    /// <summary>
    /// Skips rows that were created after the revision, and looks up the earlier version of a row that was only
    /// changed. <paramref name="isValid"/> and the result say whether the cursor is on a row, before and after.
    /// </summary>
    private bool SkipNewerRows(bool isValid)
    {
        _usesEarlierVersion = false;
        var skipped = 0L;
        while (isValid && _earlierVersions is not null && RowRecord.RevisionOf(_current.Value) > _revision)
        {
            // The row was written after the revision. If it existed then, look up the version that it had.
            var current = RowRecord.Read(_current.Value).Metadata;
            _usesEarlierVersion =
                current.Created <= _revision && _earlierVersions.FindAt(_current.Key, current, _revision);
            if (_usesEarlierVersion)
            {
                break;
            }

            isValid = MoveCurrent();
            if (!isValid)
            {
                break;
            }

            // After many newer rows, jump ahead with the count index instead of stepping.
            skipped++;
            if (skipped % _view.Database.Options.StepsBeforeSkip == 0)
            {
                isValid = JumpAhead();
            }
        }

        return isValid;
    }

    /// <summary>
    /// Jumps to the next key that may have existed at the revision. Without a usable index it stays where it is.
    /// </summary>
    /// <returns>Whether the cursor is on a row.</returns>
    private bool JumpAhead()
    {
        _skip ??= _maySkip ? KeySkip.TryOpen(_view, _revision) : null;
        _maySkip = _skip is not null;
        if (_skip is null)
        {
            return true;
        }

        if (_skip.Nearest(_current.Key, _descending) is not { } key)
        {
            // All remaining rows were inserted after the revision.
            return false;
        }

        return _descending ? _current.AtOrBefore(key) : _current.AtOrAfter(key);
    }
}
