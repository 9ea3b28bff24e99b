namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over one part of a <see cref="RowCursor"/>, as of a revision. It uses a row's current version if that is
/// old enough, and otherwise the history, which also supplies the rows that have been removed since.
/// </summary>
/// <remarks>
/// For example, at revision 10, a row last written at 8 is returned as it is. One created at 5 and changed at 12 gets
/// its earlier version. One created at 11 is skipped, and one removed at 13 comes from the history.
/// </remarks>
internal sealed class RangeIterator : IDisposable
{
    private readonly ReadView _view;

    // Ranges that were removed at once, and whose rows are still stored among the current ones.
    private readonly ClearedRanges _cleared;
    private readonly long _revision;
    private readonly bool _descending;

    // The iterator merges two sorted sources: the rows that exist now, and those that were removed after the revision.
    // The first is _stored, or else _newest, which also jumps over the markers of the rows that were removed since.
    private readonly Cursor? _stored;
    private RowCursor? _newest;
    private readonly IPastRows? _removedRows;

    // Finds the old version of a row that has changed since. Like _removedRows, it is null at the view's own revision.
    private readonly EarlierVersions? _earlierVersions;

    // Jumps over rows that were inserted after the revision, using the count index, which lists the keys that earlier
    // revisions added. It is opened on demand, and _maySkip is false if that index is not available.
    private KeySkip? _skip;
    private bool _maySkip;

    // Whether the value of the current row comes from _earlierVersions.
    private bool _usesEarlierVersion;
    private bool _started;
    private long _skippedRows;

    // Whether there is a current row, and whether that row (and not a removed one) is the one that Next has returned.
    private bool _hasCurrent;
    private bool _onCurrent;

    /// <summary>Opens the iterator.</summary>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key; the table's end if the range has none.</param>
    /// <param name="removedRows">The rows removed since the revision, which it disposes; null at the newest.</param>
    public RangeIterator(
        ReadView view,
        byte[] from,
        byte[] to,
        long revision,
        bool descending,
        IPastRows? removedRows,
        bool fillsCache
    )
    {
        _view = view;
        _cleared = view.Cleared;
        // The count index may have forgotten a hidden row, whose last version and removal the history lacks. So a jump
        // over it would lose that version, or show an older one.
        _maySkip = CountIndex.IsIndexed(RowKey.TableOf(from)) && !_cleared.MayHideIn(from, to);
        _revision = revision;
        _descending = descending;

        // A cursor at the newest revision would hide cleared rows, which the history does not have yet.
        if (removedRows is null || _cleared.Any)
        {
            _stored = view.OpenCursor(Family.Rows, from, to, fillsCache);
        }
        else
        {
            _newest = new RowCursor(view, from, to, view.Position.Revision, descending) { FillsCache = fillsCache };
        }

        _removedRows = removedRows;
        _earlierVersions = removedRows is null ? null : new EarlierVersions(view, from, to, revision, removedRows);
    }

    public ReadOnlySpan<byte> StoredKey => _onCurrent ? CurrentKey : _removedRows!.StoredKey;

    public ReadOnlySpan<byte> StoredRecord
    {
        get
        {
            if (!_onCurrent)
            {
                return _removedRows!.Value;
            }

            return _usesEarlierVersion ? _earlierVersions!.Value : CurrentRecord;
        }
    }

    /// <summary>How many stored rows it has passed that did not exist at the revision.</summary>
    public long SkippedRows => _skippedRows + (_removedRows?.SkippedRows ?? 0);

    private ReadOnlySpan<byte> CurrentKey => _newest is null ? _stored!.Key : _newest.StoredKey;

    private ReadOnlySpan<byte> CurrentRecord => _newest is null ? _stored!.Value : _newest.StoredRecord;

    public bool Next()
    {
        if (!_started)
        {
            _started = true;
            _hasCurrent = SkipNewerRows(_newest?.Next() ?? (_descending ? _stored!.Last() : _stored!.First()));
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

            _skippedRows++;
            _hasCurrent = SkipNewerRows(MoveCurrent());
        }
    }

    public void Dispose()
    {
        _stored?.Dispose();
        _newest?.Dispose();
        _removedRows?.Dispose();
        _earlierVersions?.Dispose();
        _skip?.Dispose();
    }

    /// <summary>
    /// Moves to a row that was removed after the revision, and that comes before the next current row; false if there
    /// is none. After the last current row the bound is empty, which lets all remaining ones through.
    /// </summary>
    private bool TryMoveToRemovedRow() =>
        _removedRows is not null && _removedRows.NextBefore(bound: _hasCurrent ? CurrentKey : default);

    private bool MoveCurrent() => _newest?.Next() ?? (_descending ? _stored!.Previous() : _stored!.Next());

    /// <summary>
    /// Whether the current row had been cleared by the revision, but has not yet moved to the history.
    /// </summary>
    private bool IsCleared() => _cleared.RevisionOf(CurrentKey, CurrentRecord, _revision) > 0;

    /// <summary>
    /// Skips rows that were created after the revision, and looks up the earlier version of a row that was only
    /// changed. <paramref name="isValid"/> and the result say whether the cursor is on a row, before and after.
    /// </summary>
    private bool SkipNewerRows(bool isValid)
    {
        _usesEarlierVersion = false;
        var skipped = 0L;
        while (isValid && _earlierVersions is not null && RowRecord.RevisionOf(CurrentRecord) > _revision)
        {
            // The row was written after the revision. If it existed then, look up the version that it had.
            var current = RowRecord.Read(CurrentRecord).Metadata;
            _usesEarlierVersion = current.Created <= _revision && _earlierVersions.Find(CurrentKey, current);
            if (_usesEarlierVersion)
            {
                break;
            }

            _skippedRows++;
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

        if (_skip.Nearest(CurrentKey, _descending) is not { } key)
        {
            // All remaining rows were inserted after the revision.
            return false;
        }

        _newest = _newest?.ReopenAt(key);
        return _newest?.Next() ?? (_descending ? _stored!.AtOrBefore(key) : _stored!.AtOrAfter(key));
    }
}
