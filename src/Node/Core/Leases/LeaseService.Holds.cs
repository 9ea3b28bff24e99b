#if CHAOS
using RaftCluster.StateMachine;
#endif

namespace RaftCluster.Node.Core.Leases;

/// <content>Keeps leases alive for the requests that wait on them.</content>
public sealed partial class LeaseService
{
    /// <summary>
    /// Keeps a lease alive, as long as this node leads, until the result is disposed. It has its full TTL from then on.
    /// A request that waits for a lock uses this.
    /// </summary>
    /// <returns>Null when this node does not lead, or the lease is gone or being ended.</returns>
    public async ValueTask<IDisposable?> HoldAsync(long id, CancellationToken cancellation)
    {
        if (await LoadedAsync(cancellation) is not { } tenure)
        {
            return null;
        }

        lock (_gate)
        {
            if (!tenure.Expiries.Hold(id))
            {
                return null;
            }
        }

        await WithdrawAsync(tenure, [id], cancellation);
        return new LeaseHold(this, tenure, id);
    }

    private void ReleaseHold(Tenure tenure, long id)
    {
#if CHAOS
        if (Mutant.Is(LeaseMutants.HoldOutlivesWait))
        {
            return;
        }
#endif
        lock (_gate)
        {
            tenure.Expiries.ReleaseHold(id, Now);
        }
    }

    private sealed class LeaseHold(LeaseService service, Tenure tenure, long id) : IDisposable
    {
        private bool _isReleased;

        public void Dispose()
        {
            if (!Interlocked.Exchange(ref _isReleased, true))
            {
                service.ReleaseHold(tenure, id);
            }
        }
    }
}
