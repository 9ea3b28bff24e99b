namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>upgrade.md</c>.</summary>
internal static class UpgradeProcedures
{
    private const string Upgrade = "upgrade.md#an-upgrade";
    private const string Rolling = "upgrade.md#the-rolling-restart";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("upgrade", [Upgrade, Rolling], UpgradeAsync) { StartsOnPreviousRelease = true },
        new("rollback", ["upgrade.md#a-rollback"], RollBackAsync) { StartsOnPreviousRelease = true },
        new("rolling-restart", [Rolling], ResumeAsync),
    ];

    /// <summary>By default a node has 2 s to report its state, which is too short on a busy machine.</summary>
    private static ShellCommand RestartOf(Drill drill) =>
        drill.Page(Rolling)["raftctl rolling-restart"].Plus("--timeout 1m");

    private static async Task UpgradeAsync(Drill drill)
    {
        await InstallAsync(drill, drill.Current);
        _ = await drill.Operator.RunAsync(drill.Page(Upgrade)["raftctl upgrade finish"]);
        foreach (var host in drill.Hosts)
        {
            await drill.ReportsAsync(
                host,
                "its newest state version",
                status =>
                    status.GetProperty("stateVersion").GetInt32() == status.GetProperty("ownStateVersion").GetInt32()
            );
        }
    }

    /// <summary>It ends with an upgrade, because the checks are those of the current release.</summary>
    private static async Task RollBackAsync(Drill drill)
    {
        var previous = drill.Operator.Release;
        await InstallAsync(drill, drill.Current);
        await InstallAsync(drill, previous);
        await UpgradeAsync(drill);
    }

    /// <summary>The restart of the last node fails, and the operator does what the error says.</summary>
    private static async Task ResumeAsync(Drill drill)
    {
        var (desk, restart) = (drill.Operator, RestartOf(drill));
        var processes = drill.Hosts.Except([drill.Replica]).Select(host => host.Node!).ToList();
        await using var supervisor = new Supervisor(drill) { Unreachable = await drill.LeaderAsync() };
        _ = await desk.RunAsync(restart);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            var failed = await desk.RunAsync(restart.Plus("--yes") with { ExitCode = 7 });
            supervisor.Unreachable = null;
            if (failed.All.Contains("node undrain", StringComparison.Ordinal))
            {
                _ = await desk.RunAsync(failed.Find("'(raftctl node undrain [^']+)'"));
            }

            _ = await desk.RunAsync(restart.Plus($"--yes {failed.Find(@"--skip [\w,]+")}") with { ExitCode = 0 });
        });
        DrillException.ThrowUnless(processes.TrueForAll(old => !old.IsUp), "a node was not restarted");
    }

    /// <summary>Installs a release on every machine, and restarts the nodes while clients write.</summary>
    private static async Task InstallAsync(Drill drill, Release release)
    {
        var (desk, page) = (drill.Operator, drill.Page(Rolling));
        foreach (var host in drill.Hosts.Append(desk))
        {
            host.Release = release;
        }

        await using var supervisor = new Supervisor(drill);
        _ = await desk.RunAsync(RestartOf(drill));
        await drill.Rows.WriteDuringAsync(async () =>
        {
            _ = await desk.RunAsync(RestartOf(drill).Plus(page["--yes"].Text) with { ExitCode = 0 });
            _ = drill.Page(Upgrade).Says("restart the read replicas yourself");
            await drill.Replica.StopAsync();
            drill.Replica.Start();
            await drill.ReadyAsync(drill.Hosts);
        });

        _ = await desk.RunAsync(drill.Page(Upgrade)["raftctl status"].Plus(Access.AsOperator));
        var installed = (await desk.RunAsync("raftctl --version")).Find(@"\d+\.\d+\.\d+");
        foreach (var host in drill.Hosts)
        {
            var reply = await drill.Api.GetAsync(host, "/v1/cluster");
            DrillException.ThrowUnless(
                reply.IsOk && reply.Json.GetProperty("version").GetString() == installed,
                $"{host} does not run {installed}: {reply}"
            );
        }

        await drill.Rows.CheckAsync(drill.AnyVoter);
    }
}
