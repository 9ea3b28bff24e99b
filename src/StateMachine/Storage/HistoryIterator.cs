namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Supplies a scan at an old revision with the rows that have been removed since. It goes through the history row by
/// row, and returns the version that each had at the revision. It advances only up to the bound that the caller gives,
/// because there may be any number of rows to skip.
/// </summary>
/// <remarks>
/// A key of the history is a group, which is the row's key in an escaped form, followed by a revision. Within a group,
/// newer versions come first. For example, a row has a tombstone at 12, and versions at 9 and 5. At revision 10 the
/// result is the version of 9. At revision 4 or 13 the row is skipped.
/// </remarks>
internal sealed class HistoryIterator : IPastRows
{
    // Stepping over this many versions is cheaper than a seek.
    private const int StepsBeforeSeek = 4;

    private readonly Cursor _cursor;
    private readonly HistoryLookup _lookup;
    private readonly long _revision;
    private readonly bool _descending;

    // The current row's group, and its row key (the key with its table in front): a buffer and a length for each.
    private byte[] _group = new byte[HistoryKey.UsualLength];
    private int _groupLength;
    private byte[] _rowKey = new byte[RowKey.UsualLength];
    private int _rowKeyLength;

    private bool _started;
    private bool _isCursorValid;

    // Whether the cursor is still in the group of the row that was returned last.
    private bool _isOnReturnedRow;

    // Whether the current row's version comes from _lookup. Otherwise the cursor is on it.
    private bool _isLookedUp;

    /// <summary>Opens the iterator.</summary>
    /// <param name="from">The first row key.</param>
    /// <param name="to">The exclusive end, as a row key.</param>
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
    public ReadOnlySpan<byte> Key => RowKey.KeyOf(_rowKey.AsSpan(0, _rowKeyLength));

    /// <summary>The version's record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Value => _isLookedUp ? _lookup.Value : _cursor.Value;

    private ReadOnlySpan<byte> Group => _group.AsSpan(0, _groupLength);

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before <paramref name="bound"/>. The caller merges
    /// these rows with the current ones, and passes the next current row's key, or empty for none.
    /// </summary>
    /// <returns>False if there is none. There may still be one before a later bound.</returns>
    public bool NextBefore(ReadOnlySpan<byte> bound)
    {
        // Encode the bound as a group, so that it can be compared with the cursor's keys.
        var maxLength = HistoryKey.MaxLengthFor(bound);
        var boundGroup =
            maxLength <= HistoryKey.UsualLength ? stackalloc byte[HistoryKey.UsualLength] : new byte[maxLength];
        boundGroup = bound.IsEmpty ? default : boundGroup[..HistoryKey.WriteGroup(boundGroup, bound)];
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
            var order = boundGroup.IsEmpty
                ? -1
                : HistoryKey.GroupOf(_cursor.Key).SequenceCompareTo(boundGroup) * (_descending ? -1 : 1);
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
        RowKey.EnsureCapacity(ref _group, group.Length + HistoryKey.RevisionLength);
        group.CopyTo(_group);
        _groupLength = group.Length;
    }

    /// <summary>
    /// Finds the version that this group's row had at the revision. Returns false if the row did not exist then.
    /// </summary>
    private bool FindVersion()
    {
        // The cursor is on the version at which it has entered the group. That often decides without a lookup:
        // - Ascending, it is the newest. If that is not after the revision, it is the result, or shows as a tombstone
        //   that the row was gone by then.
        // - Descending, it is the oldest. If the row was created after the revision, it did not exist yet.
        var entered = RowRecord.Read(_cursor.Value);
        _isLookedUp = _descending || entered.Metadata.Revision > _revision;
        var wasCreatedLater = _descending && entered.Metadata.Created > _revision;
        var wasRemovedEarlier = !_isLookedUp && entered.IsTombstone;
        if (wasCreatedLater || wasRemovedEarlier)
        {
            return false;
        }

        // The lookup is told that the row has no current version, because the caller handles the rows that have one.
        DecodeRowKey();
        return !_isLookedUp || _lookup.FindAt(_rowKey.AsSpan(0, _rowKeyLength), current: RowMetadata.None, _revision);
    }

    /// <summary>Decodes the group into a row key. Both begin with the table's length (one byte) and name.</summary>
    private void DecodeRowKey()
    {
        var prefixLength = 1 + Group[0];
        RowKey.EnsureCapacity(ref _rowKey, _groupLength);
        Group[..prefixLength].CopyTo(_rowKey);
        _rowKeyLength = prefixLength + HistoryKey.ReadKey(_rowKey.AsSpan(prefixLength), Group);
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
        _group[_groupLength - 1] = 1;
        var isValid = _cursor.AtOrAfter(Group);
        _group[_groupLength - 1] = 0;
        return isValid;
    }

    private bool IsInGroup() => HistoryKey.GroupOf(_cursor.Key).SequenceEqual(Group);
}
