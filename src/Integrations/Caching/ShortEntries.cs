using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// The entries without parts that this process has last read or written. A write that replaces one of them, or no
/// entry, need not look for parts. For any thread.
/// </summary>
internal sealed class ShortEntries
{
    /// <summary>A key takes the slot of another one, whose next write then costs one request more.</summary>
    private readonly Known?[] _slots = new Known?[16_384];

    internal void Add(CacheKey key, long revision, long version) =>
        _slots[SlotOf(key.Row)] = new Known(key.Row, revision, version);

    /// <summary>Whether a write is known to have replaced no parts.</summary>
    internal bool Explain(CacheKey key, PutResult.Written written) => written.Version == 1
        || (_slots[SlotOf(key.Row)] is { } known && known.Key == key.Row && known.Version == written.Version - 1
            && known.Revision >= written.CreatedRevision);

    private int SlotOf(string key) => key.GetHashCode(StringComparison.Ordinal) & (_slots.Length - 1);

    private sealed record Known(string Key, long Revision, long Version);
}
