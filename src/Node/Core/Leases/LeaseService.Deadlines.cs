using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// The leases of rows in shared tables. Such a row also has a deadline as a time of day, which is replicated with the
/// row. A new leader shortens the lease to that deadline, so that the time without a leader counts too, and all sites
/// expire the row alike.
/// </content>
public sealed partial class LeaseService
{
    /// <summary>
    /// The minimum time that a new leader gives the renewed lease of a shared row, even if its deadline has passed, so
    /// that a keep-alive can still arrive.
    /// </summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Waits until this site has its new id, if it was restored from a backup. The leader ends no lease before that.
    /// When a row with merged columns expires, its removal is a write that is stamped with the site's id, and a
    /// restored site must not use its old one.
    /// </summary>
    internal Func<CancellationToken, Task> WaitForSiteId { get; set; } = static _ => Task.CompletedTask;

    /// <summary>
    /// Whether this leader has received a keep-alive for a lease that is still alive. <c>_tenure</c> is this node's
    /// lease state for its current term as leader, and is null while it does not lead.
    /// </summary>
    internal bool IsKeptAlive(long id)
    {
        lock (_gate)
        {
            return _tenure?.Expiries.IsKeptAlive(id, Now) == true;
        }
    }

    /// <summary>Recomputes the expiry times of rows, after the cluster's time has moved forward.</summary>
    internal void RecountDeadlines() => Volatile.Read(ref _tenure)?.Recounts.Writer.TryWrite(true);

    /// <summary>
    /// Called when a lease of shared rows has got a later deadline, or has arrived from another site. The lease then
    /// lasts at least <c>leftMs</c> more milliseconds. <c>created</c> is the revision that gave it this deadline.
    /// </summary>
    public void Renewed(long id, long created, long ttlMs, long leftMs)
    {
        lock (_gate)
        {
            var ttl = TimeSpan.FromMilliseconds(ttlMs);

            // Unlimited marks a proxy lease. Another site decides when its rows expire, so it is pinned: it never
            // expires here.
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

    /// <summary>
    /// Applies the deadlines again whenever <see cref="RecountDeadlines"/> signals, until the tenure ends.
    /// </summary>
    private async Task RecountOnRequestAsync(Tenure tenure, bool waitsForClock)
    {
        while (true)
        {
            using var timer = waitsForClock
                ? _time.CreateTimer(_ => RecountDeadlines(), null, _clockCheckInterval, Timeout.InfiniteTimeSpan)
                : null;
            _ = await tenure.Recounts.Reader.ReadAsync(tenure.Cancellation);
            ApplyDeadlines(tenure, isNewLeader: false);
            waitsForClock = ApplyRowDeadlines(tenure);
        }
    }

    /// <summary>
    /// Shortens the leases of shared rows to their deadlines, but not below the grace period. Finding
    /// the deadlines reads the versions of each row, which is slow. So this runs after the leases are loaded, while
    /// requests are already served.
    /// </summary>
    private void ApplyDeadlines(Tenure tenure, bool isNewLeader)
    {
        using var view = _store.Read();
        foreach (
            var (id, created, deadline) in ExpiryLeases.WithReplicatedDeadline(view).TakeWhile(_ => !tenure.HasEnded)
        )
        {
            var left = TimeSpan.FromMicroseconds(deadline) - (_consensus.Clock.GetUtcNow() - DateTimeOffset.UnixEpoch);
            var saved = isNewLeader ? SavedDeadline(tenure, view, id) : null;
            lock (_gate)
            {
                if (saved is not null)
                {
                    tenure.Expiries.Inherit(id, created, saved, _grace, Now);
                }

                tenure.Expiries.Shorten(id, created, Now + (left > _grace ? left : _grace));
                ScheduleTimer();
            }
        }
    }
}
