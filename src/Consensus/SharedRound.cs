namespace RaftCluster.Node.Consensus;

/// <summary>
/// Shares one confirmation round among all callers that wait when it starts. A round gets the read index for
/// linearizable reads, or null if no leader confirms one. A caller that arrives during a round waits for the next one,
/// because the running round's responses may be older than its call. Where <see cref="Pacing"/> allows it, the next
/// round does not wait for the end of the running one.
/// </summary>
internal sealed class SharedRound
{
    private readonly Func<Task<long?>> _round;
    private readonly Lock _gate = new();
    private readonly Pacer _pacer;

    // The result of the round that starts next, which all waiting callers share; null while none waits.
    private TaskCompletionSource<long?>? _next;

    /// <param name="round">Runs one round. Its exception is passed to the round's waiters.</param>
    public SharedRound(Func<Task<long?>> round, Func<TimeSpan> roundTrip)
    {
        _round = round;
        _pacer = new Pacer(roundTrip, () => RunForWaiters(hasRoundEnded: false));
    }

    /// <summary>Waits for the result of a round that begins after this call.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> JoinAsync(CancellationToken cancellation)
    {
        Task<long?>? result = null;
        lock (_gate)
        {
            if (_next is not null || !_pacer.TryStart())
            {
                _next ??= new TaskCompletionSource<long?>(TaskCreationOptions.RunContinuationsAsynchronously);
                result = _next.Task;
            }
        }

        result ??= RunAloneAsync();
        return cancellation.CanBeCanceled ? result.WaitAsync(cancellation) : result;
    }

    /// <summary>A caller that need not wait is alone in its round, so it continues without a thread switch.</summary>
    private async Task<long?> RunAloneAsync()
    {
        try
        {
            return await _round();
        }
        finally
        {
            // Run the rounds of the callers that arrived meanwhile, without delaying this one.
            RunForWaiters(hasRoundEnded: true);
        }
    }

    /// <summary>
    /// Starts the next round in the background, if callers wait for it and the pacer allows it. It is called when a
    /// round has ended, and when the pacer's gap between two rounds has passed.
    /// </summary>
    private void RunForWaiters(bool hasRoundEnded) =>
        BackgroundTasks.Forget("read index", OnFailure.EndNode, RunAsync(hasRoundEnded));

    private async Task RunAsync(bool hasRoundEnded)
    {
        // Run rounds for as long as callers wait. From the second pass on, this loop's own round has just ended.
        for (; TakeWaiters(hasRoundEnded) is { } waiting; hasRoundEnded = true)
        {
            try
            {
                waiting.SetResult(await _round());
            }
            catch (Exception broken)
            {
                waiting.SetException(broken);
            }
        }
    }

    /// <summary>
    /// Tells the pacer of a round that has ended, and claims the next round. Returns the result that its callers wait
    /// for; null if none waits, or the pacer does not allow a round yet.
    /// </summary>
    private TaskCompletionSource<long?>? TakeWaiters(bool hasRoundEnded)
    {
        lock (_gate)
        {
            if (hasRoundEnded)
            {
                _pacer.End();
            }

            return _next is not null && _pacer.TryStart() ? Interlocked.Exchange(ref _next, null) : null;
        }
    }
}
