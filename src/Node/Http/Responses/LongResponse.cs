using System.Text.Json;

namespace RaftCluster.Node.Http;

/// <summary>Sends a response that is built completely in memory, and may be long.</summary>
internal static class LongResponse
{
    /// <summary>
    /// Added to the estimate. The JSON writer requests this much free space at a time, and would otherwise make the
    /// buffer double near the end.
    /// </summary>
    private const int WriterHeadroom = 4096;

    /// <summary>The buffer starts no larger than this, whatever the estimate. It grows if the response does.</summary>
    private const int MaxInitialCapacity = 64 << 20;

    /// <summary>
    /// Ends a response of an estimated length. The memory is reserved in the budget before it is allocated.
    /// </summary>
    public static ValueTask EndAsync(Call call, Action<Utf8JsonWriter> write, long length) =>
        call.ReserveResponseOrReject(length) is { } rejection
            ? call.RejectAsync(rejection)
            : call.EndJsonAsync(write, (int)Math.Min(length + WriterHeadroom, MaxInitialCapacity));
}
