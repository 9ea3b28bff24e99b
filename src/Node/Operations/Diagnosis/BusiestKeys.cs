using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Operations.Diagnosis;

[Described("The uses of a key or a range. The counts of a busy node are estimates.", Name = "BusyKey")]
internal sealed record BusyKey(
    string Table,
    [Described("The key, or the start of the range. A long one is truncated.")] string Key,
    bool Range,
    [Described(Minimum = 0)] long Reads,
    [Described(Minimum = 0)] long Writes,
    [Described("The number of rows read by requests whose first key is this one.", Minimum = 0)] long Scanned,
    [Described("The caller with most of the uses, or else one of them. Without tokens, an IP address.")] string Caller
);

/// <summary>
/// Finds the most used keys in bounded memory, by the algorithm of Misra and Gries: when the table is full, every key
/// loses the median score, and those without a score leave. Not thread-safe.
/// </summary>
internal sealed class BusiestKeys
{
    public const int MaxReported = 20;
    private const int Capacity = 512;

    private readonly Dictionary<(string Table, string Key, bool Range), Tally> _tallies = [];

    /// <summary>Sums up the lists of several minutes or nodes.</summary>
    public static BusyKey[] Merge(IEnumerable<BusyKey> keys)
    {
        var merged = new BusiestKeys();
        foreach (var key in keys)
        {
            merged.Add(key, weight: 1);
        }

        return merged.Read();
    }

    public void Add(BusyKey use, int weight)
    {
        if (_tallies.Count == Capacity)
        {
            DropLowerHalf();
        }

        ref var tally = ref CollectionsMarshal.GetValueRefOrAddDefault(
            _tallies,
            (use.Table, use.Key, use.Range),
            out _
        );
        var uses = (use.Reads + use.Writes) * weight;

        // A key's first sample counts once. Among a million rare keys, each sampled one would otherwise look busy.
        var times = tally is null ? 1 : weight;
        tally ??= new Tally();
        tally.Score += uses;
        tally.Reads += use.Reads * times;
        tally.Writes += use.Writes * times;
        tally.Scanned += use.Scanned * times;

        // Boyer and Moore's vote finds the caller that has a majority, without a count for each.
        tally.Lead += tally.Caller == use.Caller ? uses : -uses;
        if (tally.Lead < 0)
        {
            (tally.Caller, tally.Lead) = (use.Caller, -tally.Lead);
        }
    }

    /// <summary>The busiest first.</summary>
    public BusyKey[] Read() =>
        [
            .. _tallies
                .OrderByDescending(static each => each.Value.Reads + each.Value.Writes)
                .Take(MaxReported)
                .Select(static each => new BusyKey(
                    each.Key.Table,
                    each.Key.Key,
                    each.Key.Range,
                    each.Value.Reads,
                    each.Value.Writes,
                    each.Value.Scanned,
                    each.Value.Caller
                )),
        ];

    private void DropLowerHalf()
    {
        var median = _tallies.Values.Select(static tally => tally.Score).Order().ElementAt(Capacity / 2);
        foreach (var (name, tally) in _tallies)
        {
            tally.Score -= median;
            if (tally.Score <= 0)
            {
                _ = _tallies.Remove(name);
            }
        }
    }

    private sealed class Tally
    {
        public long Score;
        public long Reads;
        public long Writes;
        public long Scanned;
        public string Caller = "";
        public long Lead;
    }
}
