using System.Diagnostics;
using System.Text.Json;

namespace RaftCluster.Bench.Servers;

/// <summary>Waits for servers to come up.</summary>
internal static class Until
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _soon = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Polls until the condition is true, often enough to measure the wait to within a few milliseconds.
    /// </summary>
    /// <param name="what">What is waited for, for the error message.</param>
    /// <param name="processes">Whose end ends the wait.</param>
    /// <param name="ask">The condition. A refused connection or a timeout counts as false.</param>
    /// <param name="timeLimit">How long at most.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <exception cref="IOException">It took too long, or a process ended.</exception>
    public static async Task SoonAsync(
        string what,
        IReadOnlyList<ServerProcess> processes,
        Func<Task<bool>> ask,
        TimeSpan timeLimit,
        CancellationToken stop
    )
    {
        for (var begun = Stopwatch.GetTimestamp(); ; )
        {
            foreach (var process in processes)
            {
                process.MustRun();
            }

            try
            {
                if (await ask())
                {
                    return;
                }
            }
            catch (Exception early)
                when (early is HttpRequestException
                    || (early is OperationCanceledException && !stop.IsCancellationRequested)
                )
            {
                // Not up yet: retried below.
            }

            if (Stopwatch.GetElapsedTime(begun) > timeLimit)
            {
                throw new IOException($"{what}: not within {timeLimit.TotalSeconds} s");
            }

            await Task.Delay(_soon, stop);
        }
    }

    /// <summary>Polls until there is a result.</summary>
    /// <param name="what">What is waited for, for the error message.</param>
    /// <param name="processes">Whose end ends the wait.</param>
    /// <param name="ask">Returns the result, or null to poll again. A refused connection or a broken or late response
    /// counts as null.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <exception cref="IOException">It took too long, or a process ended.</exception>
    public static async Task<T> AnsweredAsync<T>(
        string what,
        IReadOnlyList<ServerProcess> processes,
        Func<Task<T?>> ask,
        CancellationToken stop
    )
        where T : class
    {
        using var expiry = new CancellationTokenSource(TimeLimit);
        using var both = CancellationTokenSource.CreateLinkedTokenSource(expiry.Token, stop);
        while (true)
        {
            foreach (var process in processes)
            {
                process.MustRun();
            }

            try
            {
                if (await ask() is { } answer)
                {
                    return answer;
                }
            }
            catch (Exception early)
                when (early is HttpRequestException or JsonException or KeyNotFoundException
                    || (early is OperationCanceledException && !stop.IsCancellationRequested)
                )
            {
                // Not up yet: retried below.
            }

            try
            {
                await Task.Delay(Pause, both.Token);
            }
            catch (OperationCanceledException) when (!stop.IsCancellationRequested)
            {
                throw new IOException($"{what}: not within {TimeLimit.TotalSeconds} s");
            }
        }
    }
}
