namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Finds the tombstones that one revision left in a range of history. It jumps over the other versions of each row, so
/// a range that was filled and removed many times costs no more than one that was removed once.
/// </summary>
/// <param name="history">A new cursor on the range; it is disposed with this.</param>
/// <param name="revision">The revision that removed the rows.</param>
internal sealed class ClearedVersions(Cursor history, long revision) : IDisposable
{
    private byte[] _seekKey = new byte[HistoryKey.UsualLength];
    private int _groupLength;
    private bool _started;
    private bool _isValid;

    /// <summary>The key prefix that all versions of the current row share; valid until the next move.</summary>
    public ReadOnlySpan<byte> Group => _seekKey.AsSpan(0, _groupLength);

    /// <summary>
    /// The revision of the row's last version before its tombstone; 0 when compaction has dropped that version.
    /// </summary>
    public long Previous { get; private set; }

    private bool IsInGroup => _isValid && HistoryKey.GroupOf(history.Key).SequenceEqual(Group);

    /// <summary>The key of a version of the row; valid until the next call.</summary>
    public ReadOnlySpan<byte> KeyOf(long version) =>
        _seekKey.AsSpan(0, HistoryKey.WriteRevision(_seekKey, _groupLength, version));

    /// <summary>Moves to the next row that the revision removed; false after the last.</summary>
    public bool Next()
    {
        for (MoveToNextRow(); _isValid; MoveToNextRow())
        {
            // A row's versions (its group) are sorted newest first. Skip those that are newer than the revision.
            RowKey.EnsureCapacity(ref _seekKey, history.Key.Length);
            history.Key.CopyTo(_seekKey);
            _groupLength = history.Key.Length - HistoryKey.RevisionLength;
            if (HistoryKey.RevisionOf(history.Key) > revision)
            {
                _isValid = history.AtOrAfter(KeyOf(revision));
            }

            var isRemovedByRevision =
                IsInGroup
                && HistoryKey.RevisionOf(history.Key) == revision
                && RowRecord.Read(history.Value).IsTombstone;
            if (isRemovedByRevision)
            {
                _isValid = history.Next();
                Previous = IsInGroup ? HistoryKey.RevisionOf(history.Key) : 0;
                return true;
            }
        }

        return false;
    }

    public void Dispose() => history.Dispose();

    /// <summary>
    /// Moves to the newest version of the next row, unless the cursor has already left the current row.
    /// </summary>
    private void MoveToNextRow()
    {
        if (!_started)
        {
            _started = true;
            _isValid = history.First();
        }
        else if (IsInGroup)
        {
            // Revision 0 sorts after all versions of the row, so this finds the next row. Stepping instead would have
            // to skip every version that compaction has deleted.
            _isValid = history.AtOrAfter(KeyOf(0));
        }
    }
}
