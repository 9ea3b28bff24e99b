namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>One run of sites that share tables. The seed draws the clusters and all that happens.</summary>
internal static class SitesRun
{
    private const int ClientCount = 4;
    private const int WorkerCount = 2;

    private static readonly TimeSpan _faultTime = TimeSpan.FromSeconds(60);

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var sites = new LinkedSites(world);
        var history = new SharedHistory(world);
        var clients = new SiteClients(sites, history, world);
        var records = new RecordChecks(sites, world);
        foreach (var site in sites.All)
        {
            site.Log.Applied = history.NoteApplied;
            site.Log.Applied += (_, _, node, revisionBefore) => records.Run(node, revisionBefore);
        }

        await world.RunAsync(() => PlayAsync(sites, history, clients));
        Console.WriteLine($"{sites.Deltas} deltas, {sites.PagesWithoutDeltas} pages requested again with whole rows");
        Console.WriteLine($"{sites.SettlesWithDeltas} settles left progress as deltas");
        Console.WriteLine($"{sites.All.Sum(site => site.Positions.Rejected)} lost positions were rejected");
        return clients.Written;
    }

    public static string HomeDefinition(LinkedSites sites, SimulatedSite home) =>
        Definition(
            sites,
            $$"""
            "conflicts":"home","home":{"":"{{home}}"},"columns":[{"name":"n","type":"number","default":0}]
            """
        );

    /// <summary>Tells a site where another one is.</summary>
    public static Task LinkAsync(LinkedSites sites, SimulatedSite site, SimulatedSite other)
    {
        var urls = string.Join(',', other.Nodes.Select(node => $"\"http://{node.Member.Url.Host}\""));
        return sites.InsistAsync(site, "PUT", $"/v1/sites/{other}", $$"""{"urls":[{{urls}}]}""");
    }

    /// <summary>Links all sites, and defines a table for each rule.</summary>
    public static async Task ShareAsync(LinkedSites sites)
    {
        foreach (var site in sites.All)
        {
            await sites.InsistAsync(site, "PUT", $"/v1/sites/{site}", """{"own":true}""");
            foreach (var other in sites.All.Where(other => other != site))
            {
                await LinkAsync(sites, site, other);
            }
        }

        const string Sum = """
            [{"name":"n","type":"number","merge":"sum","default":0},{"name":"text","type":"string","nullable":true}]
            """;
        (string Table, string Json)[] tables =
        [
            (SharedHistory.Newest, Definition(sites, "\"conflicts\":\"newest\"")),
            (SharedHistory.Record, Definition(sites, "\"conflicts\":\"record\"")),
            (SharedHistory.Sums, Definition(sites, $"\"conflicts\":\"merge\",\"columns\":{Sum}")),
            (SharedHistory.Homes, HomeDefinition(sites, sites.World.Pick(sites.All))),
            (SharedHistory.Marks, Definition(sites, "\"conflicts\":\"newest\"")),
        ];
        foreach (var (table, json) in tables)
        {
            await sites.InsistAsync(sites.All[0], "PUT", $"/v1/tables/{table}", json);
        }
    }

    /// <summary>Each link brings all earlier writes before a mark.</summary>
    public static async Task MeetAsync(LinkedSites sites)
    {
        foreach (var site in sites.All)
        {
            var mark = $"/v1/tables/{SharedHistory.Marks}/rows/c{sites.World.Now.Ticks}";
            await sites.InsistAsync(site, "PUT", mark, "{}");
            await Task.WhenAll(sites.All.Select(other => sites.InsistAsync(other, "GET", mark, json: null)));
        }
    }

    private static string Definition(LinkedSites sites, string members) =>
        $$"""{"sites":[{{string.Join(',', sites.All.Select(site => $"\"{site}\""))}}],{{members}}}""";

    private static async Task PlayAsync(LinkedSites sites, SharedHistory history, SiteClients clients)
    {
        var world = sites.World;
        var audit = new SiteAudit(sites, history, world);
        sites.Beat();
        await ShareAsync(sites);
        await audit.RunAsync();
        var workers = sites.All.ToDictionary(site => site, site => new SiteWorkers(sites, site, history, world));
        await Task.WhenAll(workers.Values.Select(one => one.SubscribeAsync()));
        var maxPauseMs = world.Pick<double>([1000, 4000]);
        for (var client = 0; client < ClientCount; client++)
        {
            world.Start(() => sites.RepeatAsync(maxPauseMs, clients.SendOneAsync));
        }

        foreach (var one in workers.Values)
        {
            world.Start(() => sites.RepeatAsync(60_000, one.ReplayAsync));
            for (var worker = 0; worker < WorkerCount; worker++)
            {
                world.Start(() => sites.RepeatAsync(2000, one.WorkAsync));
            }
        }

        sites.All.ForEach(site => world.Start(() => sites.RepeatAsync(3000, site.Positions.SendOneAsync)));
        var users = new SimulatedUsers(sites, () => clients.IsHomeInDoubt);
        users.Start();
        var faults = new SiteFaults(sites, history, clients, users, audit, workers);
        await faults.RunAsync(_faultTime);
        await faults.SettleAsync();
        Console.WriteLine($"{users.ReadsAfterMoves} reads after a move");
        await world.UntilAsync(() => audit.FindTombstone() ?? audit.FindGrownRow());
        await audit.RunAsync();
    }
}
