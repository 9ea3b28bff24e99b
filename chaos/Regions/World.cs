using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Drills;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Regions;

/// <summary>
/// Three production sites that share tables, and have never had a failover. They have one CA and one administrators'
/// token.
/// </summary>
internal sealed class World : IAsyncDisposable
{
    public const string Prepare = "../replicate/regions.md#prepare";

    /// <summary>The name of the token with which applications write.</summary>
    public const string AppToken = "app";

    /// <summary>The name of a token that is revoked in an outage.</summary>
    public const string LeakedToken = "leaked";

    private static readonly TimeSpan _soon = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(200);

    private readonly ConcurrentDictionary<string, bool> _faults = [];
    private readonly List<Region> _regions;

    private World(Drill drill)
    {
        _regions = [new(drill, "eu", 10), new(drill, "us", 20), new(drill, "asia", 30)];
        (Drill, Links, Tables) = (drill, new(drill), new(this));
    }

    public Drill Drill { get; }

    public RegionLinks Links { get; }

    public SharedTables Tables { get; }

    /// <summary>The sites in service, running or not.</summary>
    public IReadOnlyList<Region> Regions => _regions;

    /// <summary>A procedure that runs on a new world, and must leave its sites equal and fit.</summary>
    public static Procedure ProcedureOf(string name, string[] sections, Func<World, Task> steps) =>
        new(name, sections, drill => RunAsync(drill, steps)) { HasOwnSites = true };

    /// <summary>Puts regions in the place of the manual's <c>eu</c> and <c>us</c>.</summary>
    public static ShellCommand Cast(ShellCommand command, Region eu, Region us)
    {
        (string Old, string New)[] roles = [("$eu", eu.Url), ("$us", us.Url), ("eu", eu.Name), ("us", us.Name)];
        return command.Replace([.. roles.Where(role => command.Has(role.Old))]);
    }

    /// <summary>The regions in an order that the seed decides.</summary>
    public (Region First, Region Second, Region Third) Draw()
    {
        Region[] drawn = [.. _regions];
        Drill.Chance.Shuffle(drawn);
        return (drawn[0], drawn[1], drawn[2]);
    }

    /// <summary>Takes a site that is gone out of the checks.</summary>
    public void Retire(Region region) => _regions.Remove(region);

    /// <summary>Notes a fault, and lets the drill go on, so that one fault hides no other.</summary>
    public void Expect(bool isWell, string message)
    {
        if (!isWell && _faults.TryAdd(message, true))
        {
            Drill.Note($"FAULT: {message}");
        }
    }

    /// <summary>Waits for a condition, and notes a fault if it does not come true.</summary>
    public async Task ExpectSoonAsync(string goal, Func<Task<string?>> findProblem)
    {
        string? problem = null;
        var isReached = await Until.IsAsync(
            _soon,
            async () =>
            {
                await Task.Delay(problem is null ? TimeSpan.Zero : _pace);
                return (problem = await findProblem()) is null;
            }
        );
        Expect(isReached, $"expected that {goal}, but found: {problem}");
    }

    /// <summary>Runs one of the manual's <c>curl</c> commands. The comment behind it has the status.</summary>
    public Task CurlAsync(ShellCommand command)
    {
        var quiet = command.Plus("-sS -o /dev/null -w %{http_code} -H \"Authorization: Bearer $(cat admin-token)\"");
        return ExpectSoonAsync(
            $"the status is that of {command.Origin}",
            async () =>
                (await Drill.Operator.RunAsync(quiet)).Out is var status
                && command.Origin!.EndsWith($"# {status}", StringComparison.Ordinal)
                    ? null
                    : status
        );
    }

    /// <summary>Runs a <c>site add</c> of the manual, with the addresses of the proxies between two sites.</summary>
    public Task LinkAsync(ShellCommand add, Region at, Region other)
    {
        var back = Links.UrlsOf(at, from: other).Select(url => $"--back {url}");
        var words = $"raftctl site add {other} {string.Join(' ', Links.UrlsOf(other, from: at).Concat(back))}";
        return at.RunAsync(add with { Text = words });
    }

    /// <summary>Creates the tokens with which the other sites fetch from one, and puts them into their files.</summary>
    public async Task AdmitOthersAsync(Region region)
    {
        var create = Drill.Page("../replicate/sites.md#security")["raftctl --endpoints"];
        foreach (var other in _regions.Where(other => other != region))
        {
            var made = await region.RunAsync(create.Replace(("https://us1:8001", region.Url), ("eu", other.Name)));
            foreach (var host in other.Hosts)
            {
                var kept = host.Read(Region.TokensFile)
                    .Split('\n')
                    .Where(line => line.Split(' ')[0] != region.Name && line != "");
                host.Write(Region.TokensFile, string.Join('\n', kept.Append($"{region} {made.Out.Trim()}\n")));
            }
        }
    }

