using RaftCluster.Chaos.Ageing;
using RaftCluster.Chaos.Faults;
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
    public static readonly Measure Median = new("p50", "Median latency (ms)", 1);
    public static readonly Measure Tail = new("p99", "99th percentile latency (ms)", 10);
    public static readonly IReadOnlyList<Measure> All = [Memory, Files, Disk, Median, Tail];

    private const double MiB = 1 << 20;

    /// <summary>Measures the nodes, and the successful requests for single rows among the recent records.</summary>
    public static Dictionary<string, Dictionary<string, double>> TakeAll(
        FaultContext context,
        IEnumerable<HistoryRecord> recent
    )
    {
        var values = All.ToDictionary(measure => measure.Key, _ => new Dictionary<string, double>());

        // An open directory would keep a fault from unmounting its node's disk.
        foreach (
            var node in context
                .Nodes.Concat(context.Group.Replicas)
                .Where(node => node.IsUp && !context.IsClaimed(node))
        )
        {
            try
            {
                Set(Files, node.Id, Directory.GetFileSystemEntries($"/proc/{node.ProcessId}/fd").Length);
                Set(Memory, node.Id, ProcessState.OwnBytes(node.ProcessId) / MiB);
                Set(Disk, node.Id, AgeFigures.FilesIn(context.Group.DataOf(node)).Sum(file => file.Length) / MiB);
            }
            catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
            {
                // A fault has just killed the node.
            }
        }

        var latencies =
            from request in recent.OfType<Operation>()
            where request is { Outcome: Outcome.Ok, IsLeaderless: false }
            where
                request
                    is { Kind: OperationKind.Write }
                        or { Kind: OperationKind.Read, Consistency: Consistency.Linearizable }
            group (request.End - request.Begin) / 1e3 by request.Kind == OperationKind.Write ? "writes" : "reads";
        foreach (var kind in latencies)
        {
            var sorted = kind.Order().ToList();
            Set(Median, kind.Key, sorted[sorted.Count / 2]);
            Set(Tail, kind.Key, sorted[sorted.Count * 99 / 100]);
        }

        return values;

        void Set(Measure measure, string of, double value) => values[measure.Key][of] = Math.Round(value, 2);
    }

    /// <summary>Its values for each node or kind of request.</summary>
    public IEnumerable<IGrouping<string, (long At, double Value)>> SeriesOf(IEnumerable<SampleRecord> samples) =>
        (
            from sample in samples
            from pair in sample.Values.GetValueOrDefault(Key) ?? []
            group (sample.At, pair.Value) by pair.Key
        ).OrderBy(series => series.Key, StringComparer.Ordinal);
}
