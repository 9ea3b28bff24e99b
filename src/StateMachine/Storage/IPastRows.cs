namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the rows that existed at a revision and have been removed since. The caller merges them with the
/// current rows, by passing each current row's key as a bound.
/// </summary>
internal interface IPastRows : IDisposable
{
    /// <summary>The row's key, with its table; valid until the next move.</summary>
    ReadOnlySpan<byte> StoredKey { get; }

    /// <summary>The version's record; valid until the next move.</summary>
    ReadOnlySpan<byte> Value { get; }

    /// <summary>How many rows it has passed without returning them.</summary>
    long SkippedRows => 0;

    /// <summary>
    /// Moves to the next row that existed at the revision and comes before the bound. The bound's own old versions are
    /// skipped.
    /// </summary>
    /// <param name="bound">A current row's key, with its table; empty for none. Bounds must not move backwards.</param>
    /// <returns>False when there is none; there may be one before a later bound.</returns>
    bool NextBefore(ReadOnlySpan<byte> bound);

    /// <summary>The first change of a current row after the revision; null if that is not known.</summary>
    /// <param name="rowKey">The row's key, with its table. Keys must not move backwards.</param>
    FirstChange? FirstChangeOf(ReadOnlySpan<byte> rowKey) => null;
}
