using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Caches the key ranges (gaps) that range reads have found empty in each partition, until its next write. A placed
/// table spreads its keys over partitions by their hash. Listing it merges all partitions by key, so each page needs
/// the next row of every partition. With large rows those reads are expensive, and most are repeated for the next page.
/// Thread-safe.
/// </summary>
/// <remarks>
/// For example, a list is at the key "b", and the next row of some partition is "x". The cache remembers that this
/// partition has nothing from "b" to "x", so the following pages skip that range there. All keys here are storage keys,
/// which start with their partition's id. A range includes its <c>From</c>, and excludes its <c>To</c>.
/// </remarks>
/// <param name="writeCountOf">
/// A count that rises with each write of a partition: after reads can see the write, and before it is acknowledged.
/// </param>
internal sealed class KeyGaps(Func<long, long> writeCountOf)
{
    /// <summary>
    /// The number of gaps that are cached for a partition, so that this many range reads can be at different keys of
    /// it.
    /// </summary>
    private const int MaxPerPartition = 32;

    /// <summary>Beyond this size the cache is emptied, which only costs later reads some time.</summary>
    private const long MaxBytes = 4 << 20;

    private const int OverheadPerGap = 80;

    private readonly Lock _gate = new();

    /// <summary>For each partition its gaps, newest first, and the write count for which they are valid.</summary>
    private readonly Dictionary<long, (long Writes, List<(byte[] From, byte[] To)> Gaps)> _partitions = [];
    private long _bytes;

    /// <summary>
    /// Returns a view of the cache for one read, with one range in each partition. The view notes the write counts,
    /// so call this before the read takes its snapshot. Otherwise a write in between would be counted but not seen, and
    /// its row would be hidden in a gap that looks valid.
    /// </summary>
    public IKeyGaps For((byte[] From, byte[] To)[] ranges) =>
        new ReadView(
            this,
            ranges
                .Select(range => StorageKeys.PartitionOf(range.From))
                .ToDictionary(partition => partition, writeCountOf)
        );

    /// <summary>Empties the cache. <c>WriteCounts</c> calls this when it forgets a dropped table's counts.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _partitions.Clear();
            _bytes = 0;
        }
    }

    private static int Compare(byte[] one, byte[] other) => one.AsSpan().SequenceCompareTo(other);

    /// <summary>Whether a key is in a gap, or is one of its two bounds.</summary>
    private static bool Touches((byte[] From, byte[] To) gap, byte[] key) =>
        Compare(gap.From, key) <= 0 && Compare(key, gap.To) <= 0;

    private static long SizeOf((byte[] From, byte[] To) gap) => gap.From.Length + gap.To.Length + OverheadPerGap;

    /// <summary>
    /// If a scan of a range starts in a known gap, returns the range without that gap; otherwise null. If the gap
    /// reaches beyond the range, the result ends before it starts, and so is empty.
    /// </summary>
    private (byte[] From, byte[] To)? Narrow(byte[] from, byte[] to, bool descending)
    {
        var partition = StorageKeys.PartitionOf(from);
        lock (_gate)
        {
            if (!_partitions.TryGetValue(partition, out var cached) || cached.Writes != writeCountOf(partition))
            {
                return null;
            }

            // A descending scan starts at "to", and an ascending one at "from". With the gap from "b" to "x", an
            // ascending scan of ["c", "z") becomes ["x", "z"), and a descending one of ["a", "m") becomes ["a", "b").
            foreach (var gap in cached.Gaps)
            {
                if (descending && Touches(gap, to))
                {
                    return (from, gap.From);
                }

                if (!descending && Touches(gap, from))
                {
                    return (gap.To, to);
                }
            }

            return null;
        }
    }

    /// <summary>
    /// Caches a gap that a read has found when the partition's write count was <paramref name="writes"/>, unless it was
    /// written since.
    /// </summary>
    private void Add(byte[] from, byte[] to, long writes)
    {
        var partition = StorageKeys.PartitionOf(from);
        lock (_gate)
        {
            var wasWrittenSince = writes != writeCountOf(partition);
            var isEmptyRange = Compare(from, to) >= 0;
            if (wasWrittenSince || isEmptyRange)
            {
                return;
            }

            if (_bytes > MaxBytes)
            {
                Clear();
            }

            // Start a new list if the partition has none (Gaps is null), or one from before its last write.
            if (!_partitions.TryGetValue(partition, out var cached) || cached.Writes != writes)
            {
                _bytes -= cached.Gaps?.Sum(SizeOf) ?? 0;
                cached = (writes, []);
                _partitions[partition] = cached;
            }

            // The newest gap is the first, so this evicts the oldest.
            if (cached.Gaps.Count == MaxPerPartition)
            {
                _bytes -= SizeOf(cached.Gaps[^1]);
                cached.Gaps.RemoveAt(MaxPerPartition - 1);
            }

            cached.Gaps.Insert(0, (from, to));
            _bytes += SizeOf((from, to));
        }
    }

    /// <summary>The view of one read, with each partition's write count from before that read.</summary>
    private sealed class ReadView(KeyGaps gaps, Dictionary<long, long> writes) : IKeyGaps
    {
        // The store calls Narrow before it scans a range, and Add for each range that it has found empty.
        public (byte[] From, byte[] To)? Narrow(byte[] first, byte[] beyond, bool descending) =>
            gaps.Narrow(first, beyond, descending);

        public void Add(byte[] first, byte[] beyond) => gaps.Add(first, beyond, writes[StorageKeys.PartitionOf(first)]);
    }
}
