using RaftCluster.Client;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// Remembers the short cache entries that this process last read or wrote: those that fit one row, whereas a long value
/// is split into chunks in further rows. A write that replaces a short entry, or creates a new one, need not look for
/// leftover chunks. Thread-safe.
/// </summary>
/// <remarks>A row's version counts its writes from 1, and its revision tells when it was last written.</remarks>
internal sealed class ShortEntries
{
    /// <summary>
    /// A hash table whose size is a power of two. On a collision one key evicts another, whose next write then costs an
    /// extra request.
    /// </summary>
    private readonly Known?[] _slots = new Known?[16_384];

    internal void Add(CacheKey key, long revision, long version) =>
        _slots[SlotOf(key.Row)] = new Known(key.Row, revision, version);

    /// <summary>Whether a write is known not to have replaced a chunked value.</summary>
    internal bool ReplacedNoChunks(CacheKey key, PutResult.Written written) =>
        // The write created the row.
        written.Version == 1
        // Or it directly follows the remembered short entry, and the row was not deleted and created again in between.
        || (
            _slots[SlotOf(key.Row)] is { } known
            && known.Key == key.Row
            && known.Version == written.Version - 1
            && known.Revision >= written.CreatedRevision
        );

    private int SlotOf(string key) => key.GetHashCode(StringComparison.Ordinal) & (_slots.Length - 1);

    private sealed record Known(string Key, long Revision, long Version);
}
