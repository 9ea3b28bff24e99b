using System.Buffers.Binary;
using System.Net;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>
/// One stream of etcd's Watch service (WatchRequest: create 1, with key 1 and watch id 7; WatchResponse: watch id 2,
/// events 11).
/// </summary>
internal sealed class WatchConnection : IDisposable
{
    private const int Stream = 1;
    private const byte WatchId = 2 << 3;
    private const byte Event = (11 << 3) | 2;

    private readonly Http2Frames _frames;
    private byte[] _received = [];

    /// <summary>Watches some rows, each by itself, and waits until the server has confirmed all.</summary>
    public WatchConnection(IPEndPoint node, Rows rows, IEnumerable<int> watched)
    {
        _frames = new Http2Frames(Http1Connection.Connect(node));
        Send(
            Http2Frames.Headers,
            Http2Frames.EndHeaders,
            GrpcRequest.FirstHeaders(node, "/etcdserverpb.Watch/Watch"u8)
        );
        foreach (var row in watched)
        {
            byte[] create =
            [
                0x0A,
                .. EtcdGrpc.Varint(rows.KeySize),
                .. rows.Key(row),
                7 << 3,
                .. EtcdGrpc.Varint(row + 1),
            ];
            byte[] request = [0x0A, .. EtcdGrpc.Varint(create.Length), .. create];
            Send(Http2Frames.Data, 0, [.. GrpcRequest.Prefix(request.Length), .. request]);
            if (Receive() != (row, 0))
            {
                throw new IOException("the server refused a watch");
            }
        }
    }

    /// <summary>Waits for the next message.</summary>
    public (int Row, int Events) Receive()
    {
        int End() => GrpcRequest.PrefixLength + BinaryPrimitives.ReadInt32BigEndian(_received.AsSpan(1));
        while (_received.Length < GrpcRequest.PrefixLength || _received.Length < End())
        {
            if (_frames.Receive() is { Kind: Http2Frames.Data } frame)
            {
                _received = [.. _received, .. frame.Payload];
            }
        }

        var (row, events) = (-1, 0);
        for (
            ReadOnlySpan<byte> message = _received.AsSpan(GrpcRequest.PrefixLength..End());
            EtcdGrpc.NextField(ref message) is var (tag, number);

        )
        {
            row = tag == WatchId ? (int)number - 1 : row;
            events += tag == Event ? 1 : 0;
        }

        _received = _received[End()..];
        return (row, events);
    }

    /// <inheritdoc/>
    public void Dispose() => _frames.Dispose();

    private void Send(byte kind, byte flags, byte[] payload)
    {
        var frame = new byte[Http2Frames.HeadLength + payload.Length];
        _ = Http2Frames.Write(frame, kind, flags, Stream, payload);
        _frames.Send(frame, kind == Http2Frames.Data ? payload.Length : 0);
    }
}
