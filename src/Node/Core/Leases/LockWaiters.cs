using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Leases;

/// <summary>The leader's services for requests that wait for a lock.</summary>
internal sealed class LockWaiters
{
    public LockWaiters(IConsensus consensus, IStateMachine store, LeaseService leases, TimeProvider time)
    {
        Queue = new LockQueue(leases, store);
        Exits = new LockExits(consensus, store);
        Visits = new LockVisits(consensus, Queue, time);
    }

    public LockQueue Queue { get; }

    /// <summary>Removes waiters from the queues when they stop waiting.</summary>
    public LockExits Exits { get; }

    /// <summary>Tracks the open requests, to detect waiters that have disconnected.</summary>
    public LockVisits Visits { get; }
}
