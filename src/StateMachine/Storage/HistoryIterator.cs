using System.Buffers;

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
    private bool _isInGroup;

    // Whether the cursor may still be in the group of the row that was returned last.
    private bool _isOnReturnedRow;

    // Whether the current row's version comes from _lookup.
    private bool _isLookedUp;

    // A descending scan knows that a version is the right one only when it has passed it, so it keeps a copy.
    private readonly ArrayBufferWriter<byte> _passed = new();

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

    public ReadOnlySpan<byte> StoredKey => _rowKey.AsSpan(0, _rowKeyLength);

    public ReadOnlySpan<byte> Value => _isLookedUp ? _lookup.Value : SteppedValue;

    public long SkippedRows { get; private set; }

    private ReadOnlySpan<byte> SteppedValue => _descending ? _passed.WrittenSpan : _cursor.Value;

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

            SkippedRows++;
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
        _isInGroup = true;
    }

    /// <summary>
    /// Finds the version that this group's row had at the revision. Returns false if the row did not exist then.
    /// </summary>
    private bool FindVersion()
    {
        var exists = _descending ? StepFromOldest() : StepFromNewest();
        if (exists == false)
        {
            return false;
        }

        // The lookup is told that the row has no current version, because the caller handles the rows that have one.
        DecodeRowKey();
        _isLookedUp = exists is null;
        return exists ?? _lookup.FindAt(StoredKey, current: RowMetadata.None, _revision);
    }

    /// <summary>Steps to the version, and returns whether the row existed; null if that takes a lookup.</summary>
    private bool? StepFromNewest()
    {
        var mayBeInFormer = false;
        for (var step = 0; step < StepsBeforeSeek; step++)
        {
            var record = RowRecord.Read(_cursor.Value);
            if (record.Metadata.Revision <= _revision)
            {
                return mayBeInFormer ? null : !record.IsTombstone;
            }

            mayBeInFormer = HistoryLookup.HasPredecessor(record.Metadata, _revision);
            if (!StepInGroup())
            {
                return mayBeInFormer ? null : false;
            }
        }

        return null;
    }

    /// <inheritdoc cref="StepFromNewest"/>
    private bool? StepFromOldest()
    {
        var exists = false;
        for (var step = 0; step < StepsBeforeSeek; step++)
        {
            var record = RowRecord.Read(_cursor.Value);
            if (record.Metadata.Revision > _revision)
            {
                return HistoryLookup.HasPredecessor(record.Metadata, _revision) ? null : exists;
            }

            exists = !record.IsTombstone;
            _passed.ResetWrittenCount();
            _passed.Write(_cursor.Value);
            if (!StepInGroup())
            {
                return exists;
            }
        }

        return null;
    }

    /// <summary>Moves the cursor by one version, and returns whether it is still in the group.</summary>
    private bool StepInGroup()
    {
        _isCursorValid = _descending ? _cursor.Previous() : _cursor.Next();
        return _isInGroup = _isCursorValid && HistoryKey.GroupOf(_cursor.Key).SequenceEqual(Group);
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
        for (var step = 0; step < StepsBeforeSeek; step++)
        {
            if (!_isInGroup || !StepInGroup())
            {
                return _isCursorValid;
            }
        }

        if (_descending)
        {
            // The bare group is not a stored key, and sorts before all its versions. So this lands on the previous row.
            return _cursor.AtOrBefore(Group);
        }

        // A group ends in 0x00 0x00, and 0x00 0x01 never occurs in a key, so this seeks to just after the group.
        _group[_groupLength - 1] = 1;
        var isValid = _cursor.AtOrAfter(Group);
        _group[_groupLength - 1] = 0;
        return isValid;
    }
}
