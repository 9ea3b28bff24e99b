namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>leaderless-repair.md</c> that need no restore or recovery.</summary>
internal static class LeaderlessProcedures
{
    private const string Equal = "../replicate/leaderless-repair.md#how-replicas-stay-equal";
    private const string LostDisks = "../replicate/leaderless-repair.md#lost-disks";
    private const string Majority = "../replicate/leaderless-repair.md#a-majority-of-the-disks-is-lost";
    private const string Outdated = "../replicate/leaderless-repair.md#an-outdated-data-directory";
    private const string Quarantined = "../replicate/leaderless-repair.md#quarantined-rows";

    /// <summary>A table of their own, for a row that only one disk has.</summary>
    private const string Lone = "/v1/tables/lone";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("outdated-replica", [Equal], CompareAsync),
        new("replace-all-disks", [LostDisks], ReplaceDisksAsync),
        new("merge-old-replica", [Outdated], MergeAsync),
        new("accept-loss", [Majority, Quarantined], AcceptLossAsync),
    ];

    private static string ReplicaOf(Host host) => $"{host.Data}/leaderless";

    private static async Task CompareAsync(Drill drill)
    {
        var (host, copy) = (drill.Pick(drill.Voters), $"/mnt/replica-{drill.Rows.Mark()}");
        await host.StopAsync();
        await host.CopyAsync(ReplicaOf(host), host, copy);
        host.Start();
        await drill.ReadyAsync(host);
        await drill.Rows.WriteAsync();
        await host.StopAsync();
        await drill.Rows.WriteAsync();
        _ = await host.RunAsync($"rm -r {ReplicaOf(host)} && mv {copy} {ReplicaOf(host)}");
        host.Start();

        var probe = drill.Page("../replicate/leaderless-repair.md#load-balancers")["/readyz?"];
        await drill.UntilAsync(
            $"{host} passes {probe}",
            async () => (await drill.Api.SendAsAsync(token: null, "GET", host.Url + probe.Text)).Problem
        );
        await drill.ReadyAsync(host);
        await EqualizeAsync(drill);
    }

    private static async Task EqualizeAsync(Drill drill)
    {
        foreach (var table in Ledger.WithoutLeader)
        {
            foreach (var command in (string[])["raftctl table compare carts", "raftctl table copies carts"])
            {
                _ = await drill.Operator.RunAsync(drill.Page(Equal)[command].Replace(("carts", table)));
            }
        }
    }

    private static async Task ReplaceDisksAsync(Drill drill)
    {
        var ask = drill.Page(LostDisks)["raftctl node can-stop"];
        await drill.Rows.WriteDuringAsync(async () =>
        {
            foreach (var host in drill.Voters)
            {
                await drill.Operator.RepeatAsync(ask.Plus(host.Id));
                await host.LoseDiskAsync();
                drill.Rejoin(host);
            }
        });
    }

    private static async Task MergeAsync(Drill drill)
    {
        var (host, copy) = (drill.Pick(drill.Voters), $"/mnt/replica-{drill.Rows.Mark()}");
        await WriteLoneRowAsync(drill, host);
        await host.CopyAsync(ReplicaOf(host), host, copy);
        await host.LoseDiskAsync();
        drill.Rejoin(host);
        await drill.ReadyAsync(drill.Hosts);
        await drill.Rows.WriteAsync();
        await LoneRowAsync(drill, status: 404);

        _ = await host.RunAsync($"mv {copy} {host.Data}/{drill.Page(Outdated)["leaderless.merge"]}");
        await LoneRowAsync(drill, status: 200);
        _ = await drill.Api.RequireAsync("DELETE", Lone);
    }

    /// <summary>One voter is away, and another loses its replica. The first returns after its disk was abandoned.</summary>
    private static async Task AcceptLossAsync(Drill drill)
    {
        var (desk, away) = (drill.Operator, drill.Pick(drill.Voters));
        var emptied = drill.Pick([.. drill.Voters.Except([away])]);
        await EqualizeAsync(drill);
        await WriteLoneRowAsync(drill, away);
        await emptied.StopAsync();
        _ = await emptied.RunAsync($"rm -r {ReplicaOf(emptied)}");
        emptied.Start();
        await drill.UntilAsync(
            $"{emptied} serves the tables with a leader",
            async () => (await drill.Api.GetAsync(emptied, "/v1/kv?limit=1")).Problem
        );

        var accept = drill.Page(Majority)["raftctl table compare carts --accept-loss"];
        _ = drill.Page(Majority).Says("can exit with code 4");
        foreach (var table in Ledger.WithoutLeader.Append("lone"))
        {
            var accepted = await desk.RunAsync(
                accept.Replace(("carts", table)) with
                {
                    ExitCode = table == Ledger.Sharded ? null : 0,
                }
            );
            DrillException.ThrowUnless(accepted.ExitCode is 0 or 4, $"the loss was not accepted: {accepted.All}");
        }

        await drill.Rows.CheckAsync(emptied);
        away.Start();
        await drill.ReadyAsync(drill.Hosts);
        await LoneRowAsync(drill, status: 404);
        await drill.RedundantAsync();

        var tables = (await drill.Api.RequireAsync("GET", "/v1/tables")).Json.GetProperty("items");
        foreach (var table in tables.EnumerateArray().Where(table => table.TryGetProperty("leaderless", out _)))
        {
            var name = drill.Page(Quarantined)["leaderless.lost-"].Text;
            var pattern = name.Replace("REVISION-…", $"{table.GetProperty("created")}-*", StringComparison.Ordinal);
            foreach (var file in Directory.GetFiles(away.PathOf(away.Data), pattern))
            {
                var import = drill.Page(Quarantined)["raftctl import"];
                _ = await away.RunAsync(import.Replace(("FILE", file), ("TABLE", $"{table.GetProperty("name")}")));
                File.Delete(file);
            }
        }

        await LoneRowAsync(drill, status: 200);
        _ = await drill.Api.RequireAsync("DELETE", Lone);
    }

    /// <summary>Writes a row with <c>w=1</c> while the other nodes are down. That node is then down instead.</summary>
    private static async Task WriteLoneRowAsync(Drill drill, Host host)
    {
        _ = await drill.Api.RequireAsync("POST", $"{Lone}/ensure", """{"leaderless":{}}""");
        _ = await drill.Api.RequireAsync("PUT", $"{Lone}/rows/everywhere?w=all", "{}");
        var others = drill.Voters.Except([host]).ToList();
        await Task.WhenAll(others.Select(other => other.KillAsync()));
        _ = await drill.Api.RequireAsync("PUT", $"{Lone}/rows/only?w=1", "{}");
        await host.KillAsync();
        others.ForEach(other => other.Start());
        await drill.ReadyAsync(others);
    }

    private static Task LoneRowAsync(Drill drill, int status) =>
        drill.UntilAsync(
            $"a read of the row that one disk had gets {status}",
            async () =>
                await drill.Api.GetAsync(drill.AnyVoter, $"{Lone}/rows/only?r=all") is var reply
                && reply.Status == status
                    ? null
                    : reply.ToString()
        );
}
