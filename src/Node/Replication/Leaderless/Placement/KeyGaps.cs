using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Caches the key ranges that range reads have found empty in each placed partition, until its next write. A page of
/// large rows has few rows, so without this each page would read the next row of every partition again. Thread-safe.
/// </summary>
/// <remarks>
/// For example, a list is at the key "b", and the next row of some partition is "x". The cache remembers that this
/// partition has nothing from "b" to "x", so the following pages skip that range there.
/// </remarks>
/// <param name="writesIn">A count that rises with each write of a partition, before the write is acknowledged.</param>
internal sealed class KeyGaps(Func<long, long> writesIn)
{
    /// <summary>
    /// The number of gaps that are cached for a partition, so that this many range reads can be at different keys of
    /// it.
    /// </summary>
    private const int MaxPerPartition = 32;
    private const long MaxBytes = 4 << 20;
    private const int OverheadPerGap = 80;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, (long Writes, List<(byte[] From, byte[] To)> Gaps)> _partitions = [];
    private long _bytes;

    /// <summary>
    /// Returns a view of the cache for one read of some ranges. It must be called before the read takes its snapshot,
    /// so that a gap is never cached under a later write count.
    /// </summary>
    public IKeyGaps For((byte[] From, byte[] To)[] ranges) =>
        new ReadView(
            this,
            ranges.Select(range => StorageKeys.PartitionOf(range.From)).ToDictionary(partition => partition, writesIn)
        );

    /// <summary>Empties the cache.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _partitions.Clear();
            _bytes = 0;
        }
    }

    private static int Compare(byte[] one, byte[] other) => one.AsSpan().SequenceCompareTo(other);

    private static long SizeOf((byte[] From, byte[] To) gap) => gap.From.Length + gap.To.Length + OverheadPerGap;

    /// <summary>
    /// If a scan of a range starts in a known gap, returns the range without that gap; otherwise null.
    /// </summary>
    private (byte[] From, byte[] To)? Narrow(byte[] from, byte[] to, bool descending)
    {
        var partition = StorageKeys.PartitionOf(from);
        lock (_gate)
        {
            if (!_partitions.TryGetValue(partition, out var known) || known.Writes != writesIn(partition))
            {
                return null;
            }

            // A descending scan starts at "to", and an ascending one at "from".
            foreach (var gap in known.Gaps)
            {
                if (descending && Compare(gap.From, to) <= 0 && Compare(to, gap.To) <= 0)
                {
                    return (from, gap.From);
                }

                if (!descending && Compare(gap.From, from) <= 0 && Compare(from, gap.To) <= 0)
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
            if (writes != writesIn(partition) || Compare(from, to) >= 0)
            {
                return;
            }

            if (_bytes > MaxBytes)
            {
                Clear();
            }

            // The gaps from before the partition's last write are no longer valid.
            if (!_partitions.TryGetValue(partition, out var known) || known.Writes != writes)
            {
                _bytes -= known.Gaps?.Sum(SizeOf) ?? 0;
                known = (writes, []);
                _partitions[partition] = known;
            }

            // The newest gap is the first, so this evicts the oldest.
            if (known.Gaps.Count == MaxPerPartition)
            {
                _bytes -= SizeOf(known.Gaps[^1]);
                known.Gaps.RemoveAt(MaxPerPartition - 1);
            }

            known.Gaps.Insert(0, (from, to));
            _bytes += SizeOf((from, to));
        }
    }

    /// <summary>The view of one read, with each partition's write count from before that read.</summary>
    private sealed class ReadView(KeyGaps gaps, Dictionary<long, long> writes) : IKeyGaps
    {
        public (byte[] From, byte[] To)? Narrow(byte[] first, byte[] beyond, bool descending) =>
            gaps.Narrow(first, beyond, descending);

        public void Add(byte[] first, byte[] beyond) => gaps.Add(first, beyond, writes[StorageKeys.PartitionOf(first)]);
    }
}
