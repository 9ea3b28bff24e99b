namespace RaftCluster.StateMachine.Storage;

/// <summary>Goes through rows that existed at a revision and were removed since. Its caller names each other row as a bound.</summary>
internal interface IPastRows : IDisposable
{
    /// <summary>The row's key, without its table; valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>The version's record; valid until the next move.</summary>
    ReadOnlySpan<byte> Value { get; }

    /// <summary>Moves to the next row that existed at the revision and comes before another one, whose own past is passed over.</summary>
    /// <param name="bound">The other row's key, with its table; empty for none. It never goes back.</param>
    /// <returns>False when there is none; there may be one before a later bound.</returns>
    bool NextBefore(ReadOnlySpan<byte> bound);
}
