namespace RaftCluster.StateMachine;

/// <summary>
/// A delete of all rows in a range of keys. It is stored as one record and gives one event, however many rows it has.
/// </summary>
/// <param name="Size">The rows and bytes that it deletes.</param>
/// <param name="TouchedBefore">
/// Its place among the transaction's changes: it is written after this many rows of <see cref="Overlay.Touched"/>.
/// </param>
internal readonly record struct RangeDelete(byte[] Table, KeyRange Range, TableSize Size, int TouchedBefore = 0)
{
    /// <inheritdoc cref="Storage.ClearedRange.StaysListed"/>
    public bool StaysListed { get; init; }
}
