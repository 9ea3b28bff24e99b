using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// Reserves memory for the concurrent requests of one HTTP/2 connection. It reserves for several requests at a time and
/// releases lazily, so that a request on a busy connection only compares two numbers.
/// </summary>
internal sealed class RequestSlots
{
    /// <summary>The memory that Kestrel and the node use for an open request with a short body and response.</summary>
    public const int Cost = 16 << 10;

    /// <summary>The concurrent requests of a connection, where memory does not limit them.</summary>
    public const int Maximum = 10_000;

    /// <summary>How many requests each reservation covers.</summary>
    private const int Step = 4;

    private readonly Stack<Reservation> _steps = new();
    private volatile int _count = 1;

    /// <summary>How many requests it covers. The first is part of the connection's own cost.</summary>
    public int Count => _count;

    /// <summary>
    /// How many concurrent requests a connection may have. Its client holds further ones back, so a burst waits without
    /// taking the node's memory. Long-lived requests would wait for ever, so their pool must reject them earlier.
    /// </summary>
    public static int MaximumWith(MemoryBudget streams) =>
        (int)Math.Min(Maximum, Math.Max(streams.Limit - streams.ShareWaiverThreshold, streams.Limit / 2) / Cost);

    /// <summary>
    /// Grows the reservation until it covers this many requests; false if the pool has too little memory.
    /// </summary>
    public bool TryCover(int requests, MemoryBudget pool, string? owner)
    {
        lock (_steps)
        {
            while (_count < requests)
            {
                if (pool.TryReserve(Step * Cost, owner) is not { } step)
                {
                    return false;
                }

                _steps.Push(step);
                _count += Step;
            }

            return true;
        }
    }

    /// <summary>Releases the memory that this many requests do not need.</summary>
    public void Trim(int requests)
    {
        lock (_steps)
        {
            while (_count - Step >= requests && _steps.TryPop(out var step))
            {
                _count -= Step;
                step.Dispose();
            }
        }
    }
}
