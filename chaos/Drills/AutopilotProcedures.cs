namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>autopilot.md</c>. Each turns it off at its end, because other procedures add voters.</summary>
internal static class AutopilotProcedures
{
    private const string Introduction = "autopilot.md#replacing-dead-voters-automatically";
    private const string Machines = "autopilot.md#replacing-machines";
    private const string Zones = "autopilot.md#zones";
    private const string LeaderlessTables = "autopilot.md#leaderless-tables";

    private const string Option = "--replace-dead-voters";

    /// <summary>A shorter time lets the leader of a busy machine remove a spare that is still starting.</summary>
    private const string Time = "6s";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        Of("autopilot-all-machines", [Introduction, Machines], ReplaceAllAsync),
        Of("autopilot-zones", [Zones], KeepZonesAsync),
        Of("autopilot-reused-names", ["autopilot.md#reused-names-and-addresses"], ReuseAsync),
        Of("autopilot-last-copy", [LeaderlessTables], KeepLastCopyAsync),
    ];

    private static Procedure Of(string name, string[] sections, Func<Drill, Task> steps) =>
        new(
            name,
            sections,
            async drill =>
            {
                await drill.RestartAllAsync(unit => unit.With($"{Option} {Time}"));
                await steps(drill);
                await drill.RestartAllAsync(unit => unit.Without(Option));
            }
        );

    /// <summary>Each disk is destroyed at the first moment that the page allows, and moves take several seconds.</summary>
    private static async Task ReplaceAllAsync(Drill drill)
    {
        await drill.Rows.WeighAsync(Ledger.RowBytes * 3);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            foreach (var old in drill.Voters)
            {
                var wait = drill.Page(Machines)["until"];
                _ = await drill.Operator.RunAsync(
                    wait.Replace(("https://raft.example.com:8001", drill.AnyVoter.Url), ("sleep 10", "sleep 0.3"))
                );
                await old.LoseDiskAsync();
                await drill.RetireAsync(old);
                var fresh = await StartAsync(drill, HostRole.Voter, old.Zone);
                await drill.ReadyAsync(fresh);
            }
        });
        await drill.Rows.CheckAsync(drill.AnyVoter);
        await drill.Rows.WeighAsync(Ledger.RowBytes);
        await drill.MembersAsync();
    }

    private static async Task KeepZonesAsync(Drill drill)
    {
        var (page, desk, first) = (drill.Page(Zones), drill.Operator, drill.Pick(drill.Voters));
        var crowding = drill.Voters.First(voter => voter != first);

        // The spare of the wrong zone has caught up first.
        var wrong = await StartAsync(drill, HostRole.Spare, crowding.Zone);
        await drill.ReadyAsync(wrong);
        var right = await StartAsync(drill, HostRole.Spare, first.Zone);
        await drill.ReadyAsync(right);
        await drill.SettledAsync();
        await LoseAsync(first, successor: right);

        // Now it is the only spare.
        await LoseAsync(right, successor: wrong);
        await drill.UntilAsync(
            "doctor warns of the zones",
            async () =>
                await desk.RunAsync(page["raftctl doctor"].Plus($"--json {Access.AsOperator}") with { ExitCode = null })
                    is var doctor
                && doctor.Out.Contains("\"severity\":\"warning\",\"check\":\"zones\"", StringComparison.Ordinal)
                    ? null
                    : doctor.All
        );
        var missing = await StartAsync(drill, HostRole.Voter, first.Zone);
        await drill.ReadyAsync(missing);
        await desk.RepeatAsync(page["raftctl member promote"].Plus(missing.Id));
        await desk.RepeatAsync(page["raftctl member demote"].Plus(wrong.Id));
        _ = await desk.RunAsync(drill.Page("members.md#removing-a-node")["raftctl member remove"].For(("n5", wrong)));
        await drill.RetireAsync(wrong);

        async Task LoseAsync(Host dead, Host successor)
        {
            await drill.RedundantAsync();
            await drill.RetireAsync(dead);
            successor.Role = HostRole.Voter;
            await drill.MembersAsync();
        }
    }

    private static async Task ReuseAsync(Drill drill)
    {
        var named = drill.Pick(drill.Voters);
        await drill.RetireAsync(named);
        await drill.ReadyAsync(await StartAsync(drill, HostRole.Voter, named.Zone, id: named.Id));
        await drill.MembersAsync();
        named.Start();
        await named.ExitsAsync(10);

        await drill.RedundantAsync();
        var addressed = drill.Pick(drill.Voters);
        await drill.RetireAsync(addressed);
        await drill.ReadyAsync(await StartAsync(drill, HostRole.Voter, addressed.Zone, address: addressed.Address));
        await drill.MembersAsync();
    }

    /// <summary>With a sloppy table, the dead voter may have the only copy of a row.</summary>
    private static async Task KeepLastCopyAsync(Drill drill)
    {
        const string Table = "/v1/tables/sloppy";
        _ = await drill.Api.RequireAsync("POST", $"{Table}/ensure", """{"leaderless":{"sloppy":true}}""");
        var dead = drill.Pick(drill.Voters);
        await dead.KillAsync();
        dead.Role = HostRole.Spare;
        await drill.ReadyAsync(await StartAsync(drill, HostRole.Voter, dead.Zone));
        await drill.MembersAsync();
        await drill.Rows.WriteAsync();
        _ = await drill.Operator.RunAsync(drill.Page(LeaderlessTables)["raftctl member remove"].For(("n3", dead)));
        await drill.RetireAsync(dead);
        _ = await drill.Api.RequireAsync("DELETE", Table);
    }

    private static async Task<Host> StartAsync(
        Drill drill,
        HostRole role,
        string zone,
        string? id = null,
        string? address = null
    )
    {
        var host = await drill.AddHostAsync(role, zone, id, address);
        host.Start(
            drill
                .Page(Introduction)["raftcluster-node"]
                .Replace(("10m", Time))
                .With(
                    $"{drill.JoinOption(host)} --node {host.Id} --data {host.Data} --http {host.Url} --peer {host.Peer} {host.Protection}"
                )
        );
        return host;
    }
}
