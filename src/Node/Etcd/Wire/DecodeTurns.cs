using RaftCluster.Node.Api;

namespace RaftCluster.Node.Etcd.Wire;

/// <summary>
/// Gives compressed and long messages their turns, equally for each caller. They cost the node far more than their
/// sender, and a long one holds a thread for up to a second. So together they get one long message at a time.
/// </summary>
internal sealed class DecodeTurns
{
    /// <summary>The cost up to which a message needs no turn. A cost is in bytes of plain protobuf.</summary>
    public const int Small = 64 << 10;

    /// <summary>The cost of a compressed byte: Deflate's highest ratio.</summary>
    public const long OfCompressed = 1032;

    /// <summary>The cost of a byte of JSON.</summary>
    public const long OfJson = 8;

    private readonly FairQueue<string> _queue = new(GrpcFrames.LongestMessage);

    /// <summary>Decodes a message in its turn.</summary>
    /// <param name="caller">Who shares the turns.</param>
    /// <param name="cost">What the message may cost.</param>
    /// <param name="decode">Does the work.</param>
    /// <param name="stop">Ends the wait.</param>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<T> RunAsync<T>(string caller, long cost, Func<T> decode, CancellationToken stop)
    {
        using var permit = await _queue.AcquireAsync(caller, Math.Min(cost, GrpcFrames.LongestMessage), stop);

        // The thread that has received the message also serves other connections.
        await Task.Yield();
        return decode();
    }

    /// <summary>Decodes short JSON at once, and long JSON in the caller's turn.</summary>
    public ValueTask<T> DecodeJsonAsync<T>(string caller, int length, Func<T> decode, CancellationToken stop) =>
        length * OfJson <= Small ? new(decode()) : RunAsync(caller, length * OfJson, decode, stop);
}
