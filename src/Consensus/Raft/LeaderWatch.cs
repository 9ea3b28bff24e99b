namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Lets callers wait for a leader, or for a change of leader. Consensus calls <see cref="Refresh"/> whenever the leader
/// may have changed.
/// </summary>
internal sealed class LeaderWatch(Func<Member?> leader)
{
    private readonly Func<Member?> _leader = leader;

    // Completed and replaced at each change of leader. Waiters read it before their check, so that they miss no change.
    private TaskCompletionSource _change = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Member? _seen;

    /// <summary>Ends the requests to a leader that was replaced.</summary>
    public LeaderReplacement Replacement { get; } = new(leader, TimeProvider.System);

    /// <summary>Reads the leader again, and wakes the waiters if it has changed.</summary>
    public void Refresh()
    {
        Replacement.Refresh();
        var now = _leader();
        if (Interlocked.Exchange(ref _seen, now) != now)
        {
            Interlocked.Exchange(ref _change, new(TaskCreationOptions.RunContinuationsAsynchronously)).TrySetResult();
        }
    }

    /// <summary>The leader, once there is one.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public ValueTask<Member> WaitAsync(CancellationToken cancellation) =>
        _leader() is { } known ? ValueTask.FromResult(known) : WaitSlowlyAsync(cancellation);

    /// <summary>
    /// Waits until the leader is no longer <paramref name="known"/>, but not longer than <paramref name="limit"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation)
    {
        var changed = Volatile.Read(ref _change).Task;
        if (_leader() == known)
        {
            // Reaching the limit is no error. The same leader may have become ready meanwhile, by committing an entry
            // of its own term, and nothing notifies a follower of that.
            await changed.WaitAsync(limit, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>
    /// Waits until the term that this node leads, which <paramref name="term"/> returns, differs from
    /// <paramref name="known"/>. <paramref name="limit"/> is the polling interval, and does not end the wait.
    /// </summary>
    /// <returns>That term; 0 when it leads none.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async ValueTask<long> WaitForTermAsync(
        Func<long> term,
        long known,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            var changed = Volatile.Read(ref _change).Task;
            if (term() is var now && now != known)
            {
                return now;
            }

            // Poll, because the same member may lose and regain the leadership between two checks. Each job of a
            // leader waits here all the time, on every node, so they share a timer.
            var poll = SharedTimer.DelayAsync(limit, TimeProvider.System, cancellation);
            await Task.WhenAny(changed, poll);
        }
    }

    private async ValueTask<Member> WaitSlowlyAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var changed = Volatile.Read(ref _change).Task;
            if (_leader() is { } known)
            {
                return known;
            }

            await changed.WaitAsync(cancellation);
        }
    }
}
