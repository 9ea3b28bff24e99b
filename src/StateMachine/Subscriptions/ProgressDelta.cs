using System.Collections.Immutable;
using static RaftCluster.StateMachine.Subscriptions.SubscriptionProgress;

namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>
/// A delta lists the changes to a subscription's progress since the previous save. A snapshot is the first delta of a
/// series, and lists all progress. docs/internals/formats/subscriptions.md specifies its bytes.
/// </summary>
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

    /// <summary>Whether a record's content is a delta.</summary>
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

            foreach (var one in delta.Changed.Open)
            {
                open[one.Place] = one;
            }

            foreach (var lane in delta.Unparked)
            {
                _ = parked.Remove(lane);
                _ = refilling.Remove(lane);
            }

            foreach (var one in delta.Changed.Parked)
            {
                parked[one.Lane] = one;
                _ = refilling.Remove(one.Lane);
            }

            refilling.UnionWith(delta.Refilling);
            last = delta;
        }

        var all = last.Changed with
        {
            Open = [.. open.Values.OrderBy(static one => one.IsDeadLetter).ThenBy(static one => one.Place)],
            Parked = [.. parked.Values.OrderBy(static one => one.Lane)],
        };
        return new ProgressDelta(all) { Refilling = [.. refilling.Order()], RefilledUpTo = last.RefilledUpTo };
    }

    /// <summary>Decodes a delta.</summary>
    /// <exception cref="InvariantException">The content is invalid.</exception>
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
        var refilling = Refilling.ToHashSet();
        var lanes = Changed.Parked.Select(one =>
            refilling.Contains(one.Lane) ? one with { From = EventPosition.Max(one.From, RefilledUpTo) } : one
        );
        // A lane that is parked from "reached" on lacks nothing, because the next leader reads all of that again.
        return Changed with { Parked = [.. lanes.Where(one => one.From < Changed.Reached)] };
    }

    /// <summary>Encodes the delta.</summary>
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
        writer.Text(Changed.Pause ?? "", MaxReasonLength, "a reason is a sentence");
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
