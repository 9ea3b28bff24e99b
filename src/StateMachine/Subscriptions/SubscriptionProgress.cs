using System.Collections.Immutable;

namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>An unfinished event.</summary>
/// <param name="Place">The event's position.</param>
/// <param name="Due">The time of the next attempt, in milliseconds since 1970 (UTC); 0 for at once.</param>
/// <param name="Claim">The claim that holds it; 0 for none.</param>
/// <param name="Returned">The last claim whose worker returned it; 0 for none.</param>
/// <param name="IsDeadLetter">Whether it is a dead letter that is replayed. Such an event needs no history.</param>
public readonly record struct OpenEvent(
    EventPosition Place,
    int Attempts,
    long Due,
    long Claim,
    long Returned,
    bool IsDeadLetter
);

/// <summary>
/// A lane is a queue of events that are delivered in order, by default those of one key. It is parked if the leader has
/// skipped its events to save memory, because they wait behind an earlier one. They must be read again later.
/// </summary>
/// <param name="Lane">The number that its events share.</param>
/// <param name="From">The position of the first skipped event.</param>
public readonly record struct ParkedLane(ulong Lane, EventPosition From);

/// <summary>
/// A subscription's delivery progress, which the leader saves so that the next leader can continue: how far it has read
/// the change log, and which earlier events are unfinished. Those are either listed one by one (open), or as whole
/// lanes (parked). docs/internals/formats/subscriptions.md specifies its bytes.
/// </summary>
/// <param name="Cluster">The id of the cluster that wrote it. In another cluster the subscription is paused.</param>
/// <param name="Reached">All events before this position are finished, unless they are open or parked.</param>
public sealed record SubscriptionProgress(ulong Cluster, EventPosition Reached)
{
    /// <summary>A placeholder for the revision of the definition that the same transaction writes.</summary>
    public const long ThisRevision = -1;

    internal const int MaxReasonLength = 4096;

    private const byte Format = 1;
    private const byte FormatWithParked = 2;

    /// <summary>
    /// The progress after a restore that can't determine it. No history has revision 0, so the subscription counts as
    /// lost.
    /// </summary>
    public static SubscriptionProgress Unknown { get; } = new(Cluster: 0, new EventPosition(Revision: 0, Position: 0));

    /// <summary>The revision whose rows are delivered before any change; 0 for none.</summary>
    public long RowsAt { get; init; }

    /// <summary>Why it is paused; null when it is not.</summary>
    public string? Pause { get; init; }

    /// <summary>The number of the newest claim. A claim hands events to a worker for a limited time.</summary>
    public long LastClaim { get; init; }

    /// <summary>Since when every attempt has failed, in milliseconds since 1970 (UTC); 0 after a success.</summary>
    public long FailingSince { get; init; }

    /// <summary>
    /// The unfinished events before <see cref="Reached"/> in their order, then the replayed dead letters.
    /// </summary>
    public ImmutableArray<OpenEvent> Open { get; init; } = [];

    /// <summary>The lanes with further unfinished events before <see cref="Reached"/>.</summary>
    public ImmutableArray<ParkedLane> Parked { get; init; } = [];

    /// <summary>
    /// A hash of the subscription's options that assign events to lanes. If those options have changed, the numbers of
    /// the parked lanes are invalid.
    /// </summary>
    public ulong LaneRule { get; init; }

    /// <summary>The oldest revision that has unfinished events, or was not read to its end.</summary>
    public long Next
    {
        get
        {
            // Open is sorted, with the dead letters last. Those need no history, so they do not count.
            var next = Open is [{ IsDeadLetter: false } first, ..] ? first.Place.Revision : Reached.Revision;
            return Parked.Aggregate(next, static (oldest, lane) => Math.Min(oldest, lane.From.Revision));
        }
    }

