using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Regions;

/// <summary>
/// The load balancer of each region, and the clients behind it: applications with a token that add to counters, users
/// with a JWT who keep sessions alive, and callers whose access was revoked.
/// </summary>
internal sealed class Traffic : IAsyncDisposable
{
    private static readonly TimeSpan _ofAdders = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _ofOthers = TimeSpan.FromSeconds(1);
    private static readonly string[] _withoutHomes = [SharedTables.Notes, SharedTables.Totals];

    private readonly World _world;
    private readonly Dictionary<Region, Balancer> _balancers;
    private readonly CancellationTokenSource _end = new();
    private readonly List<Task> _clients = [];
    private volatile Region? _partitioned;

    private Traffic(World world)
    {
        (_world, Adders) = (world, new(world));
        _balancers = world.Regions.ToDictionary(region => region, region => new Balancer(world, region));
        Sessions = [.. world.Regions.SelectMany(_ => _withoutHomes, (at, table) => new Session(world, at, table))];
    }

    public Adders Adders { get; }

    public IReadOnlyList<Session> Sessions { get; }

    /// <summary>The region that is partitioned or down, until it has caught up again.</summary>
    public Region? Partitioned
    {
        get => _partitioned;
        set => _partitioned = value;
    }

    /// <summary>Follows a procedure under traffic, and then checks the sites and what the clients were told.</summary>
    public static async Task RunAsync(World world, Func<Traffic, Task> steps)
    {
        if (!File.Exists(Balancer.Program))
        {
            throw new HarnessException($"this drill needs {Balancer.Program}");
        }

        var traffic = new Traffic(world);
        await using (traffic)
        {
            await traffic.StartAsync();
            await steps(traffic);
            await world.Tables.SyncAsync(world.Regions);
            traffic.Partitioned = null;
            await Task.WhenAll(world.Regions.Select(region => traffic.ExpectServiceAsync(region)));
            await Task.WhenAll(traffic.Sessions.Select(session => session.CheckAsync()));
        }

        await world.CheckAsync();
        var kept = traffic.Sessions.Count(session => !session.HasEnded);
        world.Expect(kept > 0, "no session was kept alive");
        var summary = $"{await traffic.Adders.JudgeAsync()}; {kept} of {traffic.Sessions.Count} sessions kept alive";
        world.Drill.Note(summary);
        Console.WriteLine($"  {summary}");
    }

    /// <summary>Disables or enables a region in every load balancer.</summary>
    public Task SwitchAsync(string verb, Region region) =>
        Task.WhenAll(_balancers.Values.Select(balancer => balancer.SwitchAsync(verb, region)));

    /// <summary>
    /// Checks that a region's clients can write. In a table with homes, they write the region's rows.
    /// </summary>
    public async Task ExpectServiceAsync(Region region, string table = SharedTables.Accounts)
    {
        using var caller = Connect(region, World.AppToken);
        var told = await Adders.AddAsync(caller, table, region, lose: null, _end.Token);
        _world.Expect(told == Told.Done, $"the clients of {region} can't write to {table}");
    }

    /// <summary>
    /// Makes an addition whose response is under way until <paramref name="lost"/> ends, and then never arrives.
    /// </summary>
    /// <returns>A task that ends when a site has applied it.</returns>
    public Task LoseResponseAsync(Region region, string table, Region home, Task lost)
    {
        var applied = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _clients.Add(AddAsync());
        return Task.WhenAny(applied.Task, _clients[^1]);

        async Task AddAsync()
        {
            using var caller = Connect(region, World.AppToken);
            _ = await Adders.AddAsync(caller, table, home, HoldAsync, _end.Token);
        }

        Task HoldAsync()
        {
            applied.SetResult();
            return Task.WhenAny(lost, Task.Delay(Timeout.Infinite, _end.Token));
        }
    }

    /// <summary>
    /// From now on, everybody whose access was revoked keeps trying to write, at every load balancer.
    /// </summary>
    public void Intrude()
    {
        foreach (var (name, secret) in _world.Drill.Access.Barred)
        {
            foreach (var balancer in _balancers.Values)
            {
                Repeat(new(balancer, secret), _ofOthers, caller => IntrudeAsync(caller, name));
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_clients);
        await Task.WhenAll(_balancers.Values.Select(balancer => balancer.StopAsync()));
        _end.Dispose();
    }

    private async Task StartAsync()
    {
        await Task.WhenAll(_balancers.Values.Select(balancer => balancer.StartAsync()));
        await Task.WhenAll(Sessions.Select(session => session.CreateAsync()));
        await _world.Tables.SyncAsync(_world.Regions);
        foreach (var session in Sessions)
        {
            var user = Connect(session.Region, "shop:ada");
            Repeat(user, _ofOthers, caller => session.RenewAsync(caller, () => _partitioned?.Name));
        }

        foreach (var region in _world.Regions)
        {
            foreach (var table in (string[])[SharedTables.Totals, SharedTables.Accounts])
            {
                var chance = new Random(_world.Drill.Chance.Next());
                Repeat(
                    Connect(region, World.AppToken),
                    _ofAdders,
                    caller => Adders.AddAsync(caller, table, AnyHome(chance), lose: null, _end.Token)
                );
            }
        }

        Region AnyHome(Random chance) => _world.Regions[chance.Next(_world.Regions.Count)];
    }

    private Caller Connect(Region region, string name) => new(_balancers[region], _world.Drill.Access.Valid[name]);

    private async Task IntrudeAsync(Caller caller, string name)
    {
        if (await caller.SendAsync("PUT", SharedTables.PathOf(SharedTables.Notes, "intruder"), "{}") is ({ } answer, _))
        {
            _world.Expect(answer.Status >= 400, $"the revoked {name} writes at {Caller.RegionOf(answer)}");
        }
    }

    private void Repeat(Caller caller, TimeSpan pause, Func<Caller, Task> step)
    {
        _clients.Add(RunAsync());

        async Task RunAsync()
        {
            using (caller)
            {
                while (!_end.IsCancellationRequested)
                {
                    await step(caller);
                    await Until.PassedAsync(pause, _end.Token);
                }
            }
        }
    }
}
