using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

// Frame encodes and decodes the messages between nodes. This part has the handshake: the caller sends a hello, and the
// other node responds with a welcome. Newer releases append fields to both, and a reader skips what it does not know.
internal static partial class Frame
{
    private const uint Magic = 0x31504352; // "RCP1"

    // Enough for the two names, of at most 255 bytes each, and all numbers.
    private const int MaxHelloLength = 2048;

    /// <summary>The first frame of a connection: who calls, and which node it wants to reach.</summary>
    /// <param name="Clock">The caller's wall clock, in milliseconds since 1970.</param>
    /// <param name="To">The id of the node that it wants to reach.</param>
    /// <param name="StateVersion">The newest entry format that the caller can apply.</param>
    /// <param name="HistorySpan">The times of the first and last write of the caller's history, and its id.</param>
    /// <param name="LogReport">A committed entry, and how far the caller has seen the other node's log reach.</param>
    /// <remarks>
    /// The history span lets two nodes detect that they have different histories. The log report lets the receiver
    /// detect that its folder was rolled back.
    /// </remarks>
    public readonly record struct HelloBody(
        ulong ClusterId,
        PeerChannel Channel,
        long Clock,
        string From,
        string To,
        long Configuration,
        int StateVersion,
        HistorySpan HistorySpan = default,
        LogReport LogReport = default
    )
    {
        public ProcessStamp Process { get; init; } = ProcessStamp.Unknown;

        public MembersReport? Members { get; init; }
    }

    /// <summary>The called node's response to a hello.</summary>
    /// <param name="Clock">Its wall clock, in milliseconds since 1970.</param>
    /// <param name="StateVersion">The newest entry format that it can apply.</param>
    /// <param name="HistorySpan">What it knows of its history.</param>
    /// <param name="Time">
    /// Its cluster time (the clock that one wrong machine does not move), if two wall clocks have agreed with it;
    /// otherwise 0.
    /// </param>
    /// <param name="LogReport">What it knows of the caller's log.</param>
    public readonly record struct WelcomeBody(
        long Clock,
        int StateVersion,
        HistorySpan HistorySpan = default,
        long Time = 0,
        LogReport LogReport = default
    )
    {
        public ProcessStamp Process { get; init; } = ProcessStamp.Unknown;

        public MembersReport? Members { get; init; }
    }

    public static byte[] Hello(in HelloBody hello)
    {
        Span<byte> bytes = stackalloc byte[MaxHelloLength];
        var body = new SpanWriter(bytes);
        body.U32(Magic);
        body.U16(Protocol); // The highest that the caller speaks.
        body.U64(hello.ClusterId);
        body.U8((byte)hello.Channel);
        body.I64(hello.Clock);
        body.ShortText(hello.From);
        body.ShortText(hello.To);
        body.I64(hello.Configuration);
        body.U16(Protocol); // The lowest.
        body.U16(checked((ushort)hello.StateVersion));
        body.I64(hello.HistorySpan.FirstWriteTime);
        body.I64(hello.HistorySpan.LastWriteTime);
        body.I64(hello.HistorySpan.EntriesBeforeFirstWrite);
        foreach (var number in TrailerOf(hello.HistorySpan, hello.LogReport, hello.Process, hello.Members))
        {
            body.I64(number);
        }

        return Of(FrameKind.Hello, bytes[..body.Offset]);
    }

    public static HelloBody ReadHello(ReadOnlySpan<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body);
        if (reader.U32() != Magic)
        {
            throw new InvalidDataException("the caller is not a RaftCluster node");
        }

        // The range of protocols is skipped. A later release that has dropped this one refuses this node's own hello.
        _ = reader.U16();
        var hello = new HelloBody(
            ClusterId: reader.U64(),
            Channel: (PeerChannel)reader.U8(),
            Clock: reader.I64(),
            From: reader.ShortText(),
            To: reader.ShortText(),
            Configuration: reader.I64(),
            StateVersion: 0
        );
        _ = reader.U16();
        hello = hello with { StateVersion = reader.U16() };
        if (hello.StateVersion < EntryFormats.Floor)
        {
            // The caller is refused, and the rest may be missing.
            return hello;
        }

