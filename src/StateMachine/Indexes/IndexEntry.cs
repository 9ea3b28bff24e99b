namespace RaftCluster.StateMachine.Indexes;

/// <summary>An entry of a secondary index.</summary>
/// <param name="Key">Its own key, which begins with the indexed values.</param>
public readonly record struct IndexEntry(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Row)
{
    /// <summary>The bytes of both keys.</summary>
    public int Length => Key.Length + Row.Length;

    /// <summary>The bytes of its row's value. Only the leader knows them, while it plans a build's steps.</summary>
    public int RowBytes { get; init; }
}
