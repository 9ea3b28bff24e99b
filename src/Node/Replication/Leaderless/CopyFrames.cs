using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Encodes and decodes the frames that replicas exchange. A frame has a checksum, the sender's <see cref="CopyFacts"/>,
/// and a batch of requests or responses. docs/internals/formats/peer.md has the format.
/// </summary>
internal static class CopyFrames
{
    private const int LeastRequest = 1 + 2 + 8 + 4;
    private const int LeastAnswer = 1 + 1 + 4;

    /// <summary>Writes a frame of requests.</summary>
    /// <param name="facts">The sender's <see cref="CopyFacts"/>.</param>
    /// <param name="requests">The requests.</param>
    public static byte[] Ask(ReadOnlySpan<byte> facts, IReadOnlyList<CopyRequest> requests)
    {
        var length = Frame.HeadLength + 8 + 4 + facts.Length + 4;
        foreach (var request in requests)
        {
            length += request.Length;
        }

        var frame = new byte[length];
        Frame.WriteHead(frame, FrameKind.Copies, length - Frame.HeadLength);
        var body = frame.AsSpan(Frame.HeadLength);
        var rest = Begin(body, facts, requests.Count);
        foreach (var request in requests)
        {
            rest[0] = (byte)request.Question;
            BinaryPrimitives.WriteUInt16LittleEndian(rest[1..], checked((ushort)request.Place.Length));
            request.Place.CopyTo(rest[3..]);
            rest = rest[(3 + request.Place.Length)..];
            BinaryPrimitives.WriteUInt64LittleEndian(rest, request.Known);
            BinaryPrimitives.WriteInt32LittleEndian(rest[8..], request.Record.Length);
            request.Record.Span.CopyTo(rest[12..]);
            rest = rest[(12 + request.Record.Length)..];
        }

        Seal(body);
        return frame;
    }

    /// <summary>Reads requests; their records are slices of <paramref name="body"/>, which they keep alive.</summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (ReadOnlyMemory<byte> Facts, CopyRequest[] Requests) ReadAsk(ReadOnlyMemory<byte> body)
    {
        var reader = Open(body.Span);
        var facts = body.Slice(reader.Position + 4, reader.Bytes(reader.Length()).Length);
        var requests = new CopyRequest[reader.Count(LeastRequest)];
        for (var at = 0; at < requests.Length; at++)
        {
            var question = (CopyQuestion)reader.Byte();
            var place = reader.Bytes(reader.UInt16()).ToArray();
            var known = reader.UInt64();
            var length = reader.Length();
            requests[at] = new CopyRequest(question, place, known, body.Slice(reader.Position, length));
            reader.Skip(length);
        }

        return (facts, requests);
    }

    /// <summary>Writes a frame of responses.</summary>
    public static byte[] Answer(ReadOnlySpan<byte> facts, IReadOnlyList<CopyAnswer> answers)
    {
        var length = Frame.HeadLength + 8 + 4 + facts.Length + 4;
        foreach (var answer in answers)
        {
            length += LeastAnswer + answer.Record.Length;
        }

        var frame = new byte[length];
        Frame.WriteHead(frame, FrameKind.CopiesReply, length - Frame.HeadLength);
        var body = frame.AsSpan(Frame.HeadLength);
        var rest = Begin(body, facts, answers.Count);
        foreach (var answer in answers)
        {
            rest[0] = (byte)answer.Reply;
            rest[1] = (byte)answer.Completeness;
            BinaryPrimitives.WriteInt32LittleEndian(rest[2..], answer.Record.Length);
            answer.Record.Span.CopyTo(rest[LeastAnswer..]);
            rest = rest[(LeastAnswer + answer.Record.Length)..];
        }

        Seal(body);
        return frame;
    }

    /// <summary>Reads the responses to some requests; nothing of <paramref name="body"/> is kept.</summary>
    /// <exception cref="InvalidDataException">The frame is corrupted or malformed.</exception>
    public static (byte[] Facts, CopyAnswer[] Answers) ReadAnswer(ReadOnlyMemory<byte> body, int count)
    {
        var reader = Open(body.Span);
        var facts = reader.Bytes(reader.Length()).ToArray();
        var answers = new CopyAnswer[reader.Count(LeastAnswer)];
        if (answers.Length != count)
        {
            throw new InvalidDataException($"{answers.Length} responses to {count} requests");
        }

        for (var at = 0; at < answers.Length; at++)
        {
            var reply = (CopyReply)reader.Byte();
var completeness = (Completeness)reader.Byte();
            answers[at] = new CopyAnswer(reply, reader.Bytes(reader.Length()).ToArray()) { Completeness = completeness };
        }

        return (facts, answers);
    }

    private static Span<byte> Begin(Span<byte> body, ReadOnlySpan<byte> facts, int count)
    {
        BinaryPrimitives.WriteInt32LittleEndian(body[8..], facts.Length);
        facts.CopyTo(body[12..]);
        BinaryPrimitives.WriteInt32LittleEndian(body[(12 + facts.Length)..], count);
        return body[(16 + facts.Length)..];
    }

    private static void Seal(Span<byte> body) => BinaryPrimitives.WriteUInt64LittleEndian(body, XxHash3.HashToUInt64(body[8..]));

    private static FrameReader Open(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        return reader.UInt64() == XxHash3.HashToUInt64(body[8..])
            ? reader
            : throw new InvalidDataException("what one replica told another was changed on its way");
    }
}
