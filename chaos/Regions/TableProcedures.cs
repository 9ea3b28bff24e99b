using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>The procedures of <c>site-recovery.md</c> that concern one shared table.</summary>
internal static class TableProcedures
{
    private const string Restarts = "../replicate/site-recovery.md#restarts-of-a-whole-site";
    private const string Returning = "../replicate/site-recovery.md#a-site-returns-to-a-table";
    private const string Recreated = "../replicate/site-recovery.md#a-table-was-re-created";

    /// <summary>A table that only these procedures write.</summary>
    private const string Table = "items";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        World.ProcedureOf("clear-origins", [], ClearOriginsAsync),
        World.ProcedureOf("refill-table", [], world => ReturnAsync(world, isMerging: false)),
        World.ProcedureOf("rejoin-table", [], world => ReturnAsync(world, isMerging: true)),
        World.ProcedureOf("re-created-table", [], RecreateAsync),
    ];

    /// <summary>Runs a command that the text names by its verb, such as <c>table drop</c>.</summary>
    private static Task<ShellOutput> RunAsync(Section page, Region at, string verb, string arguments) =>
        at.RunAsync(new($"raftctl {page[verb]} {arguments}"));

    private static string With(params IEnumerable<Region> others) =>
        string.Join(' ', others.Select(other => $"--with {other}"));

    private static async Task CreateAsync(World world, Region at, params Region[] others)
    {
        _ = await at.RunAsync(new($"raftctl table create {Table} && raftctl table share {Table} {With(others)}"));
        await Task.WhenAll(others.Select(other => other.RequireAsync("GET", $"/v1/tables/{Table}")));
    }

    private static async Task ClearOriginsAsync(World world)
    {
        var (kept, second, third) = world.Draw();
        var page = world.Drill.Page(Restarts);
        _ = page.Says("wait until `site list` shows no backlog at any site");
        await world.Tables.SyncAsync(world.Regions);
        _ = page.Says("Run `table unshare` at all sites, and `table drop` at all but one");
        foreach (var region in (Region[])[second, third, kept])
        {
            _ = await RunAsync(page, region, "table unshare", SharedTables.Totals);
        }

        await Task.WhenAll(
            ((Region[])[second, third]).Select(at => RunAsync(page, at, "table drop", SharedTables.Totals))
        );
        var options = $"{With(second, third)} {page["--conflicts"]} merge {page["--add-sums"]}";
        _ = await RunAsync(page, kept, "table share", $"{SharedTables.Totals} {options}");
        await Task.WhenAll(world.Regions.Select(world.Tables.WriteAsync));
        await world.CheckAsync();
    }

    private static async Task ReturnAsync(World world, bool isMerging)
    {
        var (owner, second, leaver) = world.Draw();
        var page = world.Drill.Page(Returning);
        await CreateAsync(world, owner, second, leaver);
        await world.Tables.PutAsync(owner, Table, "kept");
        _ = await owner.RequireAsync("PUT", SharedTables.PathOf(Table, "deleted"), """{"v":1}""");
        await world.Tables.SyncAsync(world.Regions);
        _ = await RunAsync(page, leaver, "table unshare", Table);
        await world.Tables.SyncAsync(world.Regions);
        _ = await owner.RequireAsync("DELETE", SharedTables.PathOf(Table, "deleted"));
        await world.Tables.PutAsync(leaver, Table, "own");
        _ = await owner.RunAsync(new($"raftctl table share {Table} {With(second, leaver)}"));
        _ = await leaver.RunAsync(new($"raftctl table share {Table} {With(owner, second)}"));
        await leaver.AwaitLinksAsync(exitCode: 4, "table join");

        if (isMerging)
        {
            _ = await leaver.RunAsync(page["raftctl table join"].Replace(("orders", Table)));
        }
        else
        {
            world.Tables.Expect(Table, "deleted", value: null);
            _ = await leaver.RunAsync(new($"raftctl {page["row list --json"]} {Table} | grep '\"own\"' > own.json"));
            _ = await RunAsync(page, leaver, "table unshare", Table);
            _ = await RunAsync(page, leaver, "table drop", Table);
            _ = await leaver.RequireAsync("GET", SharedTables.PathOf(Table, "kept"));
            _ = page.Says("import those that you need afterwards");
            _ = await leaver.RunAsync(new($"raftctl import own.json --table {Table}"));
        }

        await world.CheckAsync();
    }

    /// <summary>Two sites drop a table and create it again, while the third can't be reached.</summary>
    private static async Task RecreateAsync(World world)
    {
        var (owner, second, away) = world.Draw();
        var page = world.Drill.Page(Recreated);
        await CreateAsync(world, owner, second, away);
        await world.Tables.PutAsync(away, Table, "old");
        await world.Tables.SyncAsync(world.Regions);
        world.Links.Cut(away);
        foreach (var region in (Region[])[second, owner])
        {
            _ = await region.RunAsync(new($"raftctl table unshare {Table} --force && raftctl table drop {Table}"));
        }

        world.Tables.Expect(Table, "old", value: null);
        await CreateAsync(world, owner, second);
        await world.Tables.PutAsync(owner, Table, "new");
        _ = page.Says("add it by running `table share` at the first site in that list");
        _ = await RunAsync(page, owner, "table share", $"{Table} {With(second, away)}");
        world.Links.Heal(away);
        await world.Tables.SyncAsync(world.Regions);
        await away.AwaitLinksAsync(exitCode: 4, Table);

        _ = await RunAsync(page, away, "table unshare", Table);
        _ = page.Says("drop the table, and they copy the one that you keep");
        _ = await away.RunAsync(new($"raftctl table drop {Table}"));
        await world.CheckAsync();
    }
}
