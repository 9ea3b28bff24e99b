using System.Text;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// One site restarts again and again, first with working links and then alone, and writes after each start. It rejects
/// no write, and its rows are small again once the sites have met.
/// </summary>
internal static class RestartsRun
{
    private const int RestartsWithLinks = 5;
    private const string OldRow = "k0";

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var sites = new LinkedSites(world);
        await world.RunAsync(() => PlayAsync(sites, world));
        return RestartsWithLinks + SeedRange.Restarts;
    }

    private static async Task PlayAsync(LinkedSites sites, World world)
    {
        var audit = new SiteAudit(sites, new SharedHistory(world), world);
        var shop = sites.All.MinBy(static site => site.Nodes.Count)!;
        sites.Beat();
        await SitesRun.ShareAsync(sites);
        await SitesRun.MeetAsync(sites);

        await RestartAsync(sites, shop, RestartsWithLinks);
        world.Require(OriginsOf(shop, SharedHistory.Sums, OldRow) == 1, "restarts with working links leave origins");

        var faults = new NodeFaults(sites);
        sites.Nodes.FindAll(node => node.Site != shop).ForEach(node => faults.Kill(node, TimeSpan.FromDays(1)));
        await RestartAsync(sites, shop, SeedRange.Restarts);
        world.Require(OriginsOf(shop, SharedHistory.Record, OldRow) > SeedRange.Restarts, "an origin came twice");

        await sites.HealAsync();
        await SitesRun.MeetAsync(sites);
        await world.UntilAsync(() => audit.FindTombstone() ?? audit.FindGrownRow());
        await sites.InsistAsync(shop, "POST", "/v1/txn", WritesOf("new"));
        await SitesRun.MeetAsync(sites);
        foreach (var site in sites.All)
        {
            string[] tables = [SharedHistory.Newest, SharedHistory.Record, SharedHistory.Sums];
            world.Require(tables.All(table => OriginsOf(site, table, "new") == 1), $"{site} has a large new row");
            var sum = await sites.SendAsync(site, "GET", $"/v1/tables/{SharedHistory.Sums}/rows/{OldRow}");
            world.Require((int?)sum.Json["n"] == RestartsWithLinks + SeedRange.Restarts, $"{site} counts {sum}");
        }
    }

    private static async Task RestartAsync(LinkedSites sites, SimulatedSite site, int times)
    {
        var (world, faults) = (sites.World, new NodeFaults(sites));
        for (var start = 0; start < times; start++)
        {
            site.Nodes.ForEach(node => faults.Kill(node, TimeSpan.FromMilliseconds(1)));
            await world.UntilAsync(() => site.Nodes.TrueForAll(node => node.IsRunning) ? null : $"{site} is down");

            // The write waits for the leader and its origin, so its first attempt must succeed.
            var job = $"job{world.Now.Ticks}";
            var reply = await sites.SendAsync(site, "POST", "/v1/txn", WritesOf(OldRow, job));
            world.Require(reply.IsDone, $"start {start} of {site} gets {reply}");
            await sites.InsistAsync(site, "DELETE", $"/v1/tables/{SharedHistory.Newest}/rows/{job}", json: null);
        }
    }

    private static string WritesOf(string key, string? job = null) =>
        $$$"""
            {"then":[{"op":"put","table":"{{{SharedHistory.Newest}}}","key":"{{{job ?? key}}}","value":{}},
            {"op":"put","table":"{{{SharedHistory.Record}}}","key":"{{{key}}}","value":{}},
            {"op":"add","table":"{{{SharedHistory.Sums}}}","key":"{{{key}}}","column":"n","by":1}]}
            """;

    private static int OriginsOf(SimulatedSite site, string table, string key)
    {
        using var rows = site.Foremost.Store.Read();
        var record = SharedRows.Read(rows, table, Encoding.UTF8.GetBytes(key), rows.Position.Revision, baseOrigin: 1);
        return record.Versions.Seen.Origins.Length;
    }
}
