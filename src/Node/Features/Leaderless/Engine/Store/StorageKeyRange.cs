using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A range of storage keys (a partition's id followed by a row's key), from inclusive to exclusive, with the direction
/// of a scan.
/// </summary>
internal readonly record struct StorageKeyRange(byte[] From, byte[] To, bool Descending = false)
{
    public bool IsEmpty => From.AsSpan().SequenceCompareTo(To) >= 0;

    public static StorageKeyRange Of(long partition) =>
        new(StorageKeys.Of(partition, []), StorageKeys.Of(partition + 1, []));

    public bool Contains(byte[] storageKey) =>
        storageKey.AsSpan().SequenceCompareTo(From) >= 0 && storageKey.AsSpan().SequenceCompareTo(To) < 0;

    /// <summary>
    /// The part that a scan has covered once it has read the key <c>last</c>. The end of a range is exclusive, so an
    /// ascending scan ends at that key followed by a zero byte, which is the next possible key.
    /// </summary>
    public StorageKeyRange UpTo(byte[] last) =>
        Descending ? this with { From = last } : this with { To = [.. last, 0] };

    /// <summary>The part that remains after <paramref name="first"/> was scanned.</summary>
    public StorageKeyRange After(StorageKeyRange first) =>
        Descending ? this with { To = first.From } : this with { From = first.To };
}
