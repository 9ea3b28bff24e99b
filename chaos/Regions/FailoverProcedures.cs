using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>The procedures of <c>regions.md</c>, apart from those of an <see cref="Outage"/>.</summary>
internal static class FailoverProcedures
{
    private const string Planned = "../replicate/regions.md#planned-failover";
    private const string Loss = "../replicate/regions.md#permanent-loss-of-a-region";
    private const string Standby = "../replicate/regions.md#while-a-site-is-a-standby";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        World.ProcedureOf("planned-failover", [Planned], PlanAsync),
        World.ProcedureOf("lose-active-site", [], LoseActiveAsync),
        World.ProcedureOf("replace-region", [Loss], ReplaceAsync),
        World.ProcedureOf("remove-region", [], RemoveAsync),
    ];

    public static Task ForceAsync(World world, Region lost, Region heir) =>
        heir.RunAsync(World.Cast(world.Drill.Page(Outage.Emergency)["raftctl -e $us site failover"], lost, heir));

    /// <summary>Starts an empty cluster in the place of a lost site, and fails back to it.</summary>
    public static async Task ReplaceAsync(World world, Region lost, Region heir)
    {
        var page = world.Drill.Page(Loss);
        _ = page.Says("start an empty cluster with `--site eu`, and give it [the tokens for replication]");
        await lost.FoundAsync();
        await world.AdmitOthersAsync(lost);
        _ = page.Says("Run the first two commands at each other site");
        foreach (var other in world.Regions.Where(other => other != lost))
        {
            _ = await other.RunAsync(World.Cast(page["raftctl -e $us site remove"], lost, other));
            await world.LinkAsync(page["raftctl -e $us site add"], other, lost);
        }

        _ = await heir.RunAsync(World.Cast(page["raftctl -e $us site failback"], lost, heir));
    }

    /// <summary>Destroys a site whose writes have all been replicated, and forces its failover.</summary>
    private static async Task LoseAsync(World world, Region lost, Region heir)
    {
        await world.Tables.SyncAsync(world.Regions);
        await lost.DestroyAsync();
        await ForceAsync(world, lost, heir);
        await world.Tables.WriteAsync(heir);
    }

    /// <summary>Gives one site an index and a subscription, and copies them to the site that is to take over.</summary>
    private static async Task PrepareAsync(World world, Region eu, Region us)
    {
        var page = world.Drill.Page(World.Prepare);
        string[] commands =
        [
            "$eu index create",
            "$eu subscription create",
            "$us site check",
            "$us site check eu --create",
        ];
        foreach (var start in commands)
        {
            _ = await us.RunAsync(World.Cast(page[$"raftctl -e {start}"], eu, us));
        }
    }

    private static async Task PlanAsync(World world)
    {
        var (eu, us, _) = world.Draw();
        await PrepareAsync(world, eu, us);
        await Traffic.RunAsync(
            world,
            async traffic =>
            {
                foreach (var command in world.Drill.Page(Planned).Required.Select(line => World.Cast(line, eu, us)))
                {
                    var switched = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                    foreach (
                        var table in command.Has("--yes") ? [SharedTables.Totals, SharedTables.Accounts] : (string[])[]
                    )
                    {
                        await traffic.LoseResponseAsync(eu, table, eu, switched.Task);
                    }

                    await (command.Has("curl") ? world.CurlAsync(command) : us.RunAsync(command));
                    await traffic.ExpectServiceAsync(eu, SharedTables.Totals);
                    switched.SetResult();
                }
            }
        );
    }

    private static async Task LoseActiveAsync(World world)
    {
        var (eu, us, third) = world.Draw();
        var planned = world.Drill.Page(Planned);
        _ = await us.RunAsync(World.Cast(planned["raftctl -e $us site failover eu --yes"], eu, us));
        await world.Tables.WriteAsync(us);
        await world.Tables.SyncAsync(us, third);
        await us.KillAsync();
        _ = await eu.RunAsync(World.Cast(world.Drill.Page(Standby)["raftctl site failover us"], eu, us));
        await world.ExpectSoonAsync($"{eu} is fit", eu.WhyUnfitAsync);
        await world.Tables.WriteAsync(eu);
        await world.Tables.PutAsync(eu, SharedTables.Accounts, $"{us}/taken");
        await us.StartAsync();
        _ = await eu.RunAsync(World.Cast(planned["raftctl -e $us site failback"], us, eu));
        await world.Tables.WriteAsync(us);
        await world.CheckAsync();
    }

    private static async Task ReplaceAsync(World world)
    {
        var (eu, us, _) = world.Draw();
        await PrepareAsync(world, eu, us);
        await LoseAsync(world, eu, us);
        await ReplaceAsync(world, eu, us);
        _ = await eu.RequireAsync("GET", "/v1/subscriptions/mail");
        await world.Tables.WriteAsync(eu);
        await world.CheckAsync();
    }

    private static async Task RemoveAsync(World world)
    {
        var (eu, us, third) = world.Draw();
        var page = world.Drill.Page(Loss);
        await LoseAsync(world, eu, us);
        world.Retire(eu);
        _ = await us.RunAsync(World.Cast(page["raftctl site remove eu --lost"], eu, us));
        _ = await third.RunAsync(World.Cast(new($"raftctl {page["site remove eu"]}"), eu, us));
        await world.Tables.PutAsync(third, SharedTables.Accounts, $"{eu}/taken");
        await world.Tables.WriteAsync(third);
        await world.CheckAsync();
    }
}