        hello = hello with { HistorySpan = ReadHistorySpan(ref reader) };
        var (historyId, report) = ReadTrailer(ref reader);
        return hello with
        {
            HistorySpan = hello.HistorySpan with { HistoryId = historyId },
            LogReport = report,
            Process = ReadProcess(ref reader),
            Members = ReadMembers(ref reader),
        };
    }

    public static byte[] Welcome(in WelcomeBody welcome) =>
        Numbers(
            FrameKind.Welcome,
            [
                welcome.Clock,
                Protocol,
                welcome.StateVersion,
                welcome.HistorySpan.FirstWriteTime,
                welcome.HistorySpan.LastWriteTime,
                welcome.HistorySpan.EntriesBeforeFirstWrite,
                welcome.Time,
                .. TrailerOf(welcome.HistorySpan, welcome.LogReport, welcome.Process, welcome.Members),
            ]
        );

    public static WelcomeBody ReadWelcome(ReadOnlySpan<byte> body)
    {
        var reader = SpanReader.OfUntrusted(body);
        var clock = reader.I64();
        _ = reader.I64(); // The protocol.
        var welcome = new WelcomeBody(clock, StateVersion: checked((int)reader.I64()));
        if (welcome.StateVersion < EntryFormats.Floor)
        {
            // The node is refused, and the rest may be missing.
            return welcome;
        }

        welcome = welcome with { HistorySpan = ReadHistorySpan(ref reader), Time = reader.I64() };
        var (historyId, report) = ReadTrailer(ref reader);
        return welcome with
        {
            HistorySpan = welcome.HistorySpan with { HistoryId = historyId },
            LogReport = report,
            Process = ReadProcess(ref reader),
            Members = ReadMembers(ref reader),
        };
    }

    /// <summary>Tells a caller to exit. Only one that has reported its own members can read this.</summary>
    /// <param name="removedBy">The index of the configuration that removed it; 0 if it is a duplicate.</param>
    public static byte[] Excluded(MembersReport sender, long removedBy, string message) =>
        Of(
            FrameKind.Excluded,
            [
                .. Numbers(FrameKind.Excluded, [.. sender.ToNumbers(), removedBy]).AsSpan(HeadLength),
                .. Encoding.UTF8.GetBytes(message),
            ]
        );

    /// <summary>Reads any rejection of a hello. The parts that its kind lacks are null and 0.</summary>
    public static (MembersReport? Sender, long RemovedBy, string Message) ReadRejection(
        FrameKind kind,
        ReadOnlySpan<byte> body
    )
    {
        var reader = SpanReader.OfUntrusted(body);
        var sender = kind == FrameKind.Excluded ? MembersReport.Read(ref reader) : null;
        var (removedBy, message) = kind is FrameKind.Excluded or FrameKind.Removed
            ? ReadRemoved(reader.Rest())
            : (0, Encoding.UTF8.GetString(body));
        return (sender, removedBy, message);
    }

    private static HistorySpan ReadHistorySpan(ref SpanReader reader) => new(reader.I64(), reader.I64(), reader.I64());

    /// <summary>
    /// The optional end of both frames: the history's id, the log report, the process stamp and the members. Unknown
    /// parts are omitted from the end.
    /// </summary>
    private static long[] TrailerOf(HistorySpan span, LogReport report, ProcessStamp process, MembersReport? members)
    {
        long[] history =
        [
            unchecked((long)span.HistoryId),
            report.Committed.Term,
            report.Committed.Index,
            report.Seen.Term,
            report.Seen.Index,
        ];
        if (process != ProcessStamp.Unknown)
        {
            return
            [
                .. history,
                unchecked((long)process.Id),
                unchecked((long)process.AddressHash),
                .. members?.ToNumbers() ?? [],
            ];
        }

        return span.HistoryId == 0 && report == default ? [] : history;
    }

    private static ProcessStamp ReadProcess(ref SpanReader reader) =>
        reader.Remaining >= 2 * sizeof(long) ? new ProcessStamp(reader.U64(), reader.U64()) : ProcessStamp.Unknown;

    private static MembersReport? ReadMembers(ref SpanReader reader) =>
        reader.Remaining >= 7 * sizeof(long) ? MembersReport.Read(ref reader) : null;

    private static (ulong HistoryId, LogReport LogReport) ReadTrailer(ref SpanReader reader)
    {
        if (reader.Remaining < 5 * sizeof(long))
        {
            return default;
        }

        var historyId = reader.U64();
        var committed = new LogMark(reader.I64(), reader.I64());
        return (historyId, new LogReport(committed, Seen: new LogMark(reader.I64(), reader.I64())));
    }
}
