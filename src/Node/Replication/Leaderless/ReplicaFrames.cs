using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Encodes and decodes the frames (batches) that replicas exchange. After the common header, the body is
/// <c>checksum:u64, length:i32, the sender's gossip state, count:i32</c>, and that many requests or responses.
/// docs/internals/formats/peer.md has the format.
/// </summary>
internal static class ReplicaFrames
{
    private const int ChecksumLength = sizeof(ulong);

    /// <summary>A response is <c>kind:u8, completeness:u8, length:i32, record</c>.</summary>
    private const int MinResponseLength = sizeof(byte) + sizeof(byte) + sizeof(int);

    /// <summary>Writes a frame of requests.</summary>
    /// <param name="gossipState">The sender's <see cref="GossipState"/>.</param>
    public static byte[] EncodeRequests(ReadOnlySpan<byte> gossipState, IReadOnlyList<ReplicaRequest> requests)
    {
        var length = Frame.HeadLength + PrefixLengthOf(gossipState);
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
            rest = WriteRequest(rest, request);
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
        var requests = new ReplicaRequest[reader.Count(minItemBytes: ReplicaRequest.FixedLength)];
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
        var length = Frame.HeadLength + PrefixLengthOf(gossipState);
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
            rest = WriteResponse(rest, response);
        }

        WriteChecksum(body);
        return frame;
    }

    /// <summary>
    /// Reads the responses to <paramref name="count"/> requests. It copies them, so <paramref name="body"/> can be
    /// reused.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (byte[] State, ReplicaResponse[] Answers) DecodeResponses(ReadOnlyMemory<byte> body, int count)
    {
        var reader = VerifyChecksum(body.Span);
        var gossipState = reader.Bytes(reader.Length()).ToArray();
        var responses = new ReplicaResponse[reader.Count(minItemBytes: MinResponseLength)];
        if (responses.Length != count)
        {
            throw new InvalidDataException($"{responses.Length} responses to {count} requests");
        }

        for (var at = 0; at < responses.Length; at++)
        {
            var kind = (ReplicaResponseKind)reader.Byte();
            var completeness = (Completeness)reader.Byte();
            responses[at] = new ReplicaResponse(kind, reader.Bytes(reader.Length()).ToArray())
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
        var rest = WriteWithLength(body[ChecksumLength..], gossipState);
        BinaryPrimitives.WriteInt32LittleEndian(rest, count);
        return rest[sizeof(int)..];
    }

    /// <summary>The length of the checksum, the gossip state with its length, and the count.</summary>
    private static int PrefixLengthOf(ReadOnlySpan<byte> gossipState) =>
        ChecksumLength + sizeof(int) + gossipState.Length + sizeof(int);

    /// <summary>Writes <c>kind:u8, key length:u16, key, argument:u64, length:i32, record</c>.</summary>
    /// <returns>The space after it.</returns>
    private static Span<byte> WriteRequest(Span<byte> rest, ReplicaRequest request)
    {
        rest[0] = (byte)request.Kind;
        rest = rest[sizeof(byte)..];
        BinaryPrimitives.WriteUInt16LittleEndian(rest, checked((ushort)request.StorageKey.Length));
        rest = rest[sizeof(ushort)..];
        request.StorageKey.CopyTo(rest);
        rest = rest[request.StorageKey.Length..];
        BinaryPrimitives.WriteUInt64LittleEndian(rest, request.Argument);
        return WriteWithLength(rest[sizeof(ulong)..], request.Record.Span);
    }

    /// <summary>Writes a response, and returns the space after it.</summary>
    private static Span<byte> WriteResponse(Span<byte> rest, ReplicaResponse response)
    {
        rest[0] = (byte)response.Kind;
        rest[1] = (byte)response.Completeness;
        return WriteWithLength(rest[2..], response.Record.Span);
    }

    /// <summary>Writes <c>length:i32, bytes</c>, and returns the space after them.</summary>
    private static Span<byte> WriteWithLength(Span<byte> rest, ReadOnlySpan<byte> bytes)
    {
        BinaryPrimitives.WriteInt32LittleEndian(rest, bytes.Length);
        bytes.CopyTo(rest[sizeof(int)..]);
        return rest[(sizeof(int) + bytes.Length)..];
    }

    private static void WriteChecksum(Span<byte> body) =>
        BinaryPrimitives.WriteUInt64LittleEndian(body, XxHash3.HashToUInt64(body[ChecksumLength..]));

    /// <summary>Checks a body's checksum, and returns a reader of what follows it.</summary>
    private static FrameReader VerifyChecksum(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        return reader.UInt64() == XxHash3.HashToUInt64(body[ChecksumLength..])
            ? reader
            : throw new InvalidDataException("a frame between replicas has a wrong checksum");
    }
}
