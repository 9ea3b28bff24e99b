using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// The lease service tracks, on the leader, when each lease expires. This part reads a lease's remaining time cheaply.
/// <c>_tenure</c> has the leases of the current term as leader, and is null on other nodes. <c>Now</c> is the monotonic
/// clock on which their ends are measured.
/// </content>
public sealed partial class LeaseService
{
    /// <summary>
    /// A lease's remaining time as this node counts it, without confirming its leadership; null when it does not track
    /// that lease.
    /// </summary>
    public TimeSpan? Peek(long id)
    {
        lock (_gate)
        {
            var now = Now;
            if (_tenure is not { Loaded.IsCompleted: true } tenure || tenure.Expiries.Find(id, now) is not { } lease)
            {
                return null;
            }

            // A lease is ending if it has expired, and its removal is proposed but not applied yet.
            return lease.IsEnding || lease.Ends < now ? TimeSpan.Zero : lease.Ends - now;
        }
    }

    /// <summary>The revision that created a lease; null when this node does not track it.</summary>
    public long? CreatedOf(long id)
    {
        lock (_gate)
        {
            return _tenure?.Expiries.CreatedOf(id);
        }
    }

    /// <summary>The milliseconds that a lease has left, also if this leader has yet to load it.</summary>
    public long RemainingMs(long id, long ttlMs)
    {
        if (Peek(id) is { } left)
        {
            return (long)left.TotalMilliseconds;
        }

        using var view = _store.Read();
        return Math.Clamp((LeaseCheckpoint.DeadlineOf(view, id, Epoch) - LeaseClock.Of(view).Ms) ?? ttlMs, 0, ttlMs);
    }
}
