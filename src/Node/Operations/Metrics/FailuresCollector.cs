using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Defines and collects the metrics of unexpected exceptions, and of lost log lines.</summary>
internal sealed class FailuresCollector(TaskFailures failures) : ICollector
{
    private static readonly SeriesList _all = [];

    private static readonly SeriesDefinition _taskFailures = _all.Counter(
        "raftcluster_background_task_failures_total",
        "Unexpected exceptions in background tasks. Each one is logged."
    );
    private static readonly SeriesDefinition _internalErrors = _all.Counter(
        "raftcluster_internal_errors_total",
        "Failed checks and unexpected exceptions, in requests and background tasks. Each one is logged."
    );
    private static readonly SeriesDefinition _droppedLines = _all.Counter(
        "raftcluster_dropped_log_lines_total",
        "Log lines that were dropped, because standard error was blocked or could not be written."
    );

    public static IEnumerable<SeriesDefinition> All => _all;

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Count(_taskFailures, failures.OfTasks);
        writer.Count(_internalErrors, failures.Count);
        writer.Count(_droppedLines, StandardError.Dropped);
        return default;
    }
}
