namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads a part of a <see cref="RowCursor"/> by looking up its few known keys, instead of scanning over the tombstones
/// between them. It reads at the view's own revision.
/// </summary>
/// <param name="keys">The row keys that may have rows, in key order.</param>
internal sealed class RowLookups(ReadView view, List<byte[]> keys, bool descending) : IDisposable
{
    private PinnedValue _found;
    private int _passed;

    public ReadOnlySpan<byte> StoredKey => keys[descending ? keys.Count - _passed : _passed - 1];

    public ReadOnlySpan<byte> StoredRecord => _found.Bytes;

    /// <summary>What the keys without rows have cost, in steps of an iterator.</summary>
    public long WastedSteps { get; private set; }

    // Whether a range delete has removed the found row, which stays stored until that is settled.
    private bool IsCleared => view.Cleared.RevisionOf(StoredKey, StoredRecord) != 0;

    public bool Next()
    {
        while (_passed < keys.Count)
        {
            _passed++;
            Unpin();
            _found = view.Database.Get(Family.Rows, StoredKey, view.ReadOptions);
            if (_found.Found && !IsCleared)
            {
                return true;
            }

            WastedSteps += GapKeys.StepsPerLookup;
        }

        return false;
    }

    public void Dispose() => Unpin();

    private void Unpin()
    {
        _found.Dispose();
        _found = default;
    }
}
