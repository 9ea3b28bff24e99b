using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Puts, deletes, adds and reads at any node of any site.</summary>
internal sealed class SiteClients(LinkedSites sites, SharedHistory history, World world)
{
    private const int RowCount = 12;

    /// <summary>Half of the requests meet in so many rows. The other rows rest long enough to be swept.</summary>
    private const int HotRows = 2;

    /// <summary>A JSON number is exact with so many bits.</summary>
    private const int BitsInRow = 50;

    /// <summary>Makes a merged row long enough to travel as deltas.</summary>
    private static readonly string _padding =
        $$""","value":{"text":"{{new string('x', RecordDelta.MinBaseLength)}}"}""";

    private int _sumRow;
    private int _homeRow;

    /// <summary>How many writes were acknowledged.</summary>
    public int Written { get; private set; }

    /// <summary>Whether a site has gone back, so that a home may write rows that lack its lost writes.</summary>
    public bool IsHomeInDoubt { get; set; }

    public Task SendOneAsync()
    {
        var (site, kind) = (world.Pick(sites.All), world.Random.Next(115));
        var table = world.Chance(0.5) ? SharedHistory.Newest : SharedHistory.Record;
        var key = $"k{world.Random.Next(world.Chance(0.5) ? HotRows : RowCount)}";
        return kind switch
        {
            < 20 => ReadAsync(site, table, key),
            < 35 => AddToSumAsync(site),
            < 50 => AddAtHomeAsync(site),
            >= 100 => ChangeCounterAsync(site),
            < 65 => WriteAsync(
                new SharedWrite(history.NextMark, site, table, key) { IsDelete = true },
                "delete",
                members: ""
            ),
            _ => WriteAsync(
                new SharedWrite(history.NextMark, site, table, key),
                "put",
                $$""","value":{"v":"{{history.NextMark}}"}"""
            ),
        };
    }

    /// <summary>Leaves the rows with a home as they are, and goes on with another one.</summary>
    public void ChangeHomeRow() => _homeRow++;

    private static string Operation(string op, string table, string key, string members) =>
        $$"""{"op":"{{op}}","table":"{{table}}","key":"{{key}}"{{members}}}""";

    private static string Addend(SharedWrite write) => $""","column":"n","by":{write.Bit}""";

    private SharedWrite NextAdd(SimulatedSite site, string table, ref int row)
    {
        row += history.Of(table, $"k{row}").Count == BitsInRow ? 1 : 0;
        return new SharedWrite(history.NextMark, site, table, $"k{row}")
        {
            Bit = 1L << history.Of(table, $"k{row}").Count,
            MayBeLost = table == SharedHistory.Homes && IsHomeInDoubt,
        };
    }

    private Task AddToSumAsync(SimulatedSite site)
    {
        var write = NextAdd(site, SharedHistory.Sums, ref _sumRow);
        return WriteAsync(write, "add", Addend(write));
    }

    /// <summary>Counters come and go, so that the sites forget their tombstones at different times.</summary>
    private Task ChangeCounterAsync(SimulatedSite site)
    {
        var key = world.Pick<string>(["c0", "c1", SharedHistory.ExpiringCounter]);
        var adds = history.Of(SharedHistory.Sums, key).Count(static write => write.Bit > 0);
        if (adds == BitsInRow || world.Chance(0.4))
        {
            var delete = new SharedWrite(history.NextMark, site, SharedHistory.Sums, key) { IsDelete = true };
            return WriteAsync(delete, "delete", members: "");
        }

        var write = new SharedWrite(history.NextMark, site, SharedHistory.Sums, key) { Bit = 1L << adds };
        return WriteAsync(
            write,
            "add",
            Addend(write) + (key == SharedHistory.ExpiringCounter ? ",\"ttl\":\"3s\"" : "")
        );
    }

    private async Task WriteAsync(SharedWrite write, string op, string members)
    {
        history.Add(write);
        var mark = $$""","value":{"v":"{{write.Mark}}"}""";
        var operations = string.Join(
            ',',
            Operation(op, write.Table, write.Key, members),
            Operation("put", SharedHistory.Marks, "a", mark),
            Operation("put", SharedHistory.Marks, "b", mark)
        );
        operations += write is { Table: SharedHistory.Sums, IsDelete: false }
            ? $",{Operation("patch", write.Table, write.Key, _padding)}"
            : "";
        var reply = await sites.SendAsync(write.Site, "POST", "/v1/txn", $$"""{"then":[{{operations}}]}""");
        write.IsRejected = reply.IsRejected;
        Written += reply.IsDone ? 1 : 0;
        world.Require(write.CommittedAt is null ? !reply.IsDone : !reply.IsRejected, $"{write}, but gets {reply}");
    }

    /// <summary>It may have no other rows, so only its response tells what became of it.</summary>
    private async Task AddAtHomeAsync(SimulatedSite site)
    {
        var write = NextAdd(site, SharedHistory.Homes, ref _homeRow);
        history.Add(write);
        var json = $$"""{"then":[{{Operation("add", write.Table, write.Key, Addend(write))}}]}""";
        var key = $"add-{write.Key}-{write.Bit}";
        var reply = await sites.SendAsync(site, "POST", "/v1/txn", json, key);
        write.IsRejected = reply.IsRejected;
        if (!reply.IsDone && !reply.IsRejected)
        {
            reply = await sites.SendAsync(site, "POST", "/v1/txn", json, key);
        }

        if (reply.IsDone)
        {
            write.CommittedAt = world.Now;
            write.MayBeLost |= IsHomeInDoubt;
            Written++;
        }
    }

    private async Task ReadAsync(SimulatedSite site, string table, string key)
    {
        var own = history
            .Of(table, key)
            .FindAll(write => write.Site == site && write.IsCertain && write.KnownAt.ContainsKey(site));
        var reply = await sites.SendAsync(site, "GET", $"/v1/tables/{table}/rows/{key}");

        // A site that went back may get its own later writes after those that they have replaced.
        if (site.IsRecovering)
        {
            return;
        }

        if (reply.IsDone)
        {
            var shown = history[(string)reply.Json["v"]!];
            if (shown.ReplacedBy.Find(own.Contains) is { } replacing)
            {
                world.Fail($"a read at {site} shows {shown.Mark} after {replacing}");
            }
        }
        else if (reply.Status == 404 && own.FindLast(write => !write.IsDelete) is { } put)
        {
            var deletes = history.Of(table, key).FindAll(write => write is { IsDelete: true, CommittedAt: not null });
            world.Require(
                deletes.Exists(delete => !delete.ReplacedBy.Exists(own.Contains)),
                $"a read at {site} finds no row, although no delete follows or conflicts with {put}"
            );
        }
    }
}
