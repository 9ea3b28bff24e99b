using System.Buffers.Binary;
using System.Text;

namespace RaftCluster.Node.Consensus.Transport;

// Frame encodes and decodes the messages between nodes. This part has the handshake: the caller sends a hello, and the
// other node responds with a welcome. Newer releases append fields to both, and a reader skips what it does not know.
// From the main part: Head allocates a frame with its length and kind, and Numbers builds one of 64-bit numbers.
internal static partial class Frame
{
    private const uint Magic = 0x31504352; // "RCP1"

    /// <summary>The first frame of a connection: who calls, and which node it wants to reach.</summary>
    /// <param name="Protocols">The protocols that the caller speaks.</param>
    /// <param name="Channel">What the connection is for.</param>
    /// <param name="Clock">The caller's wall clock, in milliseconds since 1970.</param>
    /// <param name="From">The caller's id.</param>
    /// <param name="To">The id of the node that it wants to reach.</param>
    /// <param name="Configuration">The index of the newest configuration that the caller knows.</param>
    /// <param name="StateVersion">The newest entry format that the caller can apply.</param>
    /// <param name="Lineage">The times of the first and last write of the caller's history, and its id.</param>
    /// <param name="Testimony">A committed entry, and how far the caller has seen the other node's log reach.</param>
    /// <remarks>
    /// The lineage lets two nodes detect that they have different histories. The testimony lets the receiver detect
    /// that its folder was rolled back.
    /// </remarks>
    public readonly record struct HelloBody(
        ProtocolRange Protocols,
        ulong ClusterId,
        PeerChannel Channel,
        long Clock,
        string From,
        string To,
        long Configuration,
        int StateVersion,
        Lineage Lineage = default,
        Testimony Testimony = default
    );

    /// <summary>The called node's response to a hello.</summary>
    /// <param name="Clock">Its wall clock, in milliseconds since 1970.</param>
    /// <param name="Protocol">The protocol of this connection.</param>
    /// <param name="StateVersion">The newest entry format that it can apply.</param>
    /// <param name="Lineage">What it knows of its history.</param>
    /// <param name="Time">
    /// Its cluster time (the clock that one wrong machine does not move), if two wall clocks have agreed with it;
    /// otherwise 0.
    /// </param>
    /// <param name="Testimony">What it knows of the caller's log.</param>
    public readonly record struct WelcomeBody(
        long Clock,
        ushort Protocol,
        int StateVersion,
        Lineage Lineage = default,
        long Time = 0,
        Testimony Testimony = default
    );

    public static byte[] Hello(in HelloBody hello)
    {
        var from = Encoding.UTF8.GetBytes(hello.From);
        var to = Encoding.UTF8.GetBytes(hello.To);
        var trailer = TrailerOf(hello.Lineage, hello.Testimony);

        // The layout: magic (4 bytes), newest protocol (2), cluster id (8), channel (1), clock (8), both names with
        // their lengths (1 each), configuration (8), oldest protocol (2), state version (2), lineage (24), trailer.
        var length = 4 + 2 + 8 + 1 + 8 + 1 + from.Length + 1 + to.Length + 8 + 2 + 2 + 24 + (8 * trailer.Length);
        var frame = Head(FrameKind.Hello, length, out var body);
        BinaryPrimitives.WriteUInt32LittleEndian(body, Magic);
        BinaryPrimitives.WriteUInt16LittleEndian(body[4..], hello.Protocols.Highest);
        BinaryPrimitives.WriteUInt64LittleEndian(body[6..], hello.ClusterId);
        body[14] = (byte)hello.Channel;
        BinaryPrimitives.WriteInt64LittleEndian(body[15..], hello.Clock);
        body[23] = (byte)from.Length;
        from.CopyTo(body[24..]);
        body[24 + from.Length] = (byte)to.Length;
        to.CopyTo(body[(25 + from.Length)..]);
        var rest = body[(25 + from.Length + to.Length)..];
        BinaryPrimitives.WriteInt64LittleEndian(rest, hello.Configuration);
        BinaryPrimitives.WriteUInt16LittleEndian(rest[8..], hello.Protocols.Lowest);
        BinaryPrimitives.WriteUInt16LittleEndian(rest[10..], checked((ushort)hello.StateVersion));
        BinaryPrimitives.WriteInt64LittleEndian(rest[12..], hello.Lineage.FirstWriteTime);
        BinaryPrimitives.WriteInt64LittleEndian(rest[20..], hello.Lineage.LastWriteTime);
        BinaryPrimitives.WriteInt64LittleEndian(rest[28..], hello.Lineage.EntriesBeforeFirstWrite);
        for (var at = 0; at < trailer.Length; at++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(rest[(36 + (8 * at))..], trailer[at]);
        }

        return frame;
    }

