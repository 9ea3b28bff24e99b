namespace RaftCluster.Node.Consensus;

/// <summary>
/// Shares one confirmation round among all callers that wait when it starts. A round gets the read index for
/// linearizable reads, or null if no leader confirms one. A caller that arrives during a round waits for the next one,
/// because the running round's responses may be older than its call.
/// </summary>
/// <param name="round">Runs one round. Its exception is passed to the round's waiters.</param>
internal sealed class SharedRound(Func<Task<long?>> round)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource<long?>? _next;
    private bool _running;

    /// <summary>Waits for the result of a round that begins after this call.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> JoinAsync(CancellationToken cancellation)
    {
        Task<long?>? result = null;
        lock (_gate)
        {
            if (_running)
            {
                _next ??= new TaskCompletionSource<long?>(TaskCreationOptions.RunContinuationsAsynchronously);
                result = _next.Task;
            }

            _running = true;
        }

        result ??= RunAloneAsync();
        return cancellation.CanBeCanceled ? result.WaitAsync(cancellation) : result;
    }

    /// <summary>
    /// A caller that finds no round running is alone in its round, so it continues without a thread switch.
    /// </summary>
    private async Task<long?> RunAloneAsync()
    {
        try
        {
            return await round().ConfigureAwait(false);
        }
        finally
        {
            // Run the rounds of the callers that arrived meanwhile, without delaying this one.
            BackgroundTasks.Forget("read index", OnFailure.EndNode, RunAsync());
        }
    }

    private async Task RunAsync()
    {
        while (TakeWaiters() is { } waiting)
        {
            try
            {
                waiting.SetResult(await round().ConfigureAwait(false));
            }
            catch (Exception broken)
            {
                waiting.SetException(broken);
            }
        }
    }

    /// <summary>
    /// Takes the result that the callers of the next round wait for. If none waits, it returns null, and records that
    /// no round is running.
    /// </summary>
    private TaskCompletionSource<long?>? TakeWaiters()
    {
        lock (_gate)
        {
            var taken = _next;
            _next = null;
            _running = taken is not null;
            return taken;
        }
    }
}
