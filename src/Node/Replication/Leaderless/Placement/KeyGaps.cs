using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Caches the key ranges that range reads have found empty in each placed partition, until its next write. A page of
/// large rows has few rows, so without this each page would read the next row of every partition again. Thread-safe.
/// </summary>
/// <param name="writesIn">A count that rises with each write of a partition, before the write is acknowledged.</param>
internal sealed class KeyGaps(Func<long, long> writesIn)
{
    /// <summary>This many range reads can be at different keys of a partition.</summary>
    private const int MaxPerPartition = 32;
    private const long MaxBytes = 4 << 20;
    private const int OverheadPerGap = 80;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, (long Writes, List<(byte[] From, byte[] To)> Gaps)> _partitions = [];
    private long _bytes;

    /// <summary>The gaps for a read of some ranges. It must be called before the read takes its snapshot.</summary>
    public IKeyGaps For((byte[] From, byte[] To)[] ranges) =>
        new Reading(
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

    private (byte[] From, byte[] To)? Narrow(byte[] from, byte[] to, bool descending)
    {
        var partition = StorageKeys.PartitionOf(from);
        lock (_gate)
        {
            if (!_partitions.TryGetValue(partition, out var known) || known.Writes != writesIn(partition))
            {
                return null;
            }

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

            if (!_partitions.TryGetValue(partition, out var known) || known.Writes != writes)
            {
                _bytes -= known.Gaps?.Sum(SizeOf) ?? 0;
                known = (writes, []);
                _partitions[partition] = known;
            }

            if (known.Gaps.Count == MaxPerPartition)
            {
                _bytes -= SizeOf(known.Gaps[^1]);
                known.Gaps.RemoveAt(MaxPerPartition - 1);
            }

            known.Gaps.Insert(0, (from, to));
            _bytes += SizeOf((from, to));
        }
    }

    private sealed class Reading(KeyGaps gaps, Dictionary<long, long> writes) : IKeyGaps
    {
        public (byte[] From, byte[] To)? Narrow(byte[] first, byte[] beyond, bool descending) =>
            gaps.Narrow(first, beyond, descending);

        public void Add(byte[] first, byte[] beyond) => gaps.Add(first, beyond, writes[StorageKeys.PartitionOf(first)]);
    }
}
