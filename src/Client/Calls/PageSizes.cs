namespace RaftCluster.Client;

/// <summary>Adapts the page size of a listing to the size of its rows, aiming at about 1 MiB per page.</summary>
/// <param name="specified">The page size that the caller specified; null to adapt it.</param>
internal sealed class PageSizes(int? specified)
{
    /// <summary>A larger response is abandoned, and requested again in smaller pages.</summary>
    internal const int MaxResponseLength = 16 << 20;

    private const int First = 256;
    private const int TargetBytes = 1 << 20;
    private const int MaxRows = 100_000;

    /// <summary>A page is at most this many times as large as the last one, because later rows may be longer.</summary>
    private const long MaxGrowth = 8;

    private const int ShrinkDivisor = 16;

    /// <summary>The size of the next page, in rows.</summary>
    internal int Next { get; private set; } = specified ?? First;

    /// <summary>
    /// The maximum response size in bytes; null for no limit. There is none if the page can't be made smaller, because
    /// the caller has specified its size, or it has one row.
    /// </summary>
    internal int? Max => specified is null && Next > 1 ? MaxResponseLength : null;

    /// <summary>Adjusts the size after a page was read.</summary>
    internal void RecordPage(int rows, int bytes)
    {
        if (specified is null && rows > 0)
        {
            var rowsForTarget = (long)TargetBytes * rows / Math.Max(1, bytes);
            Next = (int)Math.Clamp(rowsForTarget, 1, Math.Min(MaxRows, MaxGrowth * Next));
        }
    }

    /// <summary>Reduces the size after a response exceeded <see cref="Max"/>.</summary>
    internal void WasTooLong() => Next = Math.Max(1, Next / ShrinkDivisor);
}

internal sealed class ResponseTooLongException : Exception;
