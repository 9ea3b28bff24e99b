namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The ranges of clocks that a Yjs update (encoding 1) inserts and removes, without its content. Each Yjs client
/// numbers the characters and elements that it inserts, and such a number is a clock. Outlines let a room tell whether
/// an update is new, without running Yjs.
/// </summary>
/// <param name="Items">The clocks of what it inserts.</param>
/// <param name="Removals">The clocks of what it removes.</param>
internal sealed record UpdateOutline(ClockSet Items, ClockSet Removals)
{
    /// <summary>The clocks among the items whose content Yjs has garbage-collected; null for none.</summary>
    public ClockSet? Collected { get; init; }

    public int Ranges => Items.Ranges.Length + Removals.Ranges.Length;

    public bool IsEmpty => Ranges == 0;

    public static UpdateOutline Union(IReadOnlyCollection<UpdateOutline> outlines) =>
        new(
            ClockSet.Union(outlines.Select(static outline => outline.Items)),
            ClockSet.Union(outlines.Select(static outline => outline.Removals))
        );

    public static ClockSet CollectedIn(IEnumerable<UpdateOutline> outlines) =>
        ClockSet.Union(outlines.Select(static outline => outline.Collected).OfType<ClockSet>());

    /// <summary>Reads an update to its last byte.</summary>
    /// <returns>Null when it is damaged.</returns>
    public static UpdateOutline? Read(ReadOnlySpan<byte> update)
    {
        var reader = new WireReader(update);
        var items = ReadItems(ref reader, out var collected);
        var removals = ReadRemovals(ref reader);
        if (!reader.IsComplete)
        {
            return null;
        }

        return new(new ClockSet(items), new ClockSet(removals))
        {
            Collected = collected is null ? null : new ClockSet(collected),
        };
    }

    /// <summary>Whether it inserts and removes everything that the other does, so that the other is not new.</summary>
    public bool Covers(UpdateOutline other) => Items.Covers(other.Items) && Removals.Covers(other.Removals);

    /// <summary>
    /// Reads the insertions. The format is the number of clients, and for each its number of items, its id, its first
    /// clock, and its items. An item starts with a byte (info) that has its kind, and takes one or more clocks.
    /// </summary>
    private static List<ClockRange> ReadItems(ref WireReader reader, out List<ClockRange>? collected)
    {
        collected = null;
        var ranges = new List<ClockRange>(1);
        var count = reader.Number();
        // Detects a client that is listed twice. The usual update has one client, and needs no set.
        var clients = count > 1 ? new HashSet<long>() : null;
        for (; count > 0 && !reader.IsDamaged; count--)
        {
            var items = reader.Number();
            var client = reader.Number();
            var clock = reader.Number();

            // Yjs would keep only the last list of a client, and so hold less than the outline says.
            reader.Require(clients?.Add(client) != false);
            for (; items > 0 && !reader.IsDamaged; items--)
            {
                var info = reader.Byte();
                var end = clock + UpdateItem.Read(ref reader, info, client, clock);
                reader.Require(end > clock && end <= WireReader.MaxSafeInteger);
                // A gap only skips clocks that the update does not contain.
                if (!UpdateItem.IsGap(info))
                {
                    Append(ranges, new ClockRange(client, clock, end));
                }

                if (UpdateItem.IsCollected(info))
                {
                    Append(collected ??= [], new ClockRange(client, clock, end));
                }

                clock = end;
            }
        }

        return ranges;
    }

    /// <summary>Reads the removals: for each client its id, and the start and length of each range.</summary>
    private static List<ClockRange> ReadRemovals(ref WireReader reader)
    {
        var ranges = new List<ClockRange>();
        for (var clients = reader.Number(); clients > 0 && !reader.IsDamaged; clients--)
        {
            var client = reader.Number();
            for (var count = reader.Number(); count > 0 && !reader.IsDamaged; count--)
            {
                var clock = reader.Number();
                var length = reader.Number();
                reader.Require(length > 0 && clock + length <= WireReader.MaxSafeInteger);
                Append(ranges, new ClockRange(client, clock, clock + length));
            }
        }

        return ranges;
    }

    /// <summary>Adds a range, or extends the last one if the two are adjacent.</summary>
    private static void Append(List<ClockRange> ranges, ClockRange range)
    {
        if (ranges is [.., var last] && last.Client == range.Client && last.End == range.Start)
        {
            ranges[^1] = last with { End = range.End };
        }
        else
        {
            ranges.Add(range);
        }
    }
}
