namespace RaftCluster.StateMachine.Storage;

/// <summary>Iterates over a part of a <see cref="RowCursor"/> whose keys are known, at the view's own revision.</summary>
/// <param name="keys">The row keys that may have rows, in key order.</param>
internal sealed class RowLookups(ReadView view, List<byte[]> keys, bool descending) : IDisposable
{
    private PinnedValue _found;
    private int _passed;

    public ReadOnlySpan<byte> StoredKey => keys[descending ? keys.Count - _passed : _passed - 1];

    public ReadOnlySpan<byte> StoredRecord => _found.Bytes;

    /// <summary>What the keys without rows have cost.</summary>
    public long WastedSteps { get; private set; }

    public bool Next()
    {
        while (_passed < keys.Count)
        {
            _passed++;
            Dispose();
            _found = view.Database.Get(Family.Rows, StoredKey, view.ReadOptions);
            if (_found.Found && view.Cleared.RevisionOf(StoredKey, RowRecord.RevisionOf(StoredRecord)) == 0)
            {
                return true;
            }

            WastedSteps += GapKeys.StepsPerLookup;
        }

        return false;
    }

    public void Dispose()
    {
        _found.Dispose();
        _found = default;
    }
}
