using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Encodes and decodes the frames (batches) that replicas exchange. After the common header, the body is
/// <c>checksum:u64, length:i32, the sender's gossip state, count:i32</c>, and that many requests or responses.
/// docs/internals/formats/peer.md has the format.
/// </summary>
internal static class ReplicaFrames
{
    private const string WrongChecksum = "a message between replicas has a wrong checksum";

    /// <summary>A response is <c>kind:u8, completeness:u8, length:i32, record</c>.</summary>
    private const int MinResponseLength = sizeof(byte) + sizeof(byte) + sizeof(int);

    public static byte[] EncodeRequests(ReadOnlySpan<byte> gossipState, IReadOnlyList<ReplicaRequest> requests)
    {
        var length = Frame.HeadLength + PrefixLengthOf(gossipState);
        foreach (var request in requests)
        {
            length += request.Length;
        }

        var frame = new byte[length];
        var body = WritePrefix(frame, FrameKind.Copies, gossipState, requests.Count);
        foreach (var request in requests)
        {
            body.U8((byte)request.Kind);
            body.U16(checked((ushort)request.StorageKey.Length));
            body.Bytes(request.StorageKey);
            body.U64(request.Argument);
            body.LongBytes(request.Record.Span);
        }

        Frame.WriteChecksum(frame);
        return frame;
    }

    /// <summary>Reads requests; their records are slices of <paramref name="body"/>, which they keep alive.</summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (ReadOnlyMemory<byte> State, ReplicaRequest[] Requests) DecodeRequests(ReadOnlyMemory<byte> body)
    {
        var reader = Frame.ReadChecked(body.Span, WrongChecksum);
        var gossipState = reader.LongSliceOf(body);
        var requests = new ReplicaRequest[reader.Count(minItemBytes: ReplicaRequest.FixedLength)];
        for (var at = 0; at < requests.Length; at++)
        {
            var kind = (ReplicaRequestKind)reader.U8();
            var storageKey = reader.Slice(reader.U16()).ToArray();
            requests[at] = new ReplicaRequest(kind, storageKey, reader.U64(), reader.LongSliceOf(body));
        }

        return (gossipState, requests);
    }

    public static byte[] EncodeResponses(ReadOnlySpan<byte> gossipState, IReadOnlyList<ReplicaResponse> responses)
    {
        var length = Frame.HeadLength + PrefixLengthOf(gossipState);
        foreach (var response in responses)
        {
            length += MinResponseLength + response.Record.Length;
        }

        var frame = new byte[length];
        var body = WritePrefix(frame, FrameKind.CopiesReply, gossipState, responses.Count);
        foreach (var response in responses)
        {
            body.U8((byte)response.Kind);
            body.U8((byte)response.Completeness);
            body.LongBytes(response.Record.Span);
        }

        Frame.WriteChecksum(frame);
        return frame;
    }

    /// <summary>
    /// Reads the responses to <paramref name="count"/> requests. It copies them, so <paramref name="body"/> can be
    /// reused.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (byte[] State, ReplicaResponse[] Answers) DecodeResponses(ReadOnlyMemory<byte> body, int count)
    {
        var reader = Frame.ReadChecked(body.Span, WrongChecksum);
        var gossipState = reader.LongBytes();
        var responses = new ReplicaResponse[reader.Count(minItemBytes: MinResponseLength)];
        if (responses.Length != count)
        {
            throw new InvalidDataException($"a replica sent {responses.Length} responses to {count} requests");
        }

        for (var at = 0; at < responses.Length; at++)
        {
            var kind = (ReplicaResponseKind)reader.U8();
            var completeness = (Completeness)reader.U8();
            responses[at] = new ReplicaResponse(kind, reader.LongBytes()) { Completeness = completeness };
        }

        return (gossipState, responses);
    }

    /// <summary>Writes all that precedes the items but the checksum, and returns the writer of the rest.</summary>
    private static SpanWriter WritePrefix(
        byte[] frame,
        FrameKind kind,
        scoped ReadOnlySpan<byte> gossipState,
        int count
    )
    {
        var body = Frame.WriteHead(frame, kind);
        _ = body.Take(Frame.ChecksumLength);
        body.LongBytes(gossipState);
        body.U32((uint)count);
        return body;
    }

    /// <summary>The length of the checksum, the gossip state with its length, and the count.</summary>
    private static int PrefixLengthOf(ReadOnlySpan<byte> gossipState) =>
        Frame.ChecksumLength + sizeof(int) + gossipState.Length + sizeof(int);
}
