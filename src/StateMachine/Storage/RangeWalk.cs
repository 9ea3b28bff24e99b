namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Walks the rows of a range as they stood at a revision: those whose present version is old enough, and for the
/// others what history has, in the order of their keys.
/// </summary>
internal sealed class RangeWalk : IDisposable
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

    /// <summary>Opens a walk.</summary>
    /// <param name="view">The view to walk in.</param>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The first row key that is beyond, a table's end if no other.</param>
    /// <param name="revision">The revision.</param>
    /// <param name="descending">From the last key to the first.</param>
    public RangeWalk(ReadView view, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, long revision, bool descending)
    {
        (_view, _cleared, _maySkip) = (view, view.Cleared, CountIndex.Takes(RowKey.TableOf(from)));
        _revision = revision;
        _descending = descending;
        _present = view.Walk(Family.Rows, from, to);
        // Nothing of the past shows at the view's own revision.
        _past = revision < view.Position.Revision
            ? ChangedRows.TryOpen(view, from, to, revision, descending) ?? (IPastRows)new HistoryWalk(view, from, to, revision, descending)
            : null;
        _earlier = _past is null ? null : new HistoryLookup(view);
    }

    /// <summary>The row's key, without its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _onPresent ? RowKey.KeyOf(_present.Key) : _past!.Key;

    /// <summary>The row; valid until the next move.</summary>
    public RowRecord Record => RowRecord.Read(!_onPresent ? _past!.Value : _isEarlier ? _earlier!.Value : _present.Value);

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
            // The present row has its version already, so its own past is passed over.
            _onPresent = _past is null || !_past.NextBefore(_hasPresent ? _present.Key : default);
            if (!_onPresent || !_hasPresent || !_cleared.Any || !IsRemoved())
            {
                return !_onPresent || _hasPresent;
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

    /// <summary>Whether the present row was removed together with others by then, and is not moved yet.</summary>
    private bool IsRemoved() => _cleared.RevisionOf(_present.Key, RowRecord.RevisionOf(_present.Value), _revision) > 0;

    /// <summary>Passes over rows that were made later, and looks up the earlier version of a row that was only changed.</summary>
    private bool SkipNewer(bool stands)
    {
        _isEarlier = false;
        var passed = 0L;
        while (stands && _earlier is not null && RowRecord.RevisionOf(_present.Value) > _revision)
        {
            var present = RowRecord.Read(_present.Value).Held;
            _isEarlier = present.Created <= _revision && _earlier.FindAt(_present.Key, present, _revision);
            if (_isEarlier)
            {
                break;
            }

            stands = MovePresent() && (++passed % _view.Database.Options.StepsBeforeSkip != 0 || Skip());
        }

        return stands;
    }

    /// <summary>Goes to the next key that may have been there at the revision.</summary>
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
