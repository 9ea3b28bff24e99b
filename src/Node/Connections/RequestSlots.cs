using RaftCluster.Node.Budgets;

namespace RaftCluster.Node.Connections;

/// <summary>
/// The memory for the requests that one HTTP/2 connection has open together. It is reserved several requests at a time
/// and given back later, so that a busy connection's requests only compare two numbers.
/// </summary>
internal sealed class RequestSlots
{
    /// <summary>What the server and the node hold for an open request, with a short body and response.</summary>
    public const int Cost = 16 << 10;

    private const int Step = 4;

    private readonly Stack<Reservation> _steps = new();
    private volatile int _count = 1;

    /// <summary>How many requests it covers. The first is part of the connection's own cost.</summary>
    public int Count => _count;

    /// <summary>Reserves until it covers so many requests.</summary>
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

    /// <summary>Gives back what so many requests do not need.</summary>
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
