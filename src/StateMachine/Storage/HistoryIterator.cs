namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the history row by row, stopping at the version that was current at a revision, and skipping rows that
/// did not exist then. It advances only up to the bound that the caller gives, because there may be any number of rows
/// to skip. A group is the key prefix that all versions of one row share; within it, newer versions come first.
/// </summary>
internal sealed class HistoryIterator : IPastRows
{
    // Stepping over this many versions is cheaper than a seek.
    private const int StepsBeforeSeek = 4;

    private readonly Cursor _cursor;
    private readonly HistoryLookup _lookup;
    private readonly long _revision;
    private readonly bool _descending;
    private byte[] _seekKey = new byte[HistoryKey.UsualLength];
    private byte[] _key = new byte[RowKey.UsualLength];
    private int _groupLength;
    private int _keyLength;
    private bool _started;

    private bool _isCursorValid;

    // Whether the cursor is still in the group of the row that was returned last.
    private bool _isOnReturnedRow;

    // Whether the current row's version comes from _lookup. Otherwise the cursor is on it.
    private bool _isLookedUp;

    /// <summary>Opens the iterator.</summary>
    /// <param name="view">The view to read.</param>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
    /// <param name="revision">The revision.</param>
    /// <param name="descending">From the last key to the first.</param>
    public HistoryIterator(
        ReadView view,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        long revision,
        bool descending
    )
    {
        _revision = revision;
        _descending = descending;
        var (lower, upper) = HistoryKey.Bounds(from, to);
        _cursor = view.OpenCursor(Family.History, lower, upper);
        _lookup = new HistoryLookup(view, upper);
    }

    /// <summary>The row's key, without its table; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => RowKey.KeyOf(_key.AsSpan(0, _keyLength));

    /// <summary>The version's record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Value => _isLookedUp ? _lookup.Value : _cursor.Value;

    private ReadOnlySpan<byte> Group => _seekKey.AsSpan(0, _groupLength);

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before <paramref name="bound"/>. The caller merges
    /// these rows with the current ones, and passes the next current row's key, or empty for none.
    /// </summary>
    /// <returns>False if there is none. There may still be one before a later bound.</returns>
    public bool NextBefore(ReadOnlySpan<byte> bound)
    {
        // Encode the bound as a group, so that it can be compared with the cursor's keys.
        var maxLength = HistoryKey.MaxLengthFor(bound);
        var limit = maxLength <= HistoryKey.UsualLength ? stackalloc byte[HistoryKey.UsualLength] : new byte[maxLength];
        limit = bound.IsEmpty ? default : limit[..HistoryKey.WriteGroup(limit, bound)];
        if (!_started)
        {
            _isCursorValid = Start();
        }
        else if (_isOnReturnedRow)
        {
            _isCursorValid = LeaveGroup();
        }

        _isOnReturnedRow = false;
        while (_isCursorValid)
        {
            // The order is negative for a row before the bound, in the scan's direction. Stop at a row beyond the
            // bound. Skip the bound's own row, because the caller handles it.
            var order = limit.IsEmpty
                ? -1
                : HistoryKey.GroupOf(_cursor.Key).SequenceCompareTo(limit) * (_descending ? -1 : 1);
            if (order > 0)
            {
                return false;
            }

            EnterGroup();
            if (order < 0 && FindVersion())
            {
                _isOnReturnedRow = true;
                return true;
            }

            _isCursorValid = LeaveGroup();
        }

        return false;
    }

    public void Dispose()
    {
        _cursor.Dispose();
        _lookup.Dispose();
    }

    private bool Start()
    {
        _started = true;
        return _descending ? _cursor.Last() : _cursor.First();
    }

    /// <summary>Copies the cursor's group, which must stay known when the cursor moves.</summary>
    private void EnterGroup()
    {
        var group = HistoryKey.GroupOf(_cursor.Key);
        RowKey.EnsureCapacity(ref _seekKey, group.Length + HistoryKey.RevisionLength);
        group.CopyTo(_seekKey);
        _groupLength = group.Length;
    }

    /// <summary>
    /// Finds the version that this group's row had at the revision. Returns false if the row did not exist then.
    /// </summary>
    private bool FindVersion()
    {
        // Ascending, a group is entered at its newest version; descending, at its oldest.
        var entered = RowRecord.Read(_cursor.Value);
        if (_descending)
        {
            // The oldest version only shows whether the row had been created by then.
            _isLookedUp = true;
            if (entered.Metadata.Created > _revision)
            {
                return false;
            }
        }
        else
        {
            // If even the newest version is old enough, it is the result, and needs no lookup.
            _isLookedUp = entered.Metadata.Revision > _revision;
            if (!_isLookedUp && entered.IsTombstone)
            {
                return false;
            }
        }

        // Decode the group into a row key. Both begin with the table's length (one byte) and name.
        var prefix = 1 + Group[0];
        RowKey.EnsureCapacity(ref _key, _groupLength);
        Group[..prefix].CopyTo(_key);
        _keyLength = prefix + HistoryKey.ReadKey(_key.AsSpan(prefix), Group);
        return !_isLookedUp || _lookup.FindAt(_key.AsSpan(0, _keyLength), current: RowMetadata.None, _revision);
    }

    /// <summary>Moves the cursor to the next row in the scan's direction; false if there is none.</summary>
    private bool LeaveGroup()
    {
        if (_descending)
        {
            // The bare group is not a stored key, and sorts before all its versions. So this lands on the previous row.
            return _cursor.AtOrBefore(Group);
        }

        for (var step = 0; step < StepsBeforeSeek; step++)
        {
            if (!_cursor.Next())
            {
                return false;
            }

            if (!IsInGroup())
            {
                return true;
            }
        }

        // A group ends in 0x00 0x00, and 0x00 0x01 never occurs in a key, so this seeks to just after the group.
        _seekKey[_groupLength - 1] = 1;
        var isValid = _cursor.AtOrAfter(Group);
        _seekKey[_groupLength - 1] = 0;
        return isValid;
    }

    private bool IsInGroup() => HistoryKey.GroupOf(_cursor.Key).SequenceEqual(Group);
}
