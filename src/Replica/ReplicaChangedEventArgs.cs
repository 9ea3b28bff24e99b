namespace RaftCluster.Replica;

/// <summary>Names a row.</summary>
/// <param name="Table">Its table.</param>
/// <param name="Key">The row's key.</param>
public readonly record struct ReplicaKey(string Table, string Key);

/// <summary>The data of <see cref="LocalReplica.Changed"/>: the rows that may have changed.</summary>
/// <param name="keys">The rows, each once.</param>
public sealed class ReplicaChangedEventArgs(IReadOnlyList<ReplicaKey> keys) : EventArgs
{
    /// <summary>The rows, each once.</summary>
    public IReadOnlyList<ReplicaKey> Keys => keys;
}
