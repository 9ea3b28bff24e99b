using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <content>
/// Carries the remaining times of leases from one leader to the next, by <see cref="LeaseCheckpoint"/>. For example, a
/// lease of 60 s is granted at second 100 of the lease clock, and its deadline 160 is saved. The leader fails after its
/// checkpoint of second 140. The next leader continues the clock from there, and ends the lease after 20 s.
/// </content>
public sealed partial class LeaseService
{
    private const int MaxDeadlinesPerEntry = 1024;

    /// <summary>A change of leader loses the time since the last checkpoint.</summary>
    internal static readonly TimeSpan CheckpointInterval = TimeSpan.FromSeconds(1);

    /// <summary>While no lease expires within this time, the clock alone is saved less often.</summary>
    private static readonly TimeSpan _distantExpiry = TimeSpan.FromHours(1);

    /// <summary>The least time that a new leader gives the holder of a lease or a lock.</summary>
    internal static readonly TimeSpan HolderGrace = TimeSpan.FromSeconds(5);

    /// <summary>The same for a row whose own TTL was renewed, and which must not outlive its time.</summary>
    internal static readonly TimeSpan RowGrace = TimeSpan.FromSeconds(2);

    // It outlasts a tenure, whose last checkpoint may still be in flight when the service restarts in the same term.
    private long _sequence;

    /// <inheritdoc cref="LeaseClock.Epoch"/>
    public long Epoch { get; init; }

    /// <summary>How long after the last log entry a lease with this TTL can have been renewed.</summary>
    internal static TimeSpan LongestSilence(TimeSpan ttl) =>
        CheckpointInterval + (ttl > _distantExpiry ? LeaseExpiries.QuietTime : TimeSpan.Zero);

    /// <summary>A lease's saved deadline on the scale of <see cref="Now"/>; null for none.</summary>
    private TimeSpan? SavedDeadline(Tenure tenure, IRowReader view, long id) =>
        LeaseCheckpoint.DeadlineOf(view, id, Epoch) is { } ms
            ? TimeSpan.FromMilliseconds(ms) - tenure.ClockOffset
            : null;

    /// <summary>Whether a renewal would have to withdraw a saved deadline, which a read-only node can't do.</summary>
    private bool IsRenewalBlocked(Tenure tenure, long id) => _consensus.IsReadOnly && tenure.Expiries.MayBeSaved(id);

    /// <summary>
    /// Waits until the log has no deadline for these leases, no entry can be added, or the caller gives up.
    /// </summary>
    private async ValueTask WithdrawAsync(Tenure tenure, long[] ids, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            Task checkpoint;
            lock (_gate)
            {
                if (!Leads(tenure) || _consensus.IsReadOnly || !ids.Any(tenure.Expiries.IsWithdrawing))
                {
                    return;
                }

                checkpoint = tenure.RequestCheckpoint();
            }

            await checkpoint
                .WaitAsync(cancellation)
                .ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );
        }
    }

    /// <summary>Proposes a checkpoint in each interval, and at once for renewals that wait.</summary>
    private async Task CheckpointAsync(Tenure tenure)
    {
        var isDue = true;
        using var timer = _time.CreateTimer(_ => MarkDue(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        while (true)
        {
            // Only a due checkpoint looks for deadlines to save, because that visits all leases that are being renewed.
            var saves = tenure.Loaded.IsCompleted && Interlocked.Exchange(ref isDue, false);
            if (saves)
            {
                timer.Change(CheckpointInterval, Timeout.InfiniteTimeSpan);
            }

            if (_consensus.IsReadOnly)
            {
                SkipCheckpoint(tenure);
            }
            else if (NextCheckpoint(tenure, saves) is { } checkpoint)
            {
                if (!await TryCommitAsync(tenure, checkpoint))
                {
                    await Task.Delay(Pause, _time, tenure.Cancellation);
                }
                else if (checkpoint.Deadlines.Count >= MaxDeadlinesPerEntry)
                {
                    MarkDue();
                }
            }

            _ = await tenure.CheckpointRequests.Reader.ReadAsync(tenure.Cancellation);
        }

        void MarkDue()
        {
            Volatile.Write(ref isDue, true);
            _ = tenure.CheckpointRequests.Writer.TryWrite(true);
        }
    }

    private void SkipCheckpoint(Tenure tenure)
    {
        lock (_gate)
        {
            tenure.SignalCheckpoint();

            // Expiry may still wait for the site's id, which needs an entry too.
            if (!tenure.IsExpiring && tenure.Expiries.Next <= Now)
            {
                _consensus.ReportMissedExpiry();
            }
        }
    }

    private LeaseCheckpoint? NextCheckpoint(Tenure tenure, bool saves)
    {
        lock (_gate)
        {
            tenure.Cancellation.ThrowIfCancellationRequested();
            var deadlines = tenure.Expiries.Withdrawals(MaxDeadlinesPerEntry);
            deadlines.AddRange(saves ? tenure.Expiries.TakeUnsaved(Now, tenure.ClockOffset, MaxDeadlinesPerEntry) : []);
            if (deadlines.Count == 0 && !(saves && IsClockDue(tenure)))
            {
                // A renewal may wait for a lease that has ended since.
                tenure.SignalCheckpoint();
                return null;
            }

            tenure.CheckpointedAt = Now;
            var ms = (long)(Now + tenure.ClockOffset).TotalMilliseconds;
            return new LeaseCheckpoint(new LeaseClock(Epoch, tenure.Term, ++_sequence, ms), deadlines);
        }
    }

    // A failover may add the quiet time to a renewed lease anyway, so this pause does not raise that bound. The clock
    // is saved even if no deadline is, because only that tells a recovery until when leases can have been renewed.
    private bool IsClockDue(Tenure tenure) =>
        tenure.Expiries.Count > 0
        && !(tenure.Expiries.Next - Now > _distantExpiry && Now - tenure.CheckpointedAt < LeaseExpiries.QuietTime);

    private async Task<bool> TryCommitAsync(Tenure tenure, LeaseCheckpoint checkpoint)
    {
        using var limit = new CancellationTokenSource(ProposalTimeout, _time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, tenure.Cancellation);

        // The commit is enough, because the next leader applies its log before it reads deadlines.
        var isCommitted = await _consensus.TryCommitAheadAsync(Notes.Encode(checkpoint), attempt.Token);
        lock (_gate)
        {
            // In an entry of a later term, the checkpoint has had no effect.
            var isApplied = isCommitted && Leads(tenure);
            tenure.Expiries.Conclude(checkpoint.Deadlines, isApplied);
            tenure.SignalCheckpoint();
            return isApplied;
        }
    }
}
