using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Requires of quiet sites what docs/replicate/sites.md and conflicts.md promise.</summary>
internal sealed class SiteAudit(LinkedSites sites, SharedHistory history, World world)
{
    private static readonly string[] _ofVersions = [SharedHistory.Newest, SharedHistory.Record];
    private static readonly string[] _tables =
    [
        .. _ofVersions,
        SharedHistory.Sums,
        SharedHistory.Homes,
        SharedHistory.Marks,
    ];

    private int _greetings;

    /// <summary>When all sites were last known to have all writes.</summary>
    public TimeSpan EqualAt { get; private set; }

    /// <summary>Waits until all nodes have the same rows, and those are the right ones.</summary>
    public async Task RunAsync()
    {
        // Each link brings all earlier writes before such a row. The second round brings what the first has caused.
        for (var round = 0; round < 2; round++)
        {
            foreach (var site in sites.All)
            {
                await sites.InsistAsync(site, "PUT", $"/v1/tables/{SharedHistory.Marks}/rows/c{++_greetings}", "{}");
            }

            await world.UntilAsync(FindDifference);
        }

        await world.UntilAsync(async () => FindDifference() ?? FindWrongSum() ?? await FindWrongVersionsAsync());
        world.Note("all sites are equal");
        EqualAt = world.Now;
    }

    public string? FindTombstone() =>
        sites.Nodes.Find(node =>
            _ofVersions
                .Append(SharedHistory.Sums)
                .SelectMany(table => node.RowsOf(SystemTables.Versions, SharedRows.KeysOf(table)))
                .Any(row => SharedRecord.Read(row.Value).IsDeleted)
        )
            is { } keeper
            ? $"{keeper} keeps a tombstone"
            : null;

    /// <summary>However often the sites have restarted, a row keeps one origin for each site and version.</summary>
    public string? FindGrownRow() =>
        sites.Nodes.Find(node =>
            _tables
                .Where(static table => table != SharedHistory.Sums)
                .SelectMany(table => node.RowsOf(SystemTables.Versions, SharedRows.KeysOf(table)))
                .Select(static row => SharedRecord.Read(row.Value).Versions)
                .Any(row => row.Seen.Origins.Length >= sites.All.Count + row.Versions.Length)
        )
            is { } keeper
            ? $"{keeper} keeps an origin that has ended"
            : null;

    private static string TextOf(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    private static string Report(string what, List<SharedWrite> writes) =>
        $"{what}\n{string.Join('\n', writes.TakeLast(30))}";

    private string? FindDifference()
    {
        foreach (var table in _tables)
        {
            var rows = sites.Nodes.ConvertAll(node =>
                node.RowsOf(table).ConvertAll(row => (Key: TextOf(row.Key), Value: TextOf(row.Value)))
            );
            foreach (var (node, own) in sites.Nodes.Zip(rows))
            {
                if (rows.SelectMany(other => other).Except(own).FirstOrDefault() is ({ } key, var value))
                {
                    return Report($"{node} lacks {value} in {table}/{key}", history.Of(table, key));
                }
            }
        }

        return null;
    }

    private string? FindWrongSum()
    {
        using var rows = sites.Nodes[0].Store.Read();
        foreach (var ((table, key), writes) in history.Rows.Where(row => row.Value.Exists(write => write.Bit > 0)))
        {
            var row = rows.Get(table, Encoding.UTF8.GetBytes(key), rows.Position.Revision);
            var sum = row is null ? 0 : (long)JsonNode.Parse(row.Value.Span)!["n"]!;

            // A delete may have removed any addition that was committed before it.
            var deletedAt = writes.Where(write => write.IsDelete).Max(write => write.CommittedAt);
            var least = writes
                .Where(write => write.IsCertain && key != SharedHistory.ExpiringCounter)
                .Where(write => deletedAt is null || write.CommittedAt > deletedAt)
                .Sum(write => write.Bit);
            var most = writes
                .Where(write => table == SharedHistory.Homes ? !write.IsRejected : write.CommittedAt is not null)
                .Sum(write => write.Bit);

            // Writes of a home that went back are in conflict, and the row shows only one of them.
            var isInDoubt = table == SharedHistory.Homes && writes.Exists(write => write.MayBeLost);
            if (!isInDoubt && ((least & ~sum) | (sum & ~most)) is not 0 and var wrong)
            {
                return Report($"{table}/{key} has {sum}, where the bits of {wrong} are wrong", writes);
            }
        }

        return null;
    }

    private async Task<string?> FindWrongVersionsAsync()
    {
        foreach (var (site, table) in sites.All.SelectMany(site => _ofVersions.Select(table => (site, table))))
        {
            var reply = await sites.SendAsync(site, "GET", $"/v1/conflicts?table={table}");
            if (!reply.IsDone)
            {
                return $"the list of conflicts at {site} gets {reply}";
            }

            var listed = reply.Json["items"]!
                .AsArray()
                .SelectMany(item => item!["versions"]!.AsArray())
                .Where(version => version!["value"] is not null)
                .Select(version => (Write: WriteOf(version!["value"]!), IsLost: (string?)version["state"] == "lost"));
            var puts = site.Nodes[0]
                .RowsOf(table)
                .Select(row => (Write: WriteOf(JsonNode.Parse(row.Value.Span)!), IsLost: false))
                .Concat(listed)
                .ToLookup(put => put.Write.Key);
            foreach (var ((_, key), writes) in history.Rows.Where(row => row.Key.Table == table && row.Value.Count > 0))
            {
                if (Judge(writes, [.. puts[key]]) is { } wrong)
                {
                    var shown = puts[key].Select(put => put.Write.Mark + (put.IsLost ? " (lost)" : ""));
                    return Report($"{table}/{key} at {site} {wrong}. It has [{string.Join(", ", shown)}]", writes);
                }
            }
        }

        return null;
    }

    private SharedWrite WriteOf(JsonNode value) => history[(string)value["v"]!];

    private static string? Judge(List<SharedWrite> writes, List<(SharedWrite Write, bool IsLost)> puts)
    {
        var last = writes.FindAll(write => write.IsCertain && write.ReplacedBy.Count == 0);
        if (last.Find(write => !write.IsDelete && !puts.Exists(put => put.Write == write)) is { } missing)
        {
            return $"lacks {missing.Mark}, which nobody has replaced";
        }

        var alive = puts.Where(put => !put.IsLost).Select(put => put.Write).ToList();
        if (alive.Find(write => write.ReplacedBy.Exists(later => later.IsCertain)) is { } returned)
        {
            return $"shows {returned.Mark}, which was replaced or deleted";
        }

        if (writes[0].Table == SharedHistory.Record)
        {
            return last.Find(write => !write.IsDelete && !alive.Contains(write)) is { } lost
                ? $"has {lost.Mark} as lost, which must stay open"
                : null;
        }

        // The newest write wins. Each step behind a write from a fast clock adds a microsecond to its time.
        var winners = alive.Count > 0 ? alive : writes.FindAll(write => write.IsDelete);
        var latest = winners.Max(winner => winner.Time) + TimeSpan.FromMilliseconds(2);
        return last.Find(write => latest is null || write.Time > latest) is { } later
            ? $"does not show the later {later.Mark}"
            : null;
    }
}
