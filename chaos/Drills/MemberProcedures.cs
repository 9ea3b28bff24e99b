namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>members.md</c>.</summary>
internal static class MemberProcedures
{
    public static IReadOnlyList<Procedure> All { get; } =
    [new("replace-dead-node", ["members.md#replacing-a-dead-node", "members.md#stopping-a-node"], ReplaceDeadAsync)];

    /// <summary>Asks as the manual says until a node may be stopped.</summary>
    public static async Task CanStopAsync(Drill drill, Host host)
    {
        var ask = drill.Page("members.md#stopping-a-node")["raftctl node can-stop"].For(("n2", host));
        await drill.UntilAsync(
            $"{host} may be stopped",
            async () =>
            {
                var answer = await drill.Operator.RunAsync(ask with { ExitCode = null });
                await Task.Delay(TimeSpan.FromMilliseconds(answer.ExitCode == 0 ? 0 : 400));
                return answer.ExitCode == 0 ? null : answer.All;
            }
        );
    }

    private static async Task ReplaceDeadAsync(Drill drill)
    {
        var (page, stopping) = (
            drill.Page("members.md#replacing-a-dead-node"),
            drill.Page("members.md#stopping-a-node")
        );
        var dead = drill.Pick(drill.Voters);
        await dead.LoseDiskAsync();
        await drill.RetireAsync(dead);
        await drill.Rows.WriteAsync();
        var other = drill.Pick(drill.Voters);
        _ = await drill.Operator.RunAsync(stopping["raftctl node can-stop"].For(("n2", other)) with { ExitCode = 3 });

        var fresh = await drill.AddHostAsync(HostRole.Voter, dead.Zone);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            var replacing = drill.Operator.RunAsync(page["raftctl member replace"].For(("n2", dead), ("n6", fresh)));
            fresh.Start(
                page["raftcluster-node"]
                    .For(("n6", fresh), ("n1", other))
                    .With($"{fresh.Protection} --zone {dead.Zone}")
            );
            _ = await replacing;
            await CanStopAsync(drill, other);
        });
        await drill.RedundantAsync();
        _ = await drill.Operator.RunAsync(stopping["curl"].For(("n1", other)));
    }
}
