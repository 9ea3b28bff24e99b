using System.Diagnostics;

namespace RaftCluster.Tests;

/// <summary>
/// Waits for a condition that nothing signals, such as the state of another process, by asking again and again.
/// </summary>
internal static class Eventually
{
    /// <summary>How long a wait of a test may take. Only a fault reaches it, also on a busy machine.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(4);

    /// <summary>Asks until there is an answer.</summary>
    /// <param name="what">What is waited for: the message when it does not come.</param>
    /// <param name="ask">The answer; null for not yet.</param>
    /// <param name="otherwise">Says what is there instead, for the message.</param>
    /// <param name="limit">Replaces <see cref="Limit"/>, for work that takes minutes even on a quiet machine.</param>
    public static async Task<T> HasAsync<T>(
        string what,
        Func<Task<T?>> ask,
        Func<string>? otherwise = null,
        TimeSpan? limit = null
    )
        where T : class
    {
        limit ??= Limit;
        var begun = Stopwatch.GetTimestamp();
        while (true)
        {
            if (await ask() is { } answer)
            {
                return answer;
            }

            if (Stopwatch.GetElapsedTime(begun) > limit)
            {
                var instead = otherwise is null ? "" : $"; instead: {otherwise()}";
                Assert.Fail($"not within {limit.Value.TotalSeconds} s: {what}{instead}");
            }

            // A long wait asks less often: each answer takes the processor from what is waited for.
            var pause = Math.Clamp(Stopwatch.GetElapsedTime(begun).TotalMilliseconds / 16, 10, 250);
            await Task.Delay(TimeSpan.FromMilliseconds(pause), TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Asks until it is so.</summary>
    public static Task HoldsAsync(
        string what,
        Func<Task<bool>> ask,
        Func<string>? otherwise = null,
        TimeSpan? limit = null
    ) => HasAsync(what, async () => await ask() ? "so" : null, otherwise, limit);

    /// <summary>Looks until it is so.</summary>
    public static Task HoldsAsync(string what, Func<bool> isSo) => HoldsAsync(what, () => Task.FromResult(isSo()));
}