    public static HelloBody ReadHello(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        if (reader.UInt32() != Magic)
        {
            throw new InvalidDataException("the caller is not a node of this product");
        }

        var highest = reader.UInt16();
        var hello = new HelloBody(
            new ProtocolRange(highest, highest),
            ClusterId: reader.UInt64(),
            Channel: (PeerChannel)reader.Byte(),
            Clock: reader.Int64(),
            From: reader.Text(),
            To: reader.Text(),
            Configuration: 0,
            StateVersion: 0
        );

        // The hello of a protocol before FirstWithRange lacks the remaining fields. The server then rejects the
        // connection because of its protocol number.
        if (highest < FirstWithRange)
        {
            return hello;
        }

        hello = hello with
        {
            Configuration = reader.Int64(),
            Protocols = new ProtocolRange(reader.UInt16(), highest),
            StateVersion = reader.UInt16(),
            Lineage = ReadLineage(ref reader),
        };
        var (historyId, testimony) = ReadTrailer(ref reader);
        return hello with { Lineage = hello.Lineage with { HistoryId = historyId }, Testimony = testimony };
    }

    public static byte[] Welcome(in WelcomeBody welcome) =>
        Numbers(
            FrameKind.Welcome,
            [
                welcome.Clock,
                welcome.Protocol,
                welcome.StateVersion,
                welcome.Lineage.FirstWriteTime,
                welcome.Lineage.LastWriteTime,
                welcome.Lineage.EntriesBeforeFirstWrite,
                welcome.Time,
                .. TrailerOf(welcome.Lineage, welcome.Testimony),
            ]
        );

    public static WelcomeBody ReadWelcome(ReadOnlySpan<byte> body)
    {
        var reader = new FrameReader(body);
        var welcome = new WelcomeBody(
            Clock: reader.Int64(),
            Protocol: checked((ushort)reader.Int64()),
            StateVersion: checked((int)reader.Int64()),
            Lineage: ReadLineage(ref reader),
            // An older node's welcome ends before this field.
            Time: reader.Remaining > 0 ? reader.Int64() : 0
        );
        var (historyId, testimony) = ReadTrailer(ref reader);
        return welcome with { Lineage = welcome.Lineage with { HistoryId = historyId }, Testimony = testimony };
    }

    /// <summary>Reads the lineage's three numbers. Protocols up to 7 send none, which gives an empty lineage.</summary>
    private static Lineage ReadLineage(ref FrameReader reader) =>
        reader.Remaining >= 24 ? new Lineage(reader.Int64(), reader.Int64(), reader.Int64()) : default;

    /// <summary>
    /// The optional end of both frames: the history's id and the testimony; empty if neither is known. Nodes before
    /// version 0.4.0 neither send nor read it.
    /// </summary>
    private static long[] TrailerOf(Lineage lineage, Testimony testimony) =>
        lineage.HistoryId == 0 && testimony == default
            ? []
            :
            [
                unchecked((long)lineage.HistoryId),
                testimony.Committed.Term,
                testimony.Committed.Index,
                testimony.Seen.Term,
                testimony.Seen.Index,
            ];

    private static (ulong HistoryId, Testimony Testimony) ReadTrailer(ref FrameReader reader)
    {
        if (reader.Remaining < 5 * sizeof(long))
        {
            return default;
        }

        var historyId = unchecked((ulong)reader.Int64());
        var committed = new LogMark(reader.Int64(), reader.Int64());
        return (historyId, new Testimony(committed, Seen: new LogMark(reader.Int64(), reader.Int64())));
    }
}
