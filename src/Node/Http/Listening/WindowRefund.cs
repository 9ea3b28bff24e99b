using System.Buffers;
using System.Buffers.Binary;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Sends WINDOW_UPDATE frames for an HTTP/2 connection. A client may send only as many bytes of bodies as the server
/// has granted (the flow control window). Kestrel grants more for the data that it reads, but not for the frames that
/// <see cref="LateData"/> makes it skip. Without this refund, the client would soon be unable to send.
/// </summary>
/// <param name="wakeSender">Makes the connection's sender call <see cref="WriteTo"/>.</param>
internal sealed class WindowRefund(Action wakeSender)
{
    private long _owedBytes;

    private static Http2FrameHeader UpdateOfConnection =>
        new(sizeof(int), Http2FrameKind.WindowUpdate, Flags: 0, Stream: 0);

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

        Span<byte> frame = stackalloc byte[UpdateOfConnection.FrameLength];
        UpdateOfConnection.WriteTo(frame);

        // Only a client that ignores flow control can be owed more than a frame holds.
        BinaryPrimitives.WriteInt32BigEndian(frame[Http2FrameHeader.Length..], int.CreateSaturating(owedBytes));
        output.Write(frame);
    }
}
