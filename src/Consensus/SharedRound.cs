namespace RaftCluster.Node.Consensus;

/// <summary>
/// A round that proves something to everybody who waits at the moment it begins. Who comes during a round waits for the
/// next: its answers may be older than the question.
/// </summary>
/// <param name="round">One round. What it throws, those who wait for it are told.</param>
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
    /// A caller that finds no round under way is alone in its round, so it goes on without a change of threads.
    /// </summary>
    private async Task<long?> RunAloneAsync()
    {
        try
        {
            return await round().ConfigureAwait(false);
        }
        finally
        {
            BackgroundTasks.Forget("read index", OnFailure.EndNode, RunAsync());
        }
    }

    private async Task RunAsync()
    {
        while (Take() is { } waiting)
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

    private TaskCompletionSource<long?>? Take()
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
