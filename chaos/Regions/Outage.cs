using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>
/// The loss and return of a region, under traffic. The seed decides which region it is, which one takes over, and the
/// order and moments of what happens meanwhile.
/// </summary>
internal sealed class Outage
{
    public const string Emergency = "../replicate/regions.md#emergency-failover";

    /// <summary>The name of the procedure in which a region dies.</summary>
    public const string Death = "region-outage";

    private const string NewTable = "invoices";

    private readonly World _world;
    private readonly Traffic _traffic;
    private readonly Region _lost;
    private readonly Region _heir;
    private readonly Region _third;
    private readonly Region _deployer;
    private readonly List<string> _columns = [];
    private string _issuer = "";

    private Outage(World world, Traffic traffic)
    {
        (_world, _traffic) = (world, traffic);
        (_lost, _heir, _third) = world.Draw();
        _deployer = AnySurvivor();
    }

    public static IReadOnlyList<Procedure> All { get; } =
    [
        Of(Death, [Emergency], outage => outage.DieAsync()),
        Of("region-isolation", [Emergency], outage => outage.IsolateAsync()),
        Of("region-partition", [], outage => outage.PartitionAsync()),
    ];

    private Drill Drill => _world.Drill;

    private Region[] Survivors => [_heir, _third];

    private static Procedure Of(string name, string[] sections, Func<Outage, Task> steps) =>
        World.ProcedureOf(name, sections, world => Traffic.RunAsync(world, traffic => steps(new(world, traffic))));

    /// <summary>A region dies with a backlog. The balancers switch at once, and the operator later.</summary>
    private async Task DieAsync()
    {
        await FailAsync(_lost.KillAsync);
        var isRefusing = Happens(oneIn: 2);
        if (isRefusing)
        {
            _world.Links.Heal(_lost);
        }

        await _traffic.ExpectServiceAsync(_lost, SharedTables.Totals);
        await TakeOverAsync();
        _world.Links.Throttle(_lost);
        var startsPartitioned = !isRefusing && Happens(oneIn: 2);
        if (!isRefusing && !startsPartitioned)
        {
            _world.Links.Heal(_lost);
        }

        _ = Drill.Page(Emergency).Says("**Start `eu` again** in the usual way");
        await _lost.StartAsync();
        if (startsPartitioned)
        {
            await PauseAsync();
            _world.Links.Heal(_lost);
        }

        await FailBackAsync();
    }

    /// <summary>A region loses its links but keeps running, so only the operator can keep clients away.</summary>
    private async Task IsolateAsync()
    {
        await FailAsync(() => _traffic.SwitchAsync("disable", _lost));
        await AddColumnAsync(_lost);
        await TakeOverAsync();
        await OutlastSessionsAsync();
        _world.Links.Throttle(_lost);
        _world.Links.Heal(_lost);
        await FailBackAsync();
    }

    /// <summary>All regions keep serving through a partition, which ends before the operator acts.</summary>
    private async Task PartitionAsync()
    {
        await CutAsync();
        await InAnyOrderAsync(DeployAsync, () => AddColumnAsync(_lost), () => _world.Tables.WriteBacklogAsync(_heir));
        await OutlastSessionsAsync();
        _world.Links.Throttle(_lost);
        _world.Links.Heal(_lost);
        await _world.Tables.SyncAsync(_world.Regions);
        await CheckDeploymentAsync(_world.Regions);
    }

    /// <summary>
    /// Takes the region from its clients while responses are under way: for additions that the other sites have, and
    /// for additions in its backlog.
    /// </summary>
    private async Task FailAsync(Func<Task> fail)
    {
        var failed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await PauseAsync();
        await LoseResponsesAsync(_world.Regions);
        await _world.Tables.SyncAsync(_world.Regions);
        await CutAsync();
        await LoseResponsesAsync([_lost]);
        await fail();
        failed.SetResult();

        Task LoseResponsesAsync(IEnumerable<Region> homes) =>
            Task.WhenAll(
                homes
                    .Select(home => _traffic.LoseResponseAsync(_lost, SharedTables.Accounts, home, failed.Task))
                    .Append(_traffic.LoseResponseAsync(_lost, SharedTables.Totals, _lost, failed.Task))
            );
    }

    private async Task CutAsync()
    {
        _traffic.Partitioned = _lost;
        _world.Links.Cut(_lost);
        await _world.Tables.WriteBacklogAsync(_lost);
        await _world.Tables.WriteAsync(_lost);
        var others = _traffic.Sessions.Where(session => session.Region != _lost);
        await Task.WhenAll(others.Select(session => session.ChangeAsync(_lost)));
    }

    private async Task TakeOverAsync()
    {
        await InAnyOrderAsync(ForceAsync, DeployAsync, RevokeAsync, () => _world.Tables.WriteBacklogAsync(_third));
        if (Happens(oneIn: 4))
        {
            var restarted = AnySurvivor();
            await CheckDeploymentAsync(Survivors);
            await restarted.KillAsync();
            await restarted.StartAsync();
        }

        await CheckDeploymentAsync(Survivors);
        await _traffic.ExpectServiceAsync(_lost);
    }

    private async Task ForceAsync()
    {
        var page = Drill.Page(Emergency);
        _ = page.Says("disable it in the load balancer");
        await _traffic.SwitchAsync("disable", _lost);
        _ = await _heir.RunAsync(Cast(page["raftctl -e $us site failover"]));
        await _world.Tables.SyncAsync(Survivors);
        await _world.CurlAsync(Cast(page["curl -X PUT"]));
    }

