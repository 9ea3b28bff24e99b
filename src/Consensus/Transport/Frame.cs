using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

internal enum FrameKind : byte
{
    // The handshake: the caller's hello, and one of two responses.
    Hello = 1,
    Welcome = 2,
    Refusal = 3,
    Append = 4,
    AppendReply = 5,
    Vote = 6,
    VoteReply = 7,

    // A follower asks the leader for a read index.
    Confirm = 8,
    ConfirmReply = 9,

    // A leader asks another node to campaign at once.
    TakeOver = 10,
    TakeOverReply = 11,
    SnapshotBegin = 12,
    SnapshotChunk = 13,
    SnapshotInstall = 14,
    SnapshotReply = 15,

    // A follower forwards transactions to the leader.
    Propose = 16,
    ProposeReply = 17,

    // Sent ahead of the response while a long request is still arriving, so that the caller does not time out.
    Receiving = 18,

    // Another process responds under the caller's name, or the caller was removed. It has the sender's members.
    Excluded = 19,

    // The caller is no longer a member.
    Removed = 20,

    // A node compares its disk with another's.
    CompareDisk = 21,
    CompareDiskReply = 22,

    // A leader tells a member which read replicas to feed, and those ask that member for read indexes.
    Feed = 23,
    FeedReply = 24,
    RelayConfirm = 25,

    // Requests between the replicas of tables without a leader.
    Copies = 30,
    CopiesReply = 31,
}

/// <summary>
/// Encodes and decodes the frames between nodes: <c>length:u32 (of what follows), kind:u8, body</c>, with all numbers
/// little-endian. A connection carries one kind of request, and the responses have the order of the requests.
/// docs/internals/formats/peer.md lists the bodies.
/// </summary>
internal static partial class Frame
{
    /// <summary>The version of the peer protocol. Peers are admitted by their state versions, and all of them speak it.</summary>
    public const ushort Protocol = 10;

    /// <summary>The maximum length of a frame. A longer one is rejected before any memory is allocated.</summary>
    public const int MaximumLength = 32 << 20;

    public const int HeadLength = 5;

    public const int ChecksumLength = sizeof(ulong);

    /// <summary>The bytes of one entry before its payload: its term, its kind and the payload's length.</summary>
    public const int EntryHeadLength = 8 + 1 + 4;

    // The checksum, the term, the snapshot's id, the file's number and the offset.
    private const int ChunkHeadLength = 8 + 8 + 16 + 8 + 8;

    // The term, previous index, previous term, commit index, index of the state and number of entries; the state hash.
    private const int AppendHeadLength = (6 * 8) + 16;

    /// <summary>Builds the frame that tells the caller that it was removed from the cluster.</summary>
    /// <param name="index">The index of the committed configuration that says so.</param>
    public static byte[] Removed(long index, string message)
    {
        var text = Encoding.UTF8.GetBytes(message);
        var frame = Head(FrameKind.Removed, sizeof(long) + text.Length, out var body);
        body.I64(index);
        body.Bytes(text);
        return frame;
    }

