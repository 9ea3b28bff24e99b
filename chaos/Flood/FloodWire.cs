using System.Buffers.Binary;
using System.Net;
using System.Text;
using RaftCluster.Chaos.Documents;

namespace RaftCluster.Chaos.Flood;

/// <summary>The subset of protobuf, gRPC and Yjs that the floods need. All use .NET's 7-bit integers.</summary>
internal static class FloodWire
{
    /// <summary>A field of bytes or a message.</summary>
    public static byte[] Field(int number, byte[] value) =>
        [.. Number((number << 3) | 2), .. Number(value.Length), .. value];

    /// <summary>A field of text.</summary>
    public static byte[] Field(int number, string value) => Field(number, Encoding.UTF8.GetBytes(value));

    /// <summary>A field of a number.</summary>
    public static byte[] Field(int number, long value) => [.. Number(number << 3), .. Number(value)];

    /// <summary>The body of a call with one message.</summary>
    public static HttpContent Unary(byte[] message) => new ByteArrayContent(Frame(message));

    /// <summary>The body of a call that sends messages, and then stays open.</summary>
    public static HttpContent Streaming(params IEnumerable<byte[]> messages) =>
        new UnfinishedContent([.. messages.SelectMany(Frame)]);

    /// <summary>A body that never ends.</summary>
    public static HttpContent Unfinished(byte[] start) => new UnfinishedContent(start);

    /// <summary>A JSON body.</summary>
    public static HttpContent Json(string json) => new StringContent(json, null, "application/json");

    /// <summary>An update that appends letters to a text.</summary>
    public static byte[] Letters(long client, long clock, int count) =>
        YjsWire.Message(
            [YjsWire.Sync, YjsWire.Update],
            [
                1,
                1,
                .. Number(client),
                .. Number(clock),
                4,
                1,
                1,
                (byte)'t',
                .. Number(count),
                .. Enumerable.Repeat((byte)'a', count),
                0,
            ]
        );

    /// <summary>
    /// An update that removes 60 scattered letters of each client. It takes far more memory in a room than its length.
    /// </summary>
    public static byte[] Removals(int clients)
    {
        byte[] ranges = [60, .. Enumerable.Range(0, 60).SelectMany(static at => new byte[] { (byte)(2 * at), 1 })];
        var removals = Enumerable.Range(1000, clients).SelectMany(client => Number(client).Concat(ranges));
        return YjsWire.Message([YjsWire.Sync, YjsWire.Update], [0, .. Number(clients), .. removals]);
    }

    private static byte[] Frame(byte[] message)
    {
        byte[] frame = [0, 0, 0, 0, 0, .. message];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), message.Length);
        return frame;
    }

    private static byte[] Number(long value)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write7BitEncodedInt64(value);
        return bytes.ToArray();
    }

    private sealed class UnfinishedContent(byte[] start) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, CancellationToken.None);

        protected override async Task SerializeToStreamAsync(
            Stream stream,
            TransportContext? context,
            CancellationToken cancellationToken
        )
        {
            await stream.WriteAsync(start, cancellationToken);
            await stream.FlushAsync(cancellationToken);
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
