using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// Queues the decoding of compressed and long messages, fairly among callers. They cost the node far more than their
/// sender, and a long one holds a thread for up to a second. So the total cost in progress is limited to that of one
/// long message.
/// </summary>
internal sealed class DecodeLimiter
{
    /// <summary>
    /// The cost up to which a message is decoded without queueing. Costs are in bytes of uncompressed protobuf.
    /// </summary>
    public const int Small = 64 << 10;

    /// <summary>The cost of a compressed byte: Deflate's highest ratio.</summary>
    public const long CompressedByteCost = 1032;

    /// <summary>The cost of a byte of JSON, which is slower to decode than protobuf.</summary>
    public const long JsonByteCost = 8;

    private readonly FairQueue<string> _queue = new(GrpcFrames.MaxMessageLength);

    /// <summary>Waits for a permit, and then decodes a message.</summary>
    /// <param name="caller">The caller, among whom permits are shared fairly.</param>
    /// <param name="cost">The message's maximum cost.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<T> RunAsync<T>(string caller, long cost, Func<T> decode, CancellationToken stop)
    {
        using var permit = await _queue.AcquireAsync(caller, Math.Min(cost, GrpcFrames.MaxMessageLength), stop);

        // Decode on another thread, because the one that has received the message also serves other connections.
        await Task.Yield();
        return decode();
    }

    /// <summary>Decodes short JSON at once, and queues long JSON.</summary>
    public ValueTask<T> DecodeJsonAsync<T>(string caller, int length, Func<T> decode, CancellationToken stop) =>
        length * JsonByteCost <= Small ? new(decode()) : RunAsync(caller, length * JsonByteCost, decode, stop);
}
