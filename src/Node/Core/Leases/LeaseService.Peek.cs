namespace RaftCluster.Node.Core.Leases;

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
            if (_tenure?.Expiries.Find(id, now) is not { } lease)
            {
                return null;
            }

            return lease.IsEnding || lease.Ends < now ? TimeSpan.Zero : lease.Ends - now;
        }
    }
}
