using static RaftCluster.StateMachine.Storage.RowGap;

namespace RaftCluster.StateMachine.Storage;

/// <summary>A range of keys, and the bytes that a rewrite of it may read.</summary>
internal sealed record CreditedRange(byte[] First, byte[] Last, long Credit);

/// <summary>
/// Records what rewriting the ranges of one column family would gain: the tombstones that scans would no longer step
/// over, and the space of deleted rows. Both are converted to the bytes that are worth rewriting for them. Any thread
/// adds, and one takes.
/// </summary>
internal sealed class RewriteCredit
{
    /// <summary>Rewriting this many bytes takes about as much CPU time as stepping over a tombstone.</summary>
    private const int BytesPerTombstone = 64;

    /// <summary>The bytes to rewrite for each byte of a deleted row. This bounds the write amplification.</summary>
    private const int BytesPerDeletedByte = 4;

    /// <summary>Whoever deletes a large range or drops a table expects its space back, so that counts more.</summary>
    private const int BytesPerClearedByte = 16;

    // A sample stands for all credit since the one before it. Samples grow with the total, so they stay few.
    private const long MinSampleCredit = 16 << 10;
    private const int SamplesPerTotal = 256;
    private const int MaxKeyLength = 256;

    private readonly Lock _gate = new();
    private readonly List<CreditedRange> _samples = [];
    private long _unsampled;
    private long _total;
    private long _totalAtLastSearch;

    /// <summary>Whether enough was added since the last search that another may find something.</summary>
    public bool HasGrown => Volatile.Read(ref _total) >= RewriteCost.MinBytes + (_totalAtLastSearch * 9 / 8);

    /// <summary>Reports that a scan has stepped over tombstones between two keys.</summary>
    /// <param name="last">Empty for no bound.</param>
    public void OnSkipped(long tombstones, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last) =>
        Add(tombstones * BytesPerTombstone, first, last);

    public void OnDeleted(ReadOnlySpan<byte> key, long valueLength) =>
        Add((key.Length + valueLength) * BytesPerDeletedByte, key, key);

    public void OnCleared(ReadOnlySpan<byte> key, long valueLength) =>
        Add((key.Length + valueLength) * BytesPerClearedByte, key, key);

    /// <summary>Removes and returns a range whose credit pays for its rewrite; null if there is none.</summary>
    /// <param name="maxBytes">How many bytes the rewrite may read.</param>
    public CreditedRange? Take(RewriteCost cost, long maxBytes)
    {
        CreditedRange[] samples;
        lock (_gate)
        {
            samples = [.. _samples];
            _totalAtLastSearch = _total;
        }

        Array.Sort(samples, static (one, other) => one.First.AsSpan().SequenceCompareTo(other.First));
        var paid = JoinNeighbours(samples, cost, maxBytes / 2)
            .FirstOrDefault(range => cost.Of(range.First, range.Last) <= Math.Min(range.Credit, maxBytes));
        if (paid is not null)
        {
            Remove((sample, _) => !IsBefore(sample.First, paid.First) && !IsBefore(paid.Last, sample.Last));
        }

        return paid;
    }

    /// <summary>Forgets half of the credit.</summary>
    public void Halve() => Remove(static (_, at) => at % 2 == 0);

    /// <summary>Joins sorted samples as long as each pays for the files between it and those before it.</summary>
    private static IEnumerable<CreditedRange> JoinNeighbours(CreditedRange[] samples, RewriteCost cost, long maxBytes)
    {
        for (var at = 0; at < samples.Length; )
        {
            var joined = samples[at++];
            for (var bytes = 0L; at < samples.Length; at++)
            {
                var next = samples[at];
                var last = IsBefore(joined.Last, next.Last) ? next.Last : joined.Last;
                var added = cost.OfExtending(joined.Last, last);
                bytes += added;
                if (added > samples[at - 1].Credit + next.Credit || bytes > maxBytes)
                {
                    break;
                }

                joined = new CreditedRange(joined.First, last, joined.Credit + next.Credit);
            }

            yield return joined;
        }
    }

    private void Add(long credit, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        if (Interlocked.Add(ref _unsampled, credit) < MinSampleCredit + (Volatile.Read(ref _total) / SamplesPerTotal))
        {
            return;
        }

        var sample = new CreditedRange(
            first[..Math.Min(first.Length, MaxKeyLength)].ToArray(),
            last.Length is > 0 and <= MaxKeyLength
                ? last.ToArray()
                : [.. last[..Math.Min(last.Length, MaxKeyLength)], byte.MaxValue],
            Interlocked.Exchange(ref _unsampled, 0)
        );
        lock (_gate)
        {
            _samples.Add(sample);
            _total += sample.Credit;
        }
    }

    private void Remove(Func<CreditedRange, int, bool> isRemoved)
    {
        lock (_gate)
        {
            var remaining = _samples.Where((sample, at) => !isRemoved(sample, at)).ToList();
            _samples.Clear();
            _samples.AddRange(remaining);
            _total = remaining.Sum(static sample => sample.Credit);
            _totalAtLastSearch = 0;
        }
    }
}
