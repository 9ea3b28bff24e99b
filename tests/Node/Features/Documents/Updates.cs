using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Makes sound Yjs updates and messages without Yjs.</summary>
internal static class Updates
{
    public static byte[] Empty => [0, 0];

    /// <summary>An update that inserts a letter for each clock of some ranges, and removes others.</summary>
    public static byte[] Of(IEnumerable<ClockRange> items, params IEnumerable<ClockRange> removals)
    {
        var clients = items.GroupBy(range => range.Client).ToList();
        var update = new WireWriter().Number(clients.Count);
        foreach (var client in clients)
        {
            var clock = client.First().Start;
            update.Number((2 * client.Count()) - 1).Number(client.Key).Number(clock);
            foreach (var range in client)
            {
                if (range.Start > clock)
                {
                    update.Number(10).Number(range.Start - clock);
                }

                var letters = new byte[range.End - range.Start];
                letters.AsSpan().Fill((byte)'x');
                update.Number(4).Number(1).Bytes("t"u8).Bytes(letters);
                clock = range.End;
            }
        }

        update.Number(removals.Count());
        foreach (var range in removals)
        {
            update.Number(range.Client).Number(1).Number(range.Start).Number(range.End - range.Start);
        }

        return update.Written.ToArray();
    }

    public static byte[] Insert(long client, long clock, long length = 1) => Of([new(client, clock, clock + length)]);

    /// <summary>An update that inserts one binary value, which can't be cut.</summary>
    public static byte[] Binary(long client, int bytes) =>
        new WireWriter()
            .Number(1)
            .Number(1)
            .Number(client)
            .Number(0)
            .Number(3)
            .Number(1)
            .Bytes("t"u8)
            .Bytes(new byte[bytes])
            .Number(0)
            .Written.ToArray();

    /// <summary>The state of a client whose first clocks are all deleted, and collected by Yjs.</summary>
    public static byte[] Collected(long client, long length) =>
        new WireWriter()
            .Number(1)
            .Number(1)
            .Number(client)
            .Number(0)
            .Number(0)
            .Number(length)
            .Number(1)
            .Number(client)
            .Number(1)
            .Number(0)
            .Number(length)
            .Written.ToArray();

    public static byte[] Answer(byte[] update) => new WireWriter().Number(0).Number(1).EndWith(update);

    public static byte[] Presence(long client, long clock, string? json) =>
        Messages.OfPresence([new(client, clock, json is null ? null : System.Text.Encoding.UTF8.GetBytes(json))]);

    public static UpdateOutline Nothing() => UpdateOutline.Union([]);

    public static void Add(this UpdateOutline outline, UpdateOutline more)
    {
        outline.Items.Add(more.Items);
        outline.Removals.Add(more.Removals);
    }

    /// <summary>What an editor answers to sync step 1: the items beyond the vector, and all removals.</summary>
    public static byte[] Beyond(this UpdateOutline state, ClockSet vector)
    {
        var known = vector.Ranges.ToArray().ToDictionary(range => range.Client, range => range.End);
        var items = state
            .Items.Ranges.ToArray()
            .Select(range => range with { Start = Math.Max(range.Start, known.GetValueOrDefault(range.Client)) })
            .Where(range => range.Start < range.End);
        return Of(items, state.Removals.Ranges.ToArray());
    }
}
