using System.Diagnostics;

namespace RaftCluster.Client;

/// <summary>
/// Keeps a lease alive: at a third of its time a new keep-alive, so that two more tries fit before it ends. What the node
/// counts begins after the request went out, so a time counted from then can only be too short, and "lost" is never said
/// too late, whatever the network did.
/// </summary>
internal sealed class LeaseKeeper : IDisposable
{
    private static readonly TimeSpan _shortestPause = TimeSpan.FromMilliseconds(1);

    private readonly LeaseClient _leases;
    private readonly long _id;
    private readonly TimeSpan _timeToLive;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ITimer _end;
    private long _countedFrom;
    private int _stopped;

    internal LeaseKeeper(LeaseClient leases, long id, TimeSpan timeToLive, long countedFrom, string? session)
    {
        Session = session;
        (_leases, _id, _timeToLive, _time, _countedFrom) = (leases, id, timeToLive, leases.RenewalTime, countedFrom);
        Lost = _lost.Token;
        _end = _time.CreateTimer(static keeper => ((LeaseKeeper)keeper!).AtEnd(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        SetEnd();
        // The caller's context, its trace above all, must not last as long as the lease.
        using (ExecutionContext.SuppressFlow())
        {
            _ = KeepAsync(_stop.Token);
        }
    }

    internal CancellationToken Lost { get; }

    /// <summary>
    /// The session token of the grant. It ties the id to one history, since a restore gives ids out again.
    /// </summary>
    internal string? Session { get; }

    /// <summary>Ends the keeping, but not the lease.</summary>
    /// <returns>Whether it was this call that ended it.</returns>
    internal bool Stop()
    {
        if (Interlocked.Exchange(ref _stopped, 1) == 1)
        {
            return false;
        }

        // Nobody waits for a keep-alive that is under way: the caller would go on on the renewal's thread.
        _stop.Cancel();
        _end.Dispose();
        _stop.Dispose();
        return true;
    }

    public void Dispose() => _ = Stop();

    private async Task KeepAsync(CancellationToken stop)
    {
        var pause = (_timeToLive / 3) - Elapsed;
        try
        {
            while (true)
            {
                // Even a renewal that is due goes through the timer, and so off the thread of the caller.
                await Task.Delay(pause > _shortestPause ? pause : _shortestPause, _time, stop).ConfigureAwait(false);
                var left = _timeToLive - Elapsed;
                if (left <= TimeSpan.Zero || Lost.IsCancellationRequested)
                {
                    Lose();
                    return;
                }

                try
                {
                    // Half of what is left, so that a node that keeps silent does not use it all up.
                    if (await RenewAsync(left / 2, stop) is not { } sentAt)
                    {
                        Lose();
                        return;
                    }

                    Volatile.Write(ref _countedFrom, sentAt);
                    SetEnd();
                    pause = (_timeToLive / 3) - Elapsed;
                }
                catch (Exception) when (!stop.IsCancellationRequested)
                {
                    // Nobody served it: tried again until the time is over, which ends the lease here whatever the cause was.
                    pause = _timeToLive / 20;
                }
            }
        }
        catch (Exception) when (stop.IsCancellationRequested)
        {
            // Stopped.
        }
    }

    private async Task<long?> RenewAsync(TimeSpan patience, CancellationToken stop)
    {
        // Whoever moves a test's clock lends its thread, but not its trace.
        Activity.Current = null;
        return await _leases.KeepAsync(_id, patience, Session, stop);
    }

    private TimeSpan Elapsed => _time.GetElapsedTime(Volatile.Read(ref _countedFrom));

    private void SetEnd() => _ = _end.Change(Positive(_timeToLive - Elapsed), Timeout.InfiniteTimeSpan);

    private void AtEnd()
    {
        // A keep-alive may have come while the timer fired, and a timer may fire a little early.
        if (Elapsed < _timeToLive)
        {
            SetEnd();
        }
        else
        {
            Lose();
        }
    }

    private void Lose()
    {
        if (Volatile.Read(ref _stopped) == 0)
        {
            // Not on this thread: what those who wait for it do is theirs.
            _ = _lost.CancelAsync();
        }
    }

    private static TimeSpan Positive(TimeSpan time) => time > TimeSpan.Zero ? time : TimeSpan.Zero;
}
