namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Compares storage keys by their bytes, for equality and order.</summary>
internal sealed class StorageKeyComparer : IEqualityComparer<byte[]>, IComparer<byte[]>
{
    public static StorageKeyComparer Instance { get; } = new();

    public bool Equals(byte[]? one, byte[]? other) => one.AsSpan().SequenceEqual(other);

    public int Compare(byte[]? one, byte[]? other) => one.AsSpan().SequenceCompareTo(other);

    public int GetHashCode(byte[] storageKey)
    {
        var hash = default(HashCode);
        hash.AddBytes(storageKey);
        return hash.ToHashCode();
    }
}
