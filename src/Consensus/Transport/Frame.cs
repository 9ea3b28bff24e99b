using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>What a frame carries.</summary>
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

    // Bytes of a long request are arriving. It precedes the response, and is none.
    Receiving = 18,

    // The caller is no longer a member.
    Removed = 20,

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
    /// <summary>
    /// The first protocol whose hello states a range of protocols. Fields that a newer hello appends are skipped.
    /// </summary>
    private const ushort FirstWithRange = 4;

    /// <summary>The first protocol in which a leader accepts proposals from followers.</summary>
    public const ushort FirstWithProposals = 5;

    /// <summary>The first protocol whose nodes can read a configuration with DNS names.</summary>
    public const ushort FirstWithDnsNames = 6;

    /// <summary>
    /// The first protocol in which a leader respects a follower's stage of recovery from a lost disk.
    /// </summary>
    public const ushort FirstWithRecovery = 8;

    /// <summary>
    /// The first protocol whose nodes report arriving bytes, have a channel for heartbeats, and serve the requests of
    /// one connection together.
    /// </summary>
    public const ushort FirstWithStreaming = 9;

    /// <summary>The maximum length of a frame. A longer one is rejected before any memory is allocated.</summary>
    public const int MaximumLength = 32 << 20;

    /// <summary>The length of a frame's head: its length and its kind.</summary>
    public const int HeadLength = 5;

    /// <summary>The bytes of one entry before its payload: its term, its kind and the payload's length.</summary>
    public const int EntryHeadLength = 8 + 1 + 4;

    // The checksum, the term, the snapshot's id, the file's number and the offset.
    private const int ChunkHeadLength = 8 + 8 + 16 + 8 + 8;

    // The term, previous index, previous term, commit index, index of the state and number of entries; the state hash.
    private const int AppendHeadLength = (6 * 8) + 16;

    /// <summary>Builds the frame that tells the caller that it was removed from the cluster.</summary>
    /// <param name="index">The index of the committed configuration that says so.</param>
    /// <param name="message">The message for operators.</param>
    public static byte[] Removed(long index, string message)
    {
        var text = Encoding.UTF8.GetBytes(message);
        var frame = Head(FrameKind.Removed, 8 + text.Length, out var body);
        BinaryPrimitives.WriteInt64LittleEndian(body, index);
        text.CopyTo(body[8..]);
        return frame;
    }

    /// <summary>Reads what <see cref="Removed"/> wrote.</summary>
    public static (long Index, string Message) ReadRemoved(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        return (reader.Int64(), Encoding.UTF8.GetString(reader.Bytes(reader.Remaining)));
    }

    /// <summary>Builds a frame whose body is a UTF-8 text.</summary>
    public static byte[] Text(FrameKind kind, string message)
    {
        var text = Encoding.UTF8.GetBytes(message);
        var frame = Head(kind, text.Length, out var body);
        text.CopyTo(body);
        return frame;
    }

    public static byte[] Vote(in VoteRequest vote) =>
        Numbers(FrameKind.Vote, (long)vote.Kind, vote.Term, vote.LastIndex, vote.LastTerm);

    public static VoteRequest ReadVote(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        var kind = reader.Int64();
        return kind is >= 0 and <= (long)VoteKind.HandedOver
            ? new VoteRequest((VoteKind)kind, reader.Int64(), reader.Int64(), reader.Int64())
            : throw new InvalidDataException($"there is no vote of kind {kind}");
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
        ];
        // The last two fields are left out as far as they have their default values, which the reader then assumes.
        return Numbers(
            FrameKind.AppendReply,
            reply switch
            {
                { CannotConnectToLeader: true } => numbers,
                { Recovery: not RecoveryStage.Done } => numbers[..^1],
                _ => numbers[..^2],
            }
        );
    }

    /// <summary>
    /// Reads an append reply. Older nodes of this protocol end it before the free disk space, or before the clock, and
    /// ignore later fields.
    /// </summary>
    public static AppendReply ReadAppendReply(ReadOnlyMemory<byte> body)
    {
        var reader = new FrameReader(body.Span);
        var reply = new AppendReply(reader.Int64(), reader.Int64(), (byte)reader.Int64());
        if (reader.Remaining == 0)
        {
            return reply;
        }

        return reply with
        {
            Free = reader.Int64(),
            IsLow = reader.Int64() != 0,
            Clock = reader.Remaining > 0 ? reader.Int64() : 0,
            Recovery = reader.Remaining > 0 ? (RecoveryStage)reader.Int64() : RecoveryStage.Done,
            CannotConnectToLeader = reader.Remaining > 0 && reader.Int64() != 0,
        };
    }

    /// <summary>Builds a frame whose body is a sequence of 64-bit numbers.</summary>
    public static byte[] Numbers(FrameKind kind, params ReadOnlySpan<long> numbers)
    {
        var frame = Head(kind, 8 * numbers.Length, out var body);
        for (var at = 0; at < numbers.Length; at++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(body[(8 * at)..], numbers[at]);
        }

        return frame;
    }

    /// <summary>The length of the frame for a request with entries.</summary>
    public static int AppendLength(in AppendRequest append)
    {
        var length = HeadLength + AppendHeadLength;
        for (var at = 0; at < append.Entries.Count; at++)
        {
            length += EntryHeadLength + append.Entries[at].Payload.Length;
        }

        return length;
    }

    /// <summary>Writes the frame for a request with entries.</summary>
    public static void WriteAppend(Span<byte> frame, in AppendRequest append)
    {
        WriteHead(frame, FrameKind.Append, frame.Length - HeadLength);
        var body = frame[HeadLength..];
        BinaryPrimitives.WriteInt64LittleEndian(body, append.Term);
        BinaryPrimitives.WriteInt64LittleEndian(body[8..], append.PreviousIndex);
        BinaryPrimitives.WriteInt64LittleEndian(body[16..], append.PreviousTerm);
        BinaryPrimitives.WriteInt64LittleEndian(body[24..], append.Committed);
        BinaryPrimitives.WriteInt64LittleEndian(body[32..], append.State.Index);
        append.State.Hash.Write(body[40..]);
        BinaryPrimitives.WriteInt64LittleEndian(body[56..], append.Entries.Count);
        body = body[AppendHeadLength..];
        for (var at = 0; at < append.Entries.Count; at++)
        {
            var entry = append.Entries[at];
            BinaryPrimitives.WriteInt64LittleEndian(body, entry.Term);
            body[8] = (byte)entry.Kind;
            BinaryPrimitives.WriteInt32LittleEndian(body[9..], entry.Payload.Length);
            entry.Payload.Span.CopyTo(body[EntryHeadLength..]);
            body = body[(EntryHeadLength + entry.Payload.Length)..];
        }
    }

    /// <summary>
    /// Reads a request with entries; their payloads are slices of <paramref name="body"/>, which they keep alive.
    /// </summary>
    public static (AppendRequest Request, LogEntry[] Entries) ReadAppend(ReadOnlyMemory<byte> body)
    {
        var reader = new FrameReader(body.Span);
        var term = reader.Int64();
        var previousIndex = reader.Int64();
        var previousTerm = reader.Int64();
        var committed = reader.Int64();
        var state = new StateAt(reader.Int64(), reader.Hash());
        var count = reader.Int64();
        if (count < 0 || count > reader.Remaining / EntryHeadLength)
        {
            throw new InvalidDataException($"a frame of {body.Length} bytes can't hold {count} entries");
        }

        var entries = count == 0 ? [] : new LogEntry[count];
        for (var at = 0; at < entries.Length; at++)
        {
            var entryTerm = reader.Int64();
            var kind = (LogEntryKind)reader.Byte();
            var length = reader.Length();
            entries[at] = new LogEntry(previousIndex + 1 + at, entryTerm, kind, body.Slice(reader.Position, length));
            reader.Skip(length);
        }

        return (new AppendRequest(term, previousIndex, previousTerm, committed, state, entries), entries);
    }

    /// <summary>Builds the frame that starts a snapshot: the sender's term, then the manifest.</summary>
    public static byte[] SnapshotBegin(long term, ReadOnlySpan<byte> manifest)
    {
        var frame = Head(FrameKind.SnapshotBegin, 8 + manifest.Length, out var body);
        BinaryPrimitives.WriteInt64LittleEndian(body, term);
        manifest.CopyTo(body[8..]);
        return frame;
    }

    /// <summary>Allocates a chunk's frame.</summary>
    /// <param name="length">How many bytes of the file it is to carry.</param>
    /// <param name="bytes">The part of the frame that the caller fills before it calls <see cref="SealChunk"/>.</param>
    public static byte[] ChunkFor(int length, out Span<byte> bytes)
    {
        var frame = Head(FrameKind.SnapshotChunk, ChunkHeadLength + length, out var body);
        bytes = body[ChunkHeadLength..];
        return frame;
    }

    /// <summary>Writes a chunk's head, with a checksum over the rest of it and the bytes.</summary>
    public static void SealChunk(Span<byte> frame, long term, UInt128 id, int file, long offset)
    {
        var body = frame[HeadLength..];
        BinaryPrimitives.WriteInt64LittleEndian(body[8..], term);
        BinaryPrimitives.WriteUInt128BigEndian(body[16..], id);
        BinaryPrimitives.WriteInt64LittleEndian(body[32..], file);
        BinaryPrimitives.WriteInt64LittleEndian(body[40..], offset);
        BinaryPrimitives.WriteUInt64LittleEndian(body, XxHash3.HashToUInt64(body[8..]));
    }

    /// <summary>Reads a chunk; its bytes are a slice of <paramref name="body"/>.</summary>
    public static SnapshotChunk ReadChunk(ReadOnlyMemory<byte> body)
    {
        var reader = new FrameReader(body.Span);
        if (reader.UInt64() != XxHash3.HashToUInt64(body.Span[8..]))
        {
            throw new InvalidDataException("a snapshot's chunk was changed on its way");
        }

        return new SnapshotChunk(
            reader.Int64(),
            reader.UInt128(),
            (int)reader.Int64(),
            reader.Int64(),
            body[ChunkHeadLength..]
        );
    }

    /// <summary>Builds the request to install a snapshot: the sender's term, then the snapshot's id.</summary>
    public static byte[] SnapshotInstall(long term, UInt128 id)
    {
        var frame = Head(FrameKind.SnapshotInstall, 8 + 16, out var body);
        BinaryPrimitives.WriteInt64LittleEndian(body, term);
        BinaryPrimitives.WriteUInt128BigEndian(body[8..], id);
        return frame;
    }

    public static byte[] SnapshotReply(in SnapshotReply reply)
    {
        var reason = Encoding.UTF8.GetBytes(reply.Reason);
        var frame = Head(FrameKind.SnapshotReply, (4 * 8) + reason.Length, out var body);
        BinaryPrimitives.WriteInt64LittleEndian(body, reply.Term);
        BinaryPrimitives.WriteInt64LittleEndian(body[8..], (long)reply.Response);
        BinaryPrimitives.WriteInt64LittleEndian(body[16..], reply.File);
        BinaryPrimitives.WriteInt64LittleEndian(body[24..], reply.Offset);
        reason.CopyTo(body[32..]);
        return frame;
    }

    public static SnapshotReply ReadSnapshotReply(ReadOnlyMemory<byte> body)
    {
        var reader = new FrameReader(body.Span);
        return new SnapshotReply(
            reader.Int64(),
            (SnapshotResponse)reader.Int64(),
            (int)reader.Int64(),
            reader.Int64(),
            Encoding.UTF8.GetString(reader.Bytes(reader.Remaining))
        );
    }

    /// <summary>Allocates a frame and writes its head. The caller fills the body.</summary>
    private static byte[] Head(FrameKind kind, int bodyLength, out Span<byte> body)
    {
        var frame = new byte[HeadLength + bodyLength];
        WriteHead(frame, kind, bodyLength);
        body = frame.AsSpan(HeadLength);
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
            : throw new InvalidDataException($"a frame of {length} bytes, of at most {MaximumLength}");
    }

    public static void WriteHead(Span<byte> frame, FrameKind kind, int bodyLength)
    {
        // The length includes the byte of the kind.
        BinaryPrimitives.WriteInt32LittleEndian(frame, bodyLength + 1);
        frame[4] = (byte)kind;
    }
}
