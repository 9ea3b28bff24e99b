namespace RaftCluster.Shared;

/// <summary>Exponential backoff: each delay is twice the previous one, up to a maximum.</summary>
internal static class Backoff
{
    /// <summary>The delay before the next attempt.</summary>
    /// <param name="retries">How many delays came before this one.</param>
    /// <param name="first">The first delay.</param>
    /// <param name="max">The maximum delay.</param>
    public static TimeSpan Of(int retries, TimeSpan first, TimeSpan max)
    {
        // Thirty doublings exceed any maximum that a caller would set.
        var ticks = Math.ScaleB(first.Ticks, Math.Min(retries, 30));
        return ticks < max.Ticks ? TimeSpan.FromTicks((long)ticks) : max;
    }

    /// <summary>
    /// Returns a random delay between half and all of the plain backoff, so that callers that failed together retry at
    /// different times.
    /// </summary>
    /// <param name="retries">How many delays came before this one.</param>
    /// <param name="first">The first delay.</param>
    /// <param name="max">The maximum delay.</param>
    /// <param name="spread">A random number from 0 to 1.</param>
    public static TimeSpan Of(int retries, TimeSpan first, TimeSpan max, double spread) =>
        Of(retries, first, max) * (0.5 + (0.5 * spread));

    /// <summary>The delay that follows another one, for a caller that does not count its retries.</summary>
    public static TimeSpan Next(TimeSpan previous, TimeSpan max) => Of(retries: 1, previous, max);
}