    /// <summary>A new version of the application starts in one region, with a new table and a new column.</summary>
    private async Task DeployAsync()
    {
        Drill.Note($"{NewTable} is deployed at {_deployer}");
        _ = await _deployer.RequireAsync("POST", $"/v1/tables/{NewTable}/ensure", SharedTables.WithHomes);
        await AddColumnAsync(_deployer);
    }

    private async Task AddColumnAsync(Region at)
    {
        var column = $$"""{"columns":[{"name":"of_{{at}}","type":"string","nullable":true}]}""";
        var reply = await at.SendAsync("POST", $"/v1/tables/{SharedTables.Notes}/ensure", column);
        Drill.Note($"{at} adds a column: {reply}");
        _world.Expect(reply.IsOk, $"{at} can't add a column: {reply}");
        _columns.AddRange(reply.IsOk ? [$"of_{at}"] : []);
    }

    /// <summary>Each region must be fit, have the new columns, and write its rows of the new table.</summary>
    private Task CheckDeploymentAsync(IReadOnlyList<Region> regions) =>
        Task.WhenAll(
            regions.Select(region =>
                _world.ExpectSoonAsync(
                    $"{region} serves with the new table and columns",
                    async () =>
                    {
                        var notes = await region.SendAsync("GET", $"/v1/tables/{SharedTables.Notes}");
                        var lacking = _columns
                            .Where(column => regions.Any(origin => column == $"of_{origin}"))
                            .Any(column => !notes.Text.Contains($"\"{column}\"", StringComparison.Ordinal));
                        return await region.WhyUnfitAsync()
                            ?? (
                                await region.SendAsync("PUT", SharedTables.PathOf(NewTable, $"{region}/1"), "{}")
                            ).Problem
                            ?? (lacking ? notes.ToString() : null);
                    }
                )
            )
        );

    /// <summary>Denies a user and revokes a token, at every site that can be reached.</summary>
    private async Task RevokeAsync()
    {
        _issuer = Drill.Access.Deny("eve");
        Drill.Access.Bar(World.LeakedToken);
        foreach (var region in Survivors)
        {
            _ = await region.RequireAsync("PUT", Access.Issuer, _issuer);
            _ = await region.RunAsync(new($"raftctl token revoke {World.LeakedToken}"));
        }

        // A follower learns of a revocation a moment after its leader.
        await Task.WhenAll(
            from region in Survivors
            from host in region.Hosts
            select Drill.UntilAsync(
                $"{host} is current",
                async () => (await Drill.Api.GetAsync(host, "/v1/kv")).Problem
            )
        );
        _traffic.Intrude();
    }

    /// <summary>
    /// Waits until the partitioned region has expired the others' sessions. It may drop its history then.
    /// </summary>
    private async Task OutlastSessionsAsync()
    {
        // The new table can take the other survivor out of service, and its users may then renew at the partitioned
        // site.
        foreach (var session in _traffic.Sessions.Where(session => session.Region == _deployer))
        {
            await Drill.UntilAsync(
                $"{_lost} expires {session.Path}",
                async () => await _lost.SendAsync("GET", session.Path) is { Status: not 404 } row ? $"{row}" : null
            );
        }

        await PauseAsync();
        if (Happens(oneIn: 2))
        {
            Drill.Note($"{_lost} drops its history");
            await _lost.CompactAsync();
        }
    }

    /// <summary>
    /// The operator repairs only what the command stops for, so nothing else keeps revoked callers out.
    /// </summary>
    private async Task FailBackAsync()
    {
        var page = Drill.Page(Emergency);
        var failback = Cast(page["raftctl -e $us site failback"]) with { ExitCode = null };
        await PauseAsync();
        if (await IsStoppedAsync(failback) && await IsStoppedAsync(failback.Plus("--create")))
        {
            Drill.Note($"eve is denied at {_lost} too");
            _ = await _lost.RequireAsync("PUT", Access.Issuer, _issuer);
            _ = await _heir.RunAsync(failback.Plus("--create") with { ExitCode = 0 });
        }

        _ = page.Says("enable `eu` in the balancer");
        await _traffic.SwitchAsync("enable", _lost);
        await _world.CurlAsync(Cast(page["curl $eu"]));
        await CheckDeploymentAsync(_world.Regions);

        async Task<bool> IsStoppedAsync(ShellCommand command)
        {
            var output = await _heir.RunAsync(command);
            DrillException.ThrowUnless(output.ExitCode is 0 or 8, $"'{command}' failed: {output.All}");
            return output.ExitCode == 8;
        }
    }

    private async Task InAnyOrderAsync(params Func<Task>[] steps)
    {
        Drill.Chance.Shuffle(steps);
        foreach (var step in steps)
        {
            await PauseAsync();
            await step();
        }
    }

    private ShellCommand Cast(ShellCommand command) => World.Cast(command, _lost, _heir);

    private Region AnySurvivor() => Survivors[Drill.Chance.Next(Survivors.Length)];

    private bool Happens(int oneIn) => Drill.Chance.Next(oneIn) == 0;

    /// <summary>Most steps follow at once, and some after seconds.</summary>
    private Task PauseAsync() => Task.Delay(TimeSpan.FromSeconds(4 * Math.Pow(Drill.Chance.NextDouble(), 3)));
}
