namespace RaftCluster.Tests;

/// <summary>Wakes the tasks that wait for a change of something in the tests' process.</summary>
internal sealed class ChangeSignal
{
    private TaskCompletionSource _next = New();

    /// <summary>Completes at the next change. Take it before reading the state, so that no change is missed.</summary>
    public Task Next => Volatile.Read(ref _next).Task;

    /// <summary>
    /// Checks a condition now and after each signal, and fails if it is still false at <see cref="Eventually.Limit"/>.
    /// </summary>
    /// <param name="what">What is waited for, for the message.</param>
    /// <param name="signals">One of them must follow every change of what the condition reads.</param>
    /// <param name="holds">The condition.</param>
    public static async Task WhenAsync(string what, IReadOnlyList<ChangeSignal> signals, Func<Task<bool>> holds)
    {
        var cancellation = TestContext.Current.CancellationToken;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(Eventually.Limit);
        while (true)
        {
            var changes = signals.Select(static signal => signal.Next).ToList();
            if (await holds())
            {
                return;
            }

            try
            {
                await Task.WhenAny(changes).WaitAsync(limit.Token);
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                Assert.Fail($"not within {Eventually.Limit.TotalSeconds} s: {what}");
            }
        }
    }

    /// <summary>Wakes all waiters. Call it after the change has become visible.</summary>
    public void Raise() => Interlocked.Exchange(ref _next, New()).TrySetResult();

    private static TaskCompletionSource New() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
