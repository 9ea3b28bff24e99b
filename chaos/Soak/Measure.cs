using RaftCluster.Chaos.Ageing;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Soak;

/// <summary>A quantity that a soak test samples, plots, and requires to level off.</summary>
/// <param name="Key">Its name in the history.</param>
/// <param name="Title">Its name and unit in reports.</param>
/// <param name="Noise">The rise that <see cref="Growth"/> tolerates. The workloads keep adding small rows.</param>
internal sealed record Measure(string Key, string Title, double Noise)
{
    public static readonly Measure Memory = new("memory", "Private memory (MiB)", 4);
    public static readonly Measure Files = new("files", "Open files", 4);
    public static readonly Measure Disk = new("disk", "Data directory (MiB)", 4);
    public static readonly Measure Written = new("written", "Written to files (KiB/s)", 32);
    public static readonly Measure Tombstones = new("tombstones", "Tombstones", 50);
    public static readonly Measure Median = new("p50", "Median latency (ms)", 1);
    public static readonly Measure Tail = new("p99", "99th percentile latency (ms)", 10);
    public static readonly IReadOnlyList<Measure> All = [Memory, Files, Disk, Written, Tombstones, Median, Tail];

    public bool IsLatency => this == Median || this == Tail;

    /// <summary>Its values for each node or kind of request.</summary>
    public IEnumerable<IGrouping<string, (long At, double Value)>> SeriesOf(IEnumerable<SampleRecord> samples) =>
        (
            from sample in samples
            from pair in sample.Values.GetValueOrDefault(Key) ?? []
            group (sample.At, pair.Value) by pair.Key
        ).OrderBy(series => series.Key, StringComparer.Ordinal);
}
