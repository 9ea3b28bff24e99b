using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>The procedures of <c>site-recovery.md</c> that concern a whole site.</summary>
internal static class SiteProcedures
{
    private const string Comparing = "../replicate/site-recovery.md#comparing-the-rows";
    private const string Restored = "../replicate/site-recovery.md#a-restored-site";
    private const string NewerDisk = "../replicate/site-recovery.md#the-newer-disk-returns";
    private const string LostHome = "../replicate/site-recovery.md#a-home-is-restored-or-lost";
    private const string Moving = "../replicate/site-recovery.md#moving-the-rows-to-an-empty-cluster";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        World.ProcedureOf("restore-site", [Restored, Comparing], RestoreAsync),
        World.ProcedureOf("newer-disk-returns", [], ReturnNewerDiskAsync),
        World.ProcedureOf("take-lost-home", [], TakeHomeAsync),
        World.ProcedureOf("move-site-rows", [Moving], MoveRowsAsync),
    ];

    /// <summary>Restores a site three times from one backup, and confirms it in each of the three ways.</summary>
    private static async Task RestoreAsync(World world)
    {
        var (us, eu, _) = world.Draw();
        var page = world.Drill.Page(Restored);
        _ = await us.RunAsync(world.Drill.Page("backup.md#saving")["raftctl backup save monday"]);
        await world.Drill.Operator.CopyAsync("monday.raftbackup", us.Hosts[0], "monday.raftbackup");

        await RestoreAsync(world, us, "");
        world.Expect(await us.WhyUnfitAsync() is not null, $"the restored {us} is fit before it is confirmed");
        _ = await us.RunAsync(World.Cast(page["raftctl site name"], eu, us));
        await world.CheckAsync();

        await RestoreAsync(world, us, "");
        foreach (var other in world.Regions.Where(other => other != us))
        {
            await world.LinkAsync(page["raftctl site add"], us, other);
        }

        await world.CheckAsync();

        await RestoreAsync(world, us, page["--replace-site"].Text);
        await world.Tables.WriteAsync(us);
        await world.CheckAsync();
        var compared = await eu.RunAsync(World.Cast(world.Drill.Page(Comparing)["raftctl site compare"], eu, us));
        _ = compared.Find("repaired 0 here and 0 there");
    }

    /// <summary>Writes and deletes rows, which the backup lacks. Then it destroys the site, and restores it.</summary>
    private static async Task RestoreAsync(World world, Region region, string options)
    {
        await Task.WhenAll(world.Regions.Select(world.Tables.WriteAsync));
        await world.Tables.SyncAsync(world.Regions);
        await region.DestroyAsync();
        var first = region.Hosts[0];
        var restore = world
            .Drill.Page("backup.md#restoring")["raftctl backup restore"]
            .Replace(("tuesday.raftbackup", options))
            .With($"--data {first.Data} --node {first.Id} --http {first.Url} --peer {first.Peer}");
        first.Unit = NewCluster.Filled(world.Drill, (await first.RunAsync(restore)).Printed("start it"));
        foreach (var host in region.Hosts.Skip(1))
        {
            host.Unit = host.Unit.Without("--members").With($"--join {first.Url}");
        }

        await region.StartAsync();
    }

    private static async Task ReturnNewerDiskAsync(World world)
    {
        var (eu, us, _) = world.Draw();
        var page = world.Drill.Page(NewerDisk);
        await world.Tables.SyncAsync(world.Regions);

        // The snapshot lacks only a write that no other site has, so none of them can notice the rollback.
        world.Links.Cut(eu);
        foreach (var host in eu.Hosts)
        {
            var node = host.Node!.ProcessId;
            _ = await host.RunAsync(
                $"kill -STOP {node} && cp -a {host.Data} {host.Data}.snapshot && kill -CONT {node}"
            );
        }

        await world.Tables.PutAsync(eu, SharedTables.Notes, "unsent");
        await eu.KillAsync();
        world.Links.Heal(eu);
        await RestartAsync(eu, data => $"mv {data} {data}.newer && mv {data}.snapshot {data}");
        await world.Drill.UntilAsync($"{eu} is fit", eu.WhyUnfitAsync);
        await world.Tables.WriteAsync(eu);
        await world.Tables.SyncAsync(world.Regions);
        await RestartAsync(eu, data => $"rm -r {data} && mv {data}.newer {data}");

        _ = page.Says("stops all replication, and `site list` says why");
        await eu.AwaitLinksAsync(exitCode: 4, $"site name {eu}");
        var saved = await eu.RunAsync(page["raftctl row list"].Replace(("orders", SharedTables.Notes)));
        _ = await eu.RunAsync(World.Cast(page["raftctl site name"], eu, us));
        await world.Tables.SyncAsync(world.Regions);
        _ = page.Says("Write again what is missing");
        if (!(await eu.RowsAsync(SharedTables.Notes)).ContainsKey("unsent"))
        {
            var value = saved.Find("""(?m)^\{"key":"unsent".*"value":(\{[^}]*\})""");
            _ = await eu.RequireAsync("PUT", SharedTables.PathOf(SharedTables.Notes, "unsent"), value);
        }

        await world.CheckAsync();
    }

    /// <summary>Kills a site, runs a command on each of its data directories, and starts it again.</summary>
    private static async Task RestartAsync(Region region, Func<string, string> change)
    {
        await region.KillAsync();
        await Task.WhenAll(region.Hosts.Select(host => host.RunAsync(change(host.Data))));
        await region.StartAsync();
    }

    /// <summary>A home restarts while another site is down, resumes, and takes that site's rows of one table.</summary>
    private static async Task TakeHomeAsync(World world)
    {
        var (eu, us, _) = world.Draw();
        var page = world.Drill.Page(LostHome);
        var force = World.Cast(page["raftctl table home"], eu, us);
        await world.Tables.SyncAsync(world.Regions);
        await Task.WhenAll(us.KillAsync(), eu.KillAsync());
        await eu.StartAsync();
        var early = await eu.SendAsync("PUT", SharedTables.PathOf(SharedTables.Accounts, $"{eu}/early"), "{}");
        world.Expect(early.Status == 503, $"{eu} writes its rows without having heard from {us}: {early}");

        _ = await eu.RunAsync(page["raftctl site resume"]);
        await world.Tables.WriteAsync(eu);
        _ = await eu.RunAsync(force.Replace((eu.Name, Rows(us))));
        await world.Tables.PutAsync(eu, SharedTables.Accounts, $"{us}/taken");
        await us.StartAsync();
        await world.Tables.SyncAsync(world.Regions);
        await world.Tables.WriteAsync(us);
        await world.CheckAsync();

        // The site eu is the home of all keys that have no other.
        string Rows(Region of) => of.Name == "eu" ? eu.Name : $"{of}/={eu}";
    }

    /// <summary>
    /// The clocks stay correct. The writes of a partition stand for those that the others have rejected.
    /// </summary>
    private static async Task MoveRowsAsync(World world)
    {
        var (eu, us, _) = world.Draw();
        var page = world.Drill.Page(Moving);
        var commands = page.Required.Select(InBash).ToList();
        await world.Tables.PutAsync(eu, SharedTables.Notes, "deleted");
        await world.Tables.SyncAsync(world.Regions);
        world.Links.Cut(eu);
        await world.Tables.PutAsync(eu, SharedTables.Notes, "unsent");
        await world.Tables.DeleteAsync(eu, SharedTables.Notes, "deleted");
        _ = await eu.RunAsync(commands[0]);
        await eu.DestroyAsync();
        world.Links.Heal(eu);

        _ = page.Says("[Replace it with an empty cluster]");
        await FailoverProcedures.ForceAsync(world, eu, us);
        await FailoverProcedures.ReplaceAsync(world, eu, us);
        foreach (var command in commands.Skip(1))
        {
            _ = await eu.RunAsync(command);
        }

        await world.CheckAsync();

        static ShellCommand InBash(ShellCommand command) =>
            command with
            {
                Text = $"bash -eo pipefail <<'END'\n{command.Replace(("orders", SharedTables.Notes))}\nEND",
            };
    }
}
