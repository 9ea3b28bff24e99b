using System.Collections.Immutable;
using static RaftCluster.StateMachine.Subscriptions.SubscriptionProgress;

namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>
/// The changes to a subscription's progress since the previous save, so that a save need not repeat all of it. The
/// first delta of a series lists all progress, and is called its snapshot. docs/internals/formats/subscriptions.md
/// specifies the bytes; the methods for varints, open events and parked lanes come from SubscriptionProgress.
/// </summary>
/// <remarks>
/// The progress has the position that the subscription has read up to (<c>Reached</c>), and the unfinished events
/// before it. Those are listed one by one (open), as far as the leader has memory for them.
/// <para>
/// For example, the subscription has reached revision 900, but the event of key k at revision 100 keeps failing. That
/// event is open. The leader skips k's later events, and notes only where they start, at revision 120: the lane of k is
/// parked. Later it reads them again from the change log, and the lane is refilling. With <see cref="RefilledUpTo"/> at
/// 500, only k's events from 500 on are still skipped.
/// </para>
/// </remarks>
/// <param name="Changed">The new progress, with only those open events and parked lanes that have changed.</param>
public sealed record ProgressDelta(SubscriptionProgress Changed)
{
    // The formats 1 and 2 are those of SubscriptionProgress.
    private const byte Format = 3;

    /// <summary>The events that are no longer open.</summary>
    public ImmutableArray<EventPosition> Closed { get; init; } = [];

    /// <summary>The lanes that are no longer parked.</summary>
    public ImmutableArray<ulong> Unparked { get; init; } = [];

    /// <summary>Those parked lanes of <see cref="Changed"/> whose skipped events are being read again.</summary>
    public ImmutableArray<ulong> Refilling { get; init; } = [];

    /// <summary>
    /// How far all refilling lanes have been read. They move together, so a delta need not list them each time.
    /// </summary>
    public EventPosition RefilledUpTo { get; init; }

    public static bool IsDelta(ReadOnlySpan<byte> content) => content is [Format, ..];

    /// <summary>Merges a snapshot and the deltas after it into one snapshot.</summary>
    public static ProgressDelta Merge(IEnumerable<ProgressDelta> series)
    {
        Dictionary<EventPosition, OpenEvent> open = [];
        Dictionary<ulong, ParkedLane> parked = [];
        HashSet<ulong> refilling = [];
        var last = new ProgressDelta(Unknown);
        foreach (var delta in series)
        {
            foreach (var position in delta.Closed)
            {
                _ = open.Remove(position);
            }

            foreach (var openEvent in delta.Changed.Open)
            {
                open[openEvent.Place] = openEvent;
            }

            foreach (var lane in delta.Unparked)
            {
                _ = parked.Remove(lane);
                _ = refilling.Remove(lane);
            }

            // A lane that this delta lists is refilling only if this delta says so.
            foreach (var parkedLane in delta.Changed.Parked)
            {
                parked[parkedLane.Lane] = parkedLane;
                _ = refilling.Remove(parkedLane.Lane);
            }

            refilling.UnionWith(delta.Refilling);
            last = delta;
        }

        // Every delta has all other fields, so the last one supplies them. Dead letters sort after the other events.
        var merged = last.Changed with
        {
            Open = [.. open.Values.OrderBy(static item => item.IsDeadLetter).ThenBy(static item => item.Place)],
            Parked = [.. parked.Values.OrderBy(static item => item.Lane)],
        };
        return new ProgressDelta(merged) { Refilling = [.. refilling.Order()], RefilledUpTo = last.RefilledUpTo };
    }

    /// <summary>Decodes a delta.</summary>
    /// <exception cref="ExpectationException">The content is invalid.</exception>
    public static ProgressDelta Read(ReadOnlySpan<byte> content)
    {
        var reader = new SpanReader(content, "delta of a subscription's progress");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var refilledUpTo = ReadPosition(ref reader);
        var refilling = ReadLanes(ref reader);
        var unparked = ReadLanes(ref reader);
        var closed = ImmutableArray.CreateBuilder<EventPosition>();
        for (var left = ReadVarint(ref reader); left > 0; left--)
        {
            closed.Add(ReadPosition(ref reader));
        }

        var changed = new SubscriptionProgress((ulong)reader.I64("cluster"), ReadPosition(ref reader))
        {
            RowsAt = ReadVarint(ref reader),
            LastClaim = ReadVarint(ref reader),
            FailingSince = ReadVarint(ref reader),
            Pause = reader.Text(MaxReasonLength, "reason") is { Length: > 0 } reason ? reason : null,
            LaneRule = (ulong)reader.I64("rule of the lanes"),
            Parked = ReadParked(ref reader),
            Open = ReadOpen(ref reader),
        };
        return new ProgressDelta(changed)
        {
            Closed = closed.ToImmutable(),
            Unparked = unparked,
            Refilling = refilling,
            RefilledUpTo = refilledUpTo,
        };
    }

    /// <summary>The progress that a snapshot stands for.</summary>
    public SubscriptionProgress ToProgress()
    {
        // A refilling lane has skipped only the events that have not been read again yet.
        var refilling = Refilling.ToHashSet();
        var lanes = Changed.Parked.Select(parked =>
            refilling.Contains(parked.Lane)
                ? parked with
                {
                    From = EventPosition.Max(parked.From, RefilledUpTo),
                }
                : parked
        );
        // The next leader reads everything from Reached on anyway, so a lane need not stay parked for those events.
        return Changed with { Parked = [.. lanes.Where(parked => parked.From < Changed.Reached)] };
    }

    public byte[] ToArray()
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        WritePosition(writer, RefilledUpTo);
        WriteLanes(writer, Refilling);
        WriteLanes(writer, Unparked);
        WriteVarint(writer, Closed.Length);
        foreach (var position in Closed)
        {
            WritePosition(writer, position);
        }

        writer.I64((long)Changed.Cluster);
        WritePosition(writer, Changed.Reached);
        WriteVarint(writer, Changed.RowsAt);
        WriteVarint(writer, Changed.LastClaim);
        WriteVarint(writer, Changed.FailingSince);
        writer.Message(Changed.Pause ?? "", MaxReasonLength);

        // This writes the LaneRule, and then the parked lanes.
        Changed.WriteParked(writer);
        Changed.WriteOpen(writer);
        return writer.End();
    }

    private static EventPosition ReadPosition(ref SpanReader reader) =>
        new(ReadVarint(ref reader), ReadVarint(ref reader));

    private static void WritePosition(ByteWriter writer, EventPosition position)
    {
        WriteVarint(writer, position.Revision);
        WriteVarint(writer, position.Position);
    }

    private static ImmutableArray<ulong> ReadLanes(ref SpanReader reader)
    {
        var lanes = ImmutableArray.CreateBuilder<ulong>();
        for (var left = ReadVarint(ref reader); left > 0; left--)
        {
            lanes.Add((ulong)reader.I64("lane"));
        }

        return lanes.ToImmutable();
    }

    private static void WriteLanes(ByteWriter writer, ImmutableArray<ulong> lanes)
    {
        WriteVarint(writer, lanes.Length);
        foreach (var lane in lanes)
        {
            writer.I64((long)lane);
        }
    }
}
