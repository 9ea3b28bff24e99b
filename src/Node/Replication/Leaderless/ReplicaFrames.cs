using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Encodes and decodes the frames that replicas exchange. After the header of all peer frames, the body is
/// <c>checksum:u64, length:i32, the sender's gossip state, count:i32</c>, and that many requests or responses.
/// docs/internals/formats/peer.md has the format.
/// </summary>
internal static class ReplicaFrames
{
    /// <summary>A request is <c>kind:u8, key length:u16, key, argument:u64, length:i32, record</c>.</summary>
    private const int MinRequestLength = 1 + 2 + 8 + 4;

    /// <summary>A response is <c>kind:u8, completeness:u8, length:i32, record</c>.</summary>
    private const int MinResponseLength = 1 + 1 + 4;

    /// <summary>Writes a frame of requests.</summary>
    /// <param name="gossipState">The sender's <see cref="GossipState"/>.</param>
    /// <param name="requests">The requests.</param>
    public static byte[] EncodeRequests(ReadOnlySpan<byte> gossipState, IReadOnlyList<ReplicaRequest> requests)
    {
        // After the header: the checksum (8), the length of the gossip state (4), that state, and the count (4).
        var length = Frame.HeadLength + 8 + 4 + gossipState.Length + 4;
        foreach (var request in requests)
        {
            length += request.Length;
        }

        var frame = new byte[length];
        Frame.WriteHead(frame, FrameKind.Copies, length - Frame.HeadLength);
        var body = frame.AsSpan(Frame.HeadLength);
        var rest = WritePrefix(body, gossipState, requests.Count);
        foreach (var request in requests)
        {
            rest[0] = (byte)request.Kind;
            BinaryPrimitives.WriteUInt16LittleEndian(rest[1..], checked((ushort)request.StorageKey.Length));
            request.StorageKey.CopyTo(rest[3..]);
            rest = rest[(3 + request.StorageKey.Length)..];
            BinaryPrimitives.WriteUInt64LittleEndian(rest, request.Argument);
            BinaryPrimitives.WriteInt32LittleEndian(rest[8..], request.Record.Length);
            request.Record.Span.CopyTo(rest[12..]);
            rest = rest[(12 + request.Record.Length)..];
        }

        WriteChecksum(body);
        return frame;
    }

    /// <summary>Reads requests; their records are slices of <paramref name="body"/>, which they keep alive.</summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (ReadOnlyMemory<byte> State, ReplicaRequest[] Requests) DecodeRequests(ReadOnlyMemory<byte> body)
    {
        var reader = VerifyChecksum(body.Span);
        var stateLength = reader.Length();
        var gossipState = body.Slice(reader.Position, reader.Bytes(stateLength).Length);
        var requests = new ReplicaRequest[reader.Count(MinRequestLength)];
        for (var at = 0; at < requests.Length; at++)
        {
            var kind = (ReplicaRequestKind)reader.Byte();
            var storageKey = reader.Bytes(reader.UInt16()).ToArray();
            var argument = reader.UInt64();
            var length = reader.Length();
            requests[at] = new ReplicaRequest(kind, storageKey, argument, body.Slice(reader.Position, length));
            reader.Skip(length);
        }

        return (gossipState, requests);
    }

    /// <summary>Writes a frame of responses.</summary>
    public static byte[] EncodeResponses(ReadOnlySpan<byte> gossipState, IReadOnlyList<ReplicaResponse> responses)
    {
        // After the header: the checksum (8), the length of the gossip state (4), that state, and the count (4).
        var length = Frame.HeadLength + 8 + 4 + gossipState.Length + 4;
        foreach (var response in responses)
        {
            length += MinResponseLength + response.Record.Length;
        }

        var frame = new byte[length];
        Frame.WriteHead(frame, FrameKind.CopiesReply, length - Frame.HeadLength);
        var body = frame.AsSpan(Frame.HeadLength);
        var rest = WritePrefix(body, gossipState, responses.Count);
        foreach (var response in responses)
        {
            rest[0] = (byte)response.Kind;
            rest[1] = (byte)response.Completeness;
            BinaryPrimitives.WriteInt32LittleEndian(rest[2..], response.Record.Length);
            response.Record.Span.CopyTo(rest[MinResponseLength..]);
            rest = rest[(MinResponseLength + response.Record.Length)..];
        }

        WriteChecksum(body);
        return frame;
    }

    /// <summary>Reads the responses to some requests; nothing of <paramref name="body"/> is kept.</summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (byte[] State, ReplicaResponse[] Answers) DecodeResponses(ReadOnlyMemory<byte> body, int count)
    {
        var reader = VerifyChecksum(body.Span);
        var gossipState = reader.Bytes(reader.Length()).ToArray();
        var responses = new ReplicaResponse[reader.Count(MinResponseLength)];
        if (responses.Length != count)
        {
            throw new InvalidDataException($"{responses.Length} responses to {count} requests");
        }

        for (var at = 0; at < responses.Length; at++)
        {
            var reply = (ReplicaResponseKind)reader.Byte();
            var completeness = (Completeness)reader.Byte();
            responses[at] = new ReplicaResponse(reply, reader.Bytes(reader.Length()).ToArray())
            {
                Completeness = completeness,
            };
        }

        return (gossipState, responses);
    }

    /// <summary>
    /// Writes the gossip state and the count, after the space for the checksum, and returns the rest of the body.
    /// </summary>
    private static Span<byte> WritePrefix(Span<byte> body, ReadOnlySpan<byte> gossipState, int count)
    {
        BinaryPrimitives.WriteInt32LittleEndian(body[8..], gossipState.Length);
        gossipState.CopyTo(body[12..]);
        BinaryPrimitives.WriteInt32LittleEndian(body[(12 + gossipState.Length)..], count);
        return body[(16 + gossipState.Length)..];
    }

    private static void WriteChecksum(Span<byte> body) =>
        BinaryPrimitives.WriteUInt64LittleEndian(body, XxHash3.HashToUInt64(body[8..]));

    private static FrameReader VerifyChecksum(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        return reader.UInt64() == XxHash3.HashToUInt64(body[8..])
            ? reader
            : throw new InvalidDataException("a frame between replicas has a wrong checksum");
    }
}