    /// <summary>Decodes a progress record.</summary>
    /// <exception cref="ExpectationException">The record is invalid.</exception>
    public static SubscriptionProgress Read(ProgressRecord record)
    {
        var reader = new SpanReader(record.Content.Span, "subscription's progress");
        var format = reader.U8("format");
        reader.Require(format is Format or FormatWithParked, "format is unknown");
        var cluster = (ulong)reader.I64("cluster");
        var reached = new EventPosition(reader.I64("revision"), reader.I64("position"));
        var rowsAt = reader.I64("revision of the rows");

        // A new subscription's progress is encoded before the revision of its definition is known, so it has
        // placeholders. It starts either with the rows as they are at that revision, or with the changes after it.
        if (reached.Revision == ThisRevision)
        {
            var definedAt = record.Written;
            rowsAt = rowsAt == ThisRevision ? definedAt : 0;
            reached = new EventPosition(rowsAt > 0 ? definedAt : definedAt + 1, Position: 0);
        }

        var hasParked = format == FormatWithParked;
        return new SubscriptionProgress(cluster, reached)
        {
            RowsAt = rowsAt,
            LastClaim = reader.I64("last claim"),
            FailingSince = reader.I64("time of the first failure"),
            Pause = reader.Text(MaxReasonLength, "reason") is { Length: > 0 } reason ? reason : null,
            LaneRule = hasParked ? (ulong)reader.I64("rule of the lanes") : 0,
            Parked = hasParked ? ReadParked(ref reader) : [],
            Open = ReadOpen(ref reader),
        };
    }

    public byte[] ToArray()
    {
        var writer = new ByteWriter();
        writer.U8(Parked.IsEmpty ? Format : FormatWithParked);
        writer.I64((long)Cluster);
        writer.I64(Reached.Revision);
        writer.I64(Reached.Position);
        writer.I64(RowsAt);
        writer.I64(LastClaim);
        writer.I64(FailingSince);
        writer.Message(Pause ?? "", MaxReasonLength);
        if (!Parked.IsEmpty)
        {
            WriteParked(writer);
        }

        WriteOpen(writer);
        return writer.End();
    }

    /// <summary>Writes the open events. They have no count, and so must come last in a record.</summary>
    internal void WriteOpen(ByteWriter writer)
    {
        // Each revision is written as the difference from the one before, and the dead letter flag as the lowest bit of
        // the attempts. That keeps the numbers short.
        var revision = 0L;
        foreach (var open in Open)
        {
            WriteVarint(writer, open.Place.Revision - revision);
            WriteVarint(writer, open.Place.Position);
            WriteVarint(writer, (2L * open.Attempts) + (open.IsDeadLetter ? 1 : 0));
            WriteVarint(writer, open.Due);
            WriteVarint(writer, open.Claim);
            WriteVarint(writer, open.Returned);
            revision = open.Place.Revision;
        }
    }

    internal void WriteParked(ByteWriter writer)
    {
        writer.I64((long)LaneRule);
        WriteVarint(writer, Parked.Length);
        foreach (var (lane, from) in Parked)
        {
            writer.I64((long)lane);
            WriteVarint(writer, from.Revision);
            WriteVarint(writer, from.Position);
        }
    }

    /// <summary>Reads the parked lanes. The caller has already read the <see cref="LaneRule"/> before them.</summary>
    internal static ImmutableArray<ParkedLane> ReadParked(ref SpanReader reader)
    {
        var lanes = ImmutableArray.CreateBuilder<ParkedLane>();
        for (var left = ReadVarint(ref reader); left > 0; left--)
        {
            var lane = (ulong)reader.I64("lane");
            lanes.Add(new ParkedLane(lane, new EventPosition(ReadVarint(ref reader), ReadVarint(ref reader))));
        }

        return lanes.ToImmutable();
    }

    internal static ImmutableArray<OpenEvent> ReadOpen(ref SpanReader reader)
    {
        var events = ImmutableArray.CreateBuilder<OpenEvent>();
        var revision = 0L;
        while (!reader.AtEnd)
        {
            revision += ReadVarint(ref reader);
            var position = new EventPosition(revision, ReadVarint(ref reader));
            var attempts = ReadVarint(ref reader);
            var due = ReadVarint(ref reader);
            var claim = ReadVarint(ref reader);
            var returned = ReadVarint(ref reader);
            events.Add(
                new OpenEvent(position, (int)(attempts / 2), due, claim, returned, IsDeadLetter: attempts % 2 == 1)
            );
        }

        return events.ToImmutable();
    }

    /// <summary>Writes 7 bits in each byte, the lowest first. The top bit says that another byte follows.</summary>
    internal static void WriteVarint(ByteWriter writer, long number)
    {
        var rest = (ulong)number;
        for (; rest >= 0x80; rest >>= 7)
        {
            writer.U8((byte)((rest & 0x7f) | 0x80));
        }

        writer.U8((byte)rest);
    }

    internal static long ReadVarint(ref SpanReader reader)
    {
        var number = 0L;
        for (var shift = 0; ; shift += 7)
        {
            var part = reader.U8("number");
            number |= (long)(part & 0x7f) << shift;
            if (part < 0x80)
            {
                return number;
            }
        }
    }
}
