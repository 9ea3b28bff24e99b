using System.Diagnostics;

namespace RaftCluster.Client;

/// <summary>
/// Renews a lease in the background after a third of its TTL, which leaves time for two more attempts. The TTL is
/// counted from when the request was sent, and the node starts counting later. So <see cref="Lost"/> may fire early,
/// but never late, whatever the network delay.
/// </summary>
internal sealed class LeaseRenewer : IDisposable
{
    private static readonly TimeSpan _minDelay = TimeSpan.FromMilliseconds(1);

    private readonly LeaseClient _leases;
    private readonly long _id;
    private readonly TimeSpan _timeToLive;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ITimer _expiryTimer;

    // The monotonic timestamp at which the grant or the last successful renewal was sent.
    private long _countedFrom;
    private int _stopped;

    internal LeaseRenewer(LeaseClient leases, long id, TimeSpan timeToLive, long countedFrom, string? session)
    {
        Session = session;
        _leases = leases;
        _id = id;
        _timeToLive = timeToLive;
        _time = leases.RenewalTime;
        _countedFrom = countedFrom;
        Lost = _lost.Token;
        _expiryTimer = _time.CreateTimer(
            static renewer => ((LeaseRenewer)renewer!).OnExpiryTimer(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
        ScheduleExpiry();
        // The renewals keep the caller's execution context, in which a TokenProvider finds the lease's user.
        _ = RunAsync(_stop.Token);
    }

    /// <summary>
    /// Cancelled when the lease no longer exists, its TTL has elapsed without a renewal, or its user has signed out.
    /// </summary>
    internal CancellationToken Lost { get; }

    /// <summary>
    /// The session token of the grant. It ties the lease id to one history, because a restore reuses ids.
    /// </summary>
    internal string? Session { get; }

    internal TimeSpan TimeLeft =>
        Lost.IsCancellationRequested || Volatile.Read(ref _stopped) == 1
            ? TimeSpan.Zero
            : Positive(_timeToLive - Elapsed);

    /// <summary>Stops the renewals without revoking the lease.</summary>
    /// <returns>Whether this call stopped them.</returns>
    internal bool Stop()
    {
        if (Interlocked.Exchange(ref _stopped, 1) == 1)
        {
            return false;
        }

        // Don't wait for a renewal in flight: the caller would continue on the renewal's thread.
        _stop.Cancel();
        _expiryTimer.Dispose();
        _stop.Dispose();
        return true;
    }

    public void Dispose() => _ = Stop();

    private async Task RunAsync(CancellationToken stop)
    {
        using var signOut = _leases.SignedOut.Register(SignalLost);
        var pause = (_timeToLive / 3) - Elapsed;
        try
        {
            while (true)
            {
                // Even a renewal that is due goes through the timer, and so off the thread of the caller.
                await Task.Delay(pause > _minDelay ? pause : _minDelay, _time, stop).ConfigureAwait(false);
                var left = _timeToLive - Elapsed;
                if (left <= TimeSpan.Zero || Lost.IsCancellationRequested)
                {
                    SignalLost();
                    return;
                }

                try
                {
                    // Allow half of the remaining time, so that a silent node does not use all of it.
                    if (await RenewAsync(left / 2, stop) is not { } sentAt)
                    {
                        SignalLost();
                        return;
                    }

                    Volatile.Write(ref _countedFrom, sentAt);
                    ScheduleExpiry();
                    pause = (_timeToLive / 3) - Elapsed;
                }
                catch (RaftClusterException refused) when (CallOwner.IsSignOut(refused))
                {
                    SignalLost();
                    return;
                }
                catch (Exception) when (!stop.IsCancellationRequested)
                {
                    // After any other failure, retry until the TTL has elapsed.
                    pause = _timeToLive / 20;
                }
            }
        }
        catch (Exception) when (stop.IsCancellationRequested)
        {
            // Stopped.
        }
    }

    /// <summary>Renews the lease once.</summary>
    /// <returns>The timestamp at which the successful request was sent; null if the lease does not exist.</returns>
    private async Task<long?> RenewAsync(TimeSpan timeout, CancellationToken stop)
    {
        // The caller's trace must not last as long as the lease.
        Activity.Current = null;
        return await _leases.RenewAsync(_id, timeout, Session, stop);
    }

    private TimeSpan Elapsed => _time.GetElapsedTime(Volatile.Read(ref _countedFrom));

    private void ScheduleExpiry() => _ = _expiryTimer.Change(Positive(_timeToLive - Elapsed), Timeout.InfiniteTimeSpan);

    private void OnExpiryTimer()
    {
        // A renewal may have completed while the timer fired, and a timer may fire a little early.
        if (Elapsed < _timeToLive)
        {
            ScheduleExpiry();
        }
        else
        {
            SignalLost();
        }
    }

    private void SignalLost()
    {
        if (Volatile.Read(ref _stopped) == 0)
        {
            // Run the callers' callbacks on another thread.
            _ = _lost.CancelAsync();
        }
    }

    private static TimeSpan Positive(TimeSpan time) => time > TimeSpan.Zero ? time : TimeSpan.Zero;
}