    /// <summary>Checks that all sites are fit and equal, and that each lets exactly the right callers in.</summary>
    public async Task CheckAsync()
    {
        Drill.Note("==== the checks");
        await Tables.SyncAsync(_regions);
        await Tables.CheckAsync();
        foreach (var region in _regions)
        {
            await ExpectSoonAsync($"{region} is fit", region.WhyUnfitAsync);
            await region.AwaitLinksAsync(exitCode: 0);
            foreach (var host in region.Hosts)
            {
                await CheckAccessAsync(host);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_regions.Select(region => region.KillAsync()));
        Links.Dispose();
    }

    private static async Task RunAsync(Drill drill, Func<World, Task> steps)
    {
        var security = drill.Page("security.md#in-five-commands");
        _ = await drill.Operator.RunAsync(security["raftctl cert ca"]);
        _ = await drill.Operator.RunAsync(security["(umask"]);
        drill.Operator.Write(OtherSite.CaFile, "");
        using var authority = X509Certificate2.CreateFromPem(drill.Operator.Read(Access.CaFile));
        HttpConnection.Authority.Value = authority;
        await using var world = new World(drill);
        try
        {
            await world.FoundAsync();
            drill.Note("==== the sites serve");
            await steps(world);
        }
        catch (DrillException failure)
        {
            world.Expect(isWell: false, failure.Message);
        }

        DrillException.ThrowUnless(world._faults.IsEmpty, string.Join('\n', world._faults.Keys));
    }

    private async Task FoundAsync()
    {
        await Task.WhenAll(_regions.SelectMany(region => region.Hosts).Select(ProvisionAsync));
        await Task.WhenAll(_regions.Select(region => region.FoundAsync()));
        foreach (var region in _regions)
        {
            await AdmitOthersAsync(region);
        }

        var (page, eu, us, asia) = (Drill.Page(Prepare), _regions[0], _regions[1], _regions[2]);
        var add = page["raftctl -e $eu site add"];
        await Task.WhenAll(LinkAsync(add, eu, us), LinkAsync(add, eu, asia), LinkAsync(add, us, asia));
        _ = await eu.RunAsync(Cast(page["raftctl -e $eu table create"], eu, us));
        _ = await eu.RunAsync(Cast(page["raftctl -e $eu table share"], eu, us).Plus("--with asia"));
        await Tables.CreateAsync();

        foreach (var name in (string[])[AppToken, LeakedToken])
        {
            var made = await eu.RequireAsync("PUT", $"/v1/tokens/{name}", """{"role":"write"}""");
            Drill.Access.Valid[name] = $"{made.Json.GetProperty("token")}";
        }

        Array.ForEach(["ada", "eve", "mallory"], user => Drill.Access.SignIn(user));
        _ = await eu.RequireAsync("PUT", Access.Issuer, Drill.Access.Deny("mallory"));
        await Tables.SyncAsync(_regions);
        var copy = page["raftctl -e $us site check eu --create"];
        await Task.WhenAll(us.RunAsync(Cast(copy, eu, us)), asia.RunAsync(Cast(copy, eu, asia)));
        await Task.WhenAll(_regions.Select(region => Drill.UntilAsync($"{region} is fit", region.WhyUnfitAsync)));
        await Task.WhenAll(_regions.Select(Tables.WriteAsync));
    }

    private async Task ProvisionAsync(Host host)
    {
        // Other sites reach it through proxies on loopback, and clients through any load balancer.
        var names = string.Join(' ', _regions.Select(region => $"10.0.0.{region.Number}").Append("127.0.0.1"));
        Sandbox.CreateDirectory(host.PathOf("tmp"));
        Sandbox.CreateDirectory(host.PathOf("/var/lib"));
        host.Write(Region.TokensFile, "");
        await Drill.Access.ProvisionAsync(host, names);
    }

    private async Task CheckAccessAsync(Host host)
    {
        var whoami = $"{host.Url}/v1/whoami";
        foreach (var (name, secret) in Drill.Access.Barred)
        {
            var reply = await Drill.Api.SendAsAsync(secret, "GET", whoami);
            Expect(reply.Status == 401, $"the revoked {name} gets {reply.Status} at {host}, not 401");
        }

        foreach (var (name, secret) in Drill.Access.Valid)
        {
            await ExpectSoonAsync(
                $"{host} accepts {name}",
                async () => (await Drill.Api.SendAsAsync(secret, "GET", whoami)).Problem
            );
        }
    }
}
