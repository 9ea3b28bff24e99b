using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// Tracks which deadlines the log has. A new leader counts to a saved deadline, and gives any other lease its full TTL.
/// So a renewal must withdraw a saved deadline before it is acknowledged. One checkpoint is in flight at a time.
/// </content>
internal sealed partial class LeaseExpiries
{
    /// <summary>
    /// A renewed lease is saved only after this long without a renewal, which keeps frequent renewals out of the log.
    /// </summary>
    internal static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(10);

    // The leases whose present deadline is not saved, and those of them whose earlier one must be withdrawn.
    private readonly HashSet<long> _unsaved = [];
    private readonly HashSet<long> _withdrawing = [];

    public bool IsWithdrawing(long id) => _withdrawing.Contains(id);

    public bool MayBeSaved(long id) => _leases.TryGetValue(id, out var lease) && lease.MayBeSaved;

    /// <summary>Makes the next renewal of a lease go through the log.</summary>
    public void AssumeSaved(long id) => _leases.GetValueOrDefault(id)?.MayBeSaved = true;

    /// <summary>Withdraws a lease's deadline from the log as a renewal does, but gives it no more time.</summary>
    public void WithdrawDeadline(long id)
    {
        AssumeSaved(id);
        MarkKeptAlive(id, _leases[id]);
    }

    /// <summary>Takes a lease over from an earlier leader, unless it was kept alive since.</summary>
    /// <param name="deadline">Its saved deadline; null for none.</param>
    /// <param name="grace">
    /// The least time that its holder gets to find this leader. It ends that long after the deadline at the latest, so
    /// that a series of elections can't keep a lease alive.
    /// </param>
    public void Inherit(long id, long created, TimeSpan? deadline, TimeSpan grace, TimeSpan now)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.Created != created || lease.WasKeptAlive)
        {
            return;
        }

        // Even without a deadline, one may be on its way if the service has restarted within its term.
        lease.MayBeSaved = true;
        if (deadline is { } saved)
        {
            lease.ExpiresAt = Earlier(now + lease.Ttl, Later(saved, Earlier(now, saved) + grace));
            _due.Enqueue(id, lease.ExpiresAt);
            _unsaved.Remove(id);
        }
    }

    public List<LeaseDeadline> Withdrawals(int maxCount) =>
        [.. _withdrawing.Take(maxCount).Select(id => new LeaseDeadline(id, _leases[id].Created, Ms: 0))];

    /// <summary>
    /// Takes the deadlines to save next, on a lease clock that is ahead by <paramref name="offset"/>.
    /// </summary>
    public List<LeaseDeadline> TakeUnsaved(TimeSpan now, TimeSpan offset, int maxCount)
    {
        List<LeaseDeadline> taken = [];
        foreach (var id in _unsaved.TakeWhile(_ => taken.Count < maxCount))
        {
            var lease = _leases[id];
            var isQuiet = !lease.WasKeptAlive || lease.ExpiresAt - lease.Ttl + QuietTime <= now;
            if (isQuiet && lease.Holds == 0 && !_withdrawing.Contains(id))
            {
                lease.MayBeSaved = true;
                var ms = (long)Math.Ceiling((lease.ExpiresAt + offset).TotalMilliseconds);
                taken.Add(new(id, lease.Created, Math.Max(1, ms)));
            }
        }

        _unsaved.ExceptWith(taken.Select(static deadline => deadline.Id));
        return taken;
    }

    /// <summary>Records the outcome of a checkpoint. The next one repeats whatever may not be applied.</summary>
    public void Conclude(IEnumerable<LeaseDeadline> deadlines, bool isApplied)
    {
        foreach (var (id, _, ms) in deadlines.Where(deadline => _leases.ContainsKey(deadline.Id)))
        {
            if (!isApplied)
            {
                _unsaved.Add(id);
            }
            else if (ms == 0)
            {
                _leases[id].MayBeSaved = false;
                _withdrawing.Remove(id);
            }
        }
    }

    private static TimeSpan Earlier(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private void MarkKeptAlive(long id, Entry lease)
    {
        lease.WasKeptAlive = true;
        _unsaved.Add(id);
        if (lease.MayBeSaved)
        {
            _withdrawing.Add(id);
        }
    }
}
