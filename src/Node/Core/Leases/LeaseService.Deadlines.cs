using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Core.Leases;

public sealed partial class LeaseService
{
    /// <summary>
    /// The minimum time that a new leader gives the lease of a shared row, even if its deadline has passed, so that a
    /// keep-alive can still arrive.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Waits until a restored site has its new id. No lease may end before that, because removing a merged row is a
    /// write under that id.
    /// </summary>
    internal Func<CancellationToken, Task> WaitForSiteId { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Whether this leader has received a keep-alive for a lease that is still alive.</summary>
    internal bool IsKeptAlive(long id)
    {
        lock (_gate)
        {
            return _tenure?.Expiries.IsKeptAlive(id, Now) == true;
        }
    }

    /// <summary>Recomputes the expiry times of shared rows, after the cluster's time has moved forward.</summary>
    internal void RecountDeadlines() => Volatile.Read(ref _tenure)?.Recounts.Writer.TryWrite(true);

    /// <inheritdoc/>
    public void Renewed(long id, long created, long ttlMs, long leftMs)
    {
        lock (_gate)
        {
            var ttl = TimeSpan.FromMilliseconds(ttlMs);
            // Another site decides when this row expires, so its lease must not expire here.
            if (leftMs == ExpiryLeases.Unlimited)
            {
                _tenure?.Expiries.Add(id, created, ttl, Now);
                _tenure?.Expiries.Pin(id, created);
            }
            else
            {
                _tenure?.Expiries.Renew(id, created, ttl, Now + TimeSpan.FromMilliseconds(leftMs));
            }

            ScheduleTimer();
        }
    }

    private async Task RecountOnRequestAsync(Tenure tenure)
    {
        while (true)
        {
            _ = await tenure.Recounts.Reader.ReadAsync(tenure.Cancellation).ConfigureAwait(false);
            await ApplyDeadlinesAsync(tenure).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Makes the leases of shared rows expire at their deadlines, instead of after a full TTL. Finding them reads the
    /// versions of each row, so no request waits for that.
    /// </summary>
    private async Task ApplyDeadlinesAsync(Tenure tenure)
    {
        // The log must be applied first: it has the former leader's last keep-alives, and after a crash maybe all rows.
        if (await WaitForReadIndexAsync(tenure.Cancellation).ConfigureAwait(false) != tenure)
        {
            return;
        }

        using var view = _store.Read();
        foreach (
            var (id, created, deadline) in ExpiryLeases.WithReplicatedDeadline(view).TakeWhile(_ => !tenure.HasEnded)
        )
        {
            var left = TimeSpan.FromMicroseconds(deadline) - (_consensus.Clock.GetUtcNow() - DateTimeOffset.UnixEpoch);
            lock (_gate)
            {
                tenure.Expiries.Shorten(id, created, Now + (left > _grace ? left : _grace));
                ScheduleTimer();
            }
        }
    }
}
