using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// The leases of rows whose TTL was never renewed. They end at their <see cref="RowDeadlines"/>, which are times of
/// day, so the time without a leader counts too. The lease clock still counts them, and tells how much of that time is
/// proven. <see cref="OverdueRows"/> hides their rows meanwhile, so a deletion can wait until the clock is trusted.
/// </content>
public sealed partial class LeaseService
{
    /// <summary>A century, in microseconds. No outage matters to a later deadline.</summary>
    private const long MaxTimeLeft = 36_500 * TimeSpan.MicrosecondsPerDay;

    /// <summary>Before every other expiry time, so that a lease for which a write waits ends first.</summary>
    private static readonly TimeSpan _atOnce = TimeSpan.FromDays(-1);

    /// <summary>How often a leader that holds deletions back checks whether the clock has settled.</summary>
    private static readonly TimeSpan _clockCheckInterval = TimeSpan.FromSeconds(30);

    internal OverdueRows Overdue { get; }

    /// <summary>Ends the overdue leases whose rows a transaction would see, and waits until they are gone.</summary>
    /// <returns>False if this node does not lead, or the wait is cancelled.</returns>
    internal async ValueTask<bool> EndOverdueAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation)
    {
        try
        {
            if (_consensus.HasBacklog && await ReadBarrier.WaitAsync(_consensus, cancellation) is null)
            {
                return false;
            }

            var leases = Overdue.MetBy(transaction.Span);
            if (leases.Count == 0)
            {
                return true;
            }

            if (await LoadedAsync(cancellation) is not { } tenure)
            {
                return false;
            }

            List<Task> ends = [];
            lock (_gate)
            {
                foreach (var (id, created, _) in leases)
                {
                    ends.Add(tenure.Expiries.MoveUp(id, created, _atOnce) ? tenure.WhenEnded(id) : Task.CompletedTask);
                }

                tenure.SignalDue();
            }

            await Task.WhenAll(ends).WaitAsync(cancellation);
            return !tenure.HasEnded;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private long[] WithoutOverdue(long[] ids)
    {
        using var view = _store.Read();
        return Array.FindAll(ids, id => !Overdue.Has(view, id));
    }

    /// <summary>Makes the first renewal of a row's lease go through the log, which removes its mark.</summary>
    /// <returns>The leases for which that is too late.</returns>
    private List<long> PrepareFirstRenewals(Tenure tenure, long[] ids)
    {
        using var view = _store.Read();
        List<long> late = [];
        foreach (var id in ids.Where(id => RowDeadlines.Of(view, id) is not null))
        {
            var isOverdue = Overdue.Has(view, id);
            lock (_gate)
            {
                tenure.Expiries.AssumeSaved(id);
                if (isOverdue && !tenure.Expiries.IsKeptAlive(id, Now))
                {
                    late.Add(id);
                }
            }
        }

        return late;
    }

    /// <summary>Shortens the leases of rows to their deadlines, as far as the cluster's time can be trusted.</summary>
    /// <remarks>
    /// A clock that is a year ahead after a start looks like an outage of a year. So a lease that would lose more than
    /// <see cref="ClusterClock.JumpHoldTime"/> waits until the clock has run for that long without a correction. If the
    /// time jumps that far under a leader, it has not passed, and the lease is left to the lease clock.
    /// </remarks>
    /// <returns>Whether a lease waits for the clock.</returns>
    private bool ApplyRowDeadlines(Tenure tenure)
    {
        var clock = _consensus.Clock as ClusterClock;
        var jumpsInTime = clock?.Jumps ?? 0;
        var (timeOfDay, now) = (Overdue.Passed, Now);
        var (isSettled, hasJumped) = (clock?.IsSettled ?? true, clock?.Jumps > tenure.ClockJumps);

        // The time above may lack a jump that came while it was read, so the next pass must see that jump too.
        tenure.ClockJumps = jumpsInTime;
        var isWaiting = false;
        using var view = _store.Read();
        foreach (
            var (id, created, time) in RowDeadlines
                .Until(view, timeOfDay + MaxTimeLeft)
                .TakeWhile(_ => !tenure.HasEnded)
        )
        {
            var ends = now + TimeSpan.FromMicroseconds(time - timeOfDay);
            lock (_gate)
            {
                var isFar = tenure.Expiries.Find(id, now)?.Ends - ends > ClusterClock.JumpHoldTime;
                if (isFar && hasJumped)
                {
                    tenure.Expiries.WithdrawDeadline(id);
                }
                else if (isFar && !isSettled)
                {
                    isWaiting = true;
                }
                else if (tenure.Expiries.MoveUp(id, created, ends))
                {
                    ScheduleTimer();
                }
            }
        }

        return isWaiting;
    }
}