    public static (long Index, string Message) ReadRemoved(ReadOnlySpan<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body);
        return (reader.I64(), Encoding.UTF8.GetString(reader.Rest()));
    }

    /// <summary>Builds a frame whose body is a UTF-8 text.</summary>
    public static byte[] Text(FrameKind kind, string message) => Of(kind, Encoding.UTF8.GetBytes(message));

    public static byte[] Vote(in VoteRequest vote) =>
        Numbers(FrameKind.Vote, (long)vote.Kind, vote.Term, vote.LastIndex, vote.LastTerm);

    public static VoteRequest ReadVote(ReadOnlySpan<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body);
        var kind = reader.I64();
        return kind is >= 0 and <= (long)VoteKind.HandedOver
            ? new VoteRequest((VoteKind)kind, reader.I64(), reader.I64(), reader.I64())
            : throw new InvalidDataException($"unknown kind of vote request: {kind}");
    }

    public static byte[] VoteReply(in VoteReply reply) => Numbers(FrameKind.VoteReply, reply.Term, reply.Response);

    public static byte[] AppendReply(in AppendReply reply)
    {
        ReadOnlySpan<long> numbers =
        [
            reply.Term,
            reply.LastIndex,
            reply.Response,
            reply.Free,
            reply.IsLow ? 1 : 0,
            reply.Clock,
            (long)reply.Recovery,
            reply.CannotConnectToLeader ? 1 : 0,
            reply.VotersReached,
        ];
        // The last three fields are left out as far as they have their default values, which the reader then assumes.
        return Numbers(
            FrameKind.AppendReply,
            reply switch
            {
                { VotersReached: > 0 } => numbers,
                { CannotConnectToLeader: true } => numbers[..^1],
                { Recovery: not RecoveryStage.Done } => numbers[..^2],
                _ => numbers[..^3],
            }
        );
    }

    public static AppendReply ReadAppendReply(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        return new AppendReply(Term: reader.I64(), LastIndex: reader.I64(), Response: (byte)reader.I64())
        {
            Free = reader.I64(),
            IsLow = reader.I64() != 0,
            Clock = reader.I64(),
            Recovery = reader.Remaining > 0 ? (RecoveryStage)reader.I64() : RecoveryStage.Done,
            CannotConnectToLeader = reader.Remaining > 0 && reader.I64() != 0,
            VotersReached = (byte)(reader.Remaining > 0 ? reader.I64() : 0),
        };
    }

    /// <summary>Builds a frame whose body is a sequence of 64-bit numbers.</summary>
    public static byte[] Numbers(FrameKind kind, params ReadOnlySpan<long> numbers)
    {
        var frame = Head(kind, sizeof(long) * numbers.Length, out var body);
        foreach (var number in numbers)
        {
            body.I64(number);
        }

        return frame;
    }

    public static int AppendLength(in AppendRequest append)
    {
        var length = HeadLength + AppendHeadLength;
        for (var at = 0; at < append.Entries.Count; at++)
        {
            length += EntryHeadLength + append.Entries[at].Payload.Length;
        }

        return append.OnBehalfOf is { } leader ? length + 1 + Encoding.UTF8.GetByteCount(leader) : length;
    }

    public static void WriteAppend(Span<byte> frame, in AppendRequest append)
    {
        var body = WriteHead(frame, FrameKind.Append);
        body.I64(append.Term);
        body.I64(append.PreviousIndex);
        body.I64(append.PreviousTerm);
        body.I64(append.Committed);
        body.I64(append.State.Index);
        body.Hash(append.State.Hash);
        body.I64(append.Entries.Count);
        for (var at = 0; at < append.Entries.Count; at++)
        {
            var entry = append.Entries[at];
            body.I64(entry.Term);
            body.U8((byte)entry.Kind);
            body.LongBytes(entry.Payload.Span);
        }

        if (append.OnBehalfOf is { } leader)
        {
            body.ShortText(leader);
        }
    }

    /// <summary>
    /// Reads a request with entries; their payloads are slices of <paramref name="body"/>, which they keep alive.
    /// </summary>
    public static (AppendRequest Request, LogEntry[] Entries) ReadAppend(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        var term = reader.I64();
        var previousIndex = reader.I64();
        var previousTerm = reader.I64();
        var committed = reader.I64();
        var state = new StateAt(reader.I64(), reader.Hash());
        var count = reader.I64();
        if (count < 0 || count > reader.Remaining / EntryHeadLength)
        {
            throw new InvalidDataException($"a frame of {body.Length} bytes can't hold {count} entries");
        }

        var entries = count == 0 ? [] : new LogEntry[count];
        for (var at = 0; at < entries.Length; at++)
        {
            var entryTerm = reader.I64();
            var kind = (LogEntryKind)reader.U8();
            entries[at] = new LogEntry(previousIndex + 1 + at, entryTerm, kind, reader.LongSliceOf(body));
        }

        var request = new AppendRequest(term, previousIndex, previousTerm, committed, state, entries);
        return (request with { OnBehalfOf = reader.Remaining > 0 ? reader.ShortText() : null }, entries);
    }

    /// <summary>Builds the frame that starts a snapshot: the sender's term, then the manifest.</summary>
    public static byte[] SnapshotBegin(long term, ReadOnlySpan<byte> manifest)
    {
        var frame = Head(FrameKind.SnapshotBegin, sizeof(long) + manifest.Length, out var body);
        body.I64(term);
        body.Bytes(manifest);
        return frame;
    }

    /// <summary>Allocates a chunk's frame.</summary>
    /// <param name="bytes">The part of the frame that the caller fills before it calls <see cref="SealChunk"/>.</param>
    public static byte[] ChunkFor(int length, out Span<byte> bytes)
    {
        var frame = Head(FrameKind.SnapshotChunk, ChunkHeadLength + length, out _);
        bytes = frame.AsSpan(HeadLength + ChunkHeadLength);
        return frame;
    }

    /// <summary>Writes a chunk's head, with a checksum over the rest of it and the bytes.</summary>
    public static void SealChunk(Span<byte> frame, long term, UInt128 id, int file, long offset)
    {
        var head = new SpanWriter(frame[(HeadLength + ChecksumLength)..]);
        head.I64(term);
        head.Hash(id);
        head.I64(file);
        head.I64(offset);
        WriteChecksum(frame);
    }

    /// <summary>Reads a chunk; its bytes are a slice of <paramref name="body"/>.</summary>
    public static SnapshotChunk ReadChunk(ReadOnlyMemory<byte> body)
    {
        var reader = ReadChecked(body.Span, "a snapshot chunk was corrupted in transit");
        return new SnapshotChunk(
            Term: reader.I64(),
            Id: new UInt128(reader.U64BigEndian(), reader.U64BigEndian()),
            File: (int)reader.I64(),
            Offset: reader.I64(),
            Bytes: body[ChunkHeadLength..]
        );
    }

    /// <summary>Builds the request to install a snapshot: the sender's term, then the snapshot's id.</summary>
    public static byte[] SnapshotInstall(long term, UInt128 id)
    {
        var frame = Head(FrameKind.SnapshotInstall, 8 + 16, out var body);
        body.I64(term);
        body.Hash(id);
        return frame;
    }

    public static byte[] SnapshotReply(in SnapshotReply reply)
    {
        var reason = Encoding.UTF8.GetBytes(reply.Reason);
        var frame = Head(FrameKind.SnapshotReply, (4 * sizeof(long)) + reason.Length, out var body);
        body.I64(reply.Term);
        body.I64((long)reply.Response);
        body.I64(reply.File);
        body.I64(reply.Offset);
        body.Bytes(reason);
        return frame;
    }

    public static SnapshotReply ReadSnapshotReply(ReadOnlyMemory<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body.Span);
        return new SnapshotReply(
            Term: reader.I64(),
            Response: (SnapshotResponse)reader.I64(),
            File: (int)reader.I64(),
            Offset: reader.I64(),
            Reason: Encoding.UTF8.GetString(reader.Rest())
        );
    }

    /// <summary>Allocates a frame and writes its head. The caller fills the body.</summary>
    private static byte[] Head(FrameKind kind, int bodyLength, out SpanWriter body)
    {
        var frame = new byte[HeadLength + bodyLength];
        body = WriteHead(frame, kind);
        return frame;
    }

    private static byte[] Of(FrameKind kind, ReadOnlySpan<byte> content)
    {
        var frame = Head(kind, content.Length, out var body);
        body.Bytes(content);
        return frame;
    }

    /// <summary>Reads the length of the body from a frame's head.</summary>
    /// <exception cref="InvalidDataException">No frame has that length.</exception>
    public static int BodyLengthOf(ReadOnlySpan<byte> head)
    {
        // The length in the head includes the byte of the kind.
        var length = BinaryPrimitives.ReadInt32LittleEndian(head) - 1;
        return length is >= 0 and <= MaximumLength
            ? length
            : throw new InvalidDataException($"invalid frame length of {length} bytes; the maximum is {MaximumLength}");
    }

    /// <summary>Writes the head of a frame that fills the span, and returns the writer of its body.</summary>
    public static SpanWriter WriteHead(Span<byte> frame, FrameKind kind)
    {
        var writer = new SpanWriter(frame);
        writer.U32((uint)(frame.Length - sizeof(uint)));
        writer.U8((byte)kind);
        return writer;
    }

    /// <summary>Fills the first bytes of a frame's body with the checksum of the rest.</summary>
    public static void WriteChecksum(Span<byte> frame) =>
        new SpanWriter(frame[HeadLength..]).U64(XxHash3.HashToUInt64(frame[(HeadLength + ChecksumLength)..]));

    /// <summary>Checks what <see cref="WriteChecksum"/> wrote, and returns a reader of the rest.</summary>
    /// <param name="mismatch">The message of the <see cref="InvalidDataException"/> for a wrong checksum.</param>
    public static SpanReader ReadChecked(ReadOnlySpan<byte> body, string mismatch)
    {
        var reader = SpanReader.OfUntrusted(body);
        return reader.U64() == XxHash3.HashToUInt64(body[ChecksumLength..])
            ? reader
            : throw new InvalidDataException(mismatch);
    }
}
