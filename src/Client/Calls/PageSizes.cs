namespace RaftCluster.Client;

/// <summary>Adapts the page size of a listing to the size of its rows, aiming at about 1 MiB per page.</summary>
/// <param name="stated">The page size that the caller specified; null to adapt it.</param>
internal sealed class PageSizes(int? stated)
{
    /// <summary>A larger response is abandoned, and requested again in smaller pages.</summary>
    internal const int LongestAnswer = 16 << 20;

    private const int First = 256;
    private const int WantedBytes = 1 << 20;
    private const int MostRows = 100_000;

    /// <summary>The size of the next page.</summary>
    internal int Next { get; private set; } = stated ?? First;

    /// <summary>The maximum response size in bytes; null for no limit.</summary>
    internal int? Longest => stated is null && Next > 1 ? LongestAnswer : null;

    /// <summary>Adjusts the size after a page was read.</summary>
    internal void Took(int rows, int bytes)
    {
        if (stated is null && rows > 0)
        {
            Next = (int)Math.Clamp((long)WantedBytes * rows / Math.Max(1, bytes), 1, Math.Min(MostRows, 8L * Next));
        }
    }

    /// <summary>Reduces the size after a response exceeded <see cref="Longest"/>.</summary>
    internal void WasTooLong() => Next = Math.Max(1, Next / 16);
}

/// <summary>A response exceeded the call's size limit.</summary>
internal sealed class AnswerTooLongException : Exception;
