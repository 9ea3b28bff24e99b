using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Operations.Diagnosis;

/// <summary>
/// Counts the requests for rows that clients sent to this node, and measures their recent latency. A forwarded request
/// is counted only on the node that received it from the client, so that the sum over all nodes is the clients' load.
/// </summary>
internal sealed class RequestLoad
{
    private long _failed;

    /// <summary>The latencies of reads.</summary>
    public LatencyWindow Reads { get; } = new();

    /// <summary>The latencies of writes.</summary>
    public LatencyWindow Writes { get; } = new();

    /// <summary>How many requests got a status of 500 or more.</summary>
    public long Failed => Interlocked.Read(ref _failed);

    public void Add(bool isWrite, TimeSpan took, int status)
    {
        (isWrite ? Writes : Reads).Add(took);
        if (status >= StatusCodes.Status500InternalServerError)
        {
            Interlocked.Increment(ref _failed);
        }
    }
}
