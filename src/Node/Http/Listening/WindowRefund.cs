using System.Buffers;
using System.Buffers.Binary;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Returns bytes to the flow control window of an HTTP/2 connection. The server does that for the data that it reads,
/// but not for what <see cref="LateData"/> hides from it. Without a refund, the client would soon be unable to send.
/// </summary>
/// <param name="wakeSender">Makes the connection's sender call <see cref="WriteTo"/>.</param>
internal sealed class WindowRefund(Action wakeSender)
{
    private long _owedBytes;

    /// <summary>The header of a WINDOW_UPDATE frame for the whole connection: length 4, kind 8, stream 0.</summary>
    private static ReadOnlySpan<byte> UpdateHeader => [0, 0, 4, 8, 0, 0, 0, 0, 0];

    /// <summary>Records bytes to return. Thread-safe.</summary>
    public void Add(int bytes)
    {
        _ = Interlocked.Add(ref _owedBytes, bytes);
        wakeSender();
    }

    /// <summary>Writes a frame that returns what is owed, if anything. Call it only between two frames.</summary>
    public void WriteTo(IBufferWriter<byte> output)
    {
        var owedBytes = Interlocked.Exchange(ref _owedBytes, 0);
        if (owedBytes == 0)
        {
            return;
        }

        // Only a client that ignores flow control can be owed more than a frame holds.
        Span<byte> increment = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(increment, int.CreateSaturating(owedBytes));
        output.Write(UpdateHeader);
        output.Write(increment);
    }
}
