using RaftCluster.Chaos.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// The first site fails over to the second and back, planned and by force. Clients, users and workers run at all sites,
/// and faults and reversed commands interrupt the steps.
/// </summary>
internal static class FailoverRun
{
    private const int Interruptions = 12;
    private const int ManyTables = 100;

    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(2);

    /// <returns>How many keys were granted.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var sites = new LinkedSites(world);
        var drill = new FailoverDrill(sites.All.ConvertAll(site => site.Name), SendAsync, world.UntilAsync);
        await world.RunAsync(() => PlayAsync(sites, drill));
        return drill.Grants;

        async Task<UserReply> SendAsync(int site, string method, string target, string? body, string? session)
        {
            var reply = await sites.SendAsync(sites.All[site], method, target, body, session: session);
            return new UserReply(reply.Status, reply.Text, reply.Session);
        }
    }

    private static async Task PlayAsync(LinkedSites sites, FailoverDrill drill)
    {
        var (world, history) = (sites.World, new SharedHistory(sites.World));
        var (clients, audit) = (new SiteClients(sites, history, world), new SiteAudit(sites, history, world));
        var workers = sites.All.ConvertAll(site => new SiteWorkers(sites, site, history, world));
        var users = new SimulatedUsers(sites, isInDoubt: static () => false);
        sites.All.ForEach(site => site.Log.Applied = history.NoteApplied);
        sites.Beat();
        await SitesRun.ShareAsync(sites);
        await drill.PrepareAsync();
        await audit.RunAsync();
        await Task.WhenAll(workers.Select(one => one.SubscribeAsync()));
        users.Start();
        foreach (var worker in workers)
        {
            world.Start(() => sites.RepeatAsync(2000, worker.WorkAsync));
            world.Start(() => sites.RepeatAsync(1000, clients.SendOneAsync));
            world.Start(() => sites.RepeatAsync(300, () => drill.ClaimAsync(world.Random)));
        }

        foreach (var isForced in (bool[])[false, true])
        {
            clients.IsHomeInDoubt = isForced;
            sites.IsQuiet = false;
            await (isForced ? ForceAsync(sites, drill) : InterruptAsync(sites, drill));
            await drill.AwaitStandbyAsync();
            await world.DelayAsync(1, 3000);
            Strike(sites);
            await drill.FailBackAsync();

            await sites.HealAsync();
            await audit.RunAsync();
            await Task.WhenAll(workers.Select(one => one.FinishAsync()));
            await users.SettleAsync();
            var violations = await drill.JudgeAsync();
            world.Require(violations.Count == 0, string.Join('\n', violations));
            clients.ChangeHomeRow();
        }

        // Many tables make a run slow.
        await (world.Seed % 8 == 1 ? MeasurePauseAsync(sites, drill) : Task.CompletedTask);
    }

    private static async Task InterruptAsync(LinkedSites sites, FailoverDrill drill)
    {
        var world = sites.World;
        for (var turn = 0; turn < Interruptions; turn++)
        {
            await drill.InterruptAsync(world.Random);
            await world.DelayAsync(1, world.Pick<double>([50, 300, 2000]));
            if (world.Chance(0.3))
            {
                Strike(sites);
            }
        }

        await drill.FailOverAsync(isForced: false);
    }

    private static async Task ForceAsync(LinkedSites sites, FailoverDrill drill)
    {
        var (world, faults, lost) = (sites.World, new NodeFaults(sites), sites.All[0].Nodes);
        drill.BeginDoubt();
        await drill.InterruptAsync(world.Random);
        await world.DelayAsync(1, 300);
        if (world.Chance(0.5))
        {
            faults.Cut(lost, sites.Nodes.Except(lost), world.Between(3000, 15_000), bothWays: true);
        }
        else
        {
            faults.KillSite(lost[0], world.Between(3000, 15_000));
        }

        Strike(sites);
        await drill.FailOverAsync(isForced: true);
    }

    /// <summary>Injects one fault, a moment from now.</summary>
    private static void Strike(LinkedSites sites)
    {
        var (world, faults) = (sites.World, new NodeFaults(sites));
        var fault = world.Pick<Action<SiteNode, TimeSpan>>([
            faults.Kill,
            faults.KillSite,
            faults.Pause,
            faults.Lag,
            faults.Compact,
            NodeFaults.Elect,
            CutSite,
        ]);
        var node = world.Pick(sites.Nodes);
        world.After(
            world.Between(1, 100),
            () =>
            {
                world.Note($"{fault.Method.Name} at {node}");
                fault(node, world.Between(200, 4000));
            }
        );

        void CutSite(SiteNode one, TimeSpan time) =>
            faults.Cut(one.Site.Nodes, sites.Nodes.Except(one.Site.Nodes), time, world.Chance(0.5));
    }

    /// <summary>
    /// A client writes the last of many tables through a failover and a failback, on the virtual clock.
    /// </summary>
    private static async Task MeasurePauseAsync(LinkedSites sites, FailoverDrill drill)
    {
        var (world, row) = (sites.World, $"/v1/tables/t{ManyTables - 1}/rows/a");
        var definition = SitesRun.HomeDefinition(sites, sites.All[0]);
        await Task.WhenAll(
            Enumerable
                .Range(0, ManyTables)
                .Select(at => sites.InsistAsync(sites.All[0], "PUT", $"/v1/tables/t{at}", definition))
        );
        await SitesRun.MeetAsync(sites);
        await sites.InsistAsync(sites.All[1], "PUT", row, "{}");
        await SitesRun.MeetAsync(sites);

        var (moving, writtenAt, longest) = (OverAndBackAsync(), world.Now, TimeSpan.Zero);
        while (!moving.IsCompleted)
        {
            await world.DelayAsync(10, 20);
            var reply = await sites.SendAsync(sites.All[1], "PUT", row, "{}");
            longest = world.Now - writtenAt > longest ? world.Now - writtenAt : longest;
            writtenAt = reply.IsDone ? world.Now : writtenAt;
        }

        await moving;
        Console.WriteLine($"writes paused for {World.Show(longest)} s with {ManyTables} tables");
        world.Require(longest < _maxPause, $"writes paused for {longest}");

        async Task OverAndBackAsync()
        {
            await drill.FailOverAsync(isForced: false);
            await world.DelayAsync(300, 400);
            await drill.FailBackAsync();
        }
    }
}
