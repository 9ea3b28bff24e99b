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

    /// <summary>The size of the next page.</summary>
    internal int Next { get; private set; } = specified ?? First;

    /// <summary>The maximum response size in bytes; null for no limit.</summary>
    internal int? Max => specified is null && Next > 1 ? MaxResponseLength : null;

    /// <summary>Adjusts the size after a page was read.</summary>
    internal void RecordPage(int rows, int bytes)
    {
        if (specified is null && rows > 0)
        {
            Next = (int)Math.Clamp((long)TargetBytes * rows / Math.Max(1, bytes), 1, Math.Min(MaxRows, 8L * Next));
        }
    }

    /// <summary>Reduces the size after a response exceeded <see cref="Max"/>.</summary>
    internal void WasTooLong() => Next = Math.Max(1, Next / 16);
}

/// <summary>A response exceeded the call's size limit.</summary>
internal sealed class ResponseTooLongException : Exception;
