using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Operations.Diagnosis;

/// <summary>The measurements and recent log lines that a node collects about itself, for troubleshooting.</summary>
internal sealed class NodeDiagnosis(TimeProvider time)
{
    public DateTimeOffset StartedAt { get; } = time.GetUtcNow();

    /// <summary>This machine's wall clock, right or wrong.</summary>
    public DateTimeOffset Now => time.GetUtcNow();

    /// <summary>The durations of the log's recent syncs, which every write waits for.</summary>
    public LatencyWindow Syncs { get; } = new();

    public NodeMetrics Metrics { get; } = new();

    /// <summary>The number and latency of clients' requests.</summary>
    public RequestLoad Load { get; } = new();

    /// <summary>The slowest requests and the busiest keys.</summary>
    public RequestTop Top { get; } = new();

    /// <summary>Its newest log lines.</summary>
    public LogRing Log { get; } = new(time);

    /// <summary>Returns why traces are lost; null if they are not.</summary>
    public Func<string?> TraceProblem { get; set; } = static () => null;

    /// <summary>Records a sync of the log.</summary>
    public void RecordSync(TimeSpan took, long bytes)
    {
        Syncs.Add(took);
        Metrics.RecordSync(took, bytes);
    }

    /// <summary>Where the system takes its time from, as Linux names it; null elsewhere.</summary>
    public static string? ClockSource()
    {
        const string name = "/sys/devices/system/clocksource/clocksource0/current_clocksource";
        try
        {
            return File.Exists(name) ? File.ReadAllText(name).Trim() : null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
