using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Network;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// The network between the sites, and its faults. Each site reaches each node of each other site through a separate
/// proxy.
/// </summary>
internal sealed class SiteLinks : IDisposable
{
    private static readonly string[] _faults = ["overrun", "cut", "one-way", "slow", "isolate", "reset"];

    private readonly IReadOnlyList<Site> _sites;
    private readonly List<(Site From, Site To, Direction Way, List<Door> Doors)> _links = [];

    public SiteLinks(IReadOnlyList<Site> sites)
    {
        _sites = sites;
        foreach (
            var (from, to) in sites.SelectMany(from => sites.Where(to => to != from), static (from, to) => (from, to))
        )
        {
            var way = new Direction();
            _links.Add((from, to, way, [.. to.Nodes.Select(node => new Door(node.Http.Port, way, way))]));
            _links[^1].Doors.ForEach(static door => door.Open());
        }
    }

    /// <summary>The faults that affected some traffic.</summary>
    public List<string> Effective { get; } = [];

    /// <summary>Tells each site where the others are.</summary>
    public Task LinkAsync() =>
        Task.WhenAll(
            _links.Select(static link =>
                link.From.InsistAsync(
                    "PUT",
                    $"/v1/sites/{link.To.Name}",
                    "{\"urls\":["
                        + string.Join(
                            ',',
                            link.Doors.Select(door => $"\"{link.To.Nodes[0].Http.Scheme}://127.0.0.1:{door.Port}\"")
                        )
                        + "]}"
                )
            )
        );

    /// <summary>Injects one fault after the other.</summary>
    public async Task DisturbAsync(Random chance, CancellationToken end)
    {
        for (var turn = 0; ; turn++)
        {
            await Until.PassedAsync(TimeSpan.FromSeconds(1 + (2 * chance.NextDouble())), end);
            if (end.IsCancellationRequested)
            {
                return;
            }

            var (fault, (one, other, _, _)) = (_faults[turn % _faults.Length], _links[chance.Next(_links.Count)]);
            Task HoldAsync() => Until.PassedAsync(TimeSpan.FromSeconds(2 + (3 * chance.NextDouble())), end);
            var met = await (
                fault switch
                {
                    "cut" => DuringAsync(
                        (from, to) => (from, to) == (one, other) || (to, from) == (one, other),
                        new Weather(Cut: true),
                        HoldAsync
                    ),
                    "one-way" => DuringAsync((from, _) => from == one, new Weather(Cut: true), HoldAsync),
                    "slow" => DuringAsync(
                        static (_, _) => true,
                        new Weather(Delay: 80, Jitter: 200, Loss: 30, BytesASecond: 200_000),
                        HoldAsync
                    ),
                    "isolate" => IsolateAsync(one, HoldAsync),
                    "reset" => Task.FromResult(Reset() > 0),
                    _ => OverrunAsync(one, HoldAsync),
                }
            );
            Effective.AddRange(met ? [fault] : []);
        }
    }

    /// <summary>Cuts a site off while something is done. The responses that were on their way are lost.</summary>
    public Task<bool> IsolateAsync(Site site, Func<Task> act) =>
        DuringAsync(
            (from, to) => from == site || to == site,
            new Weather(Cut: true),
            async () =>
            {
                await act();
                _ = Reset();
            }
        );

    /// <summary>Cuts a site off for a while. All sites drop their history before it returns.</summary>
    public Task<bool> OverrunAsync(Site site, Func<Task> hold) =>
        IsolateAsync(
            site,
            async () =>
            {
                await hold();
                await Task.WhenAll(_sites.Select(DropHistoryAsync));
            }
        );

    /// <inheritdoc/>
    public void Dispose() => _links.ForEach(static link => link.Doors.ForEach(static door => door.Dispose()));

    /// <summary>Drops history as if the backlog limit had passed.</summary>
    private static async Task DropHistoryAsync(Site site)
    {
        if (await site.SendAsync("GET", "/v1/kv?prefix=none") is { Fate: Fate.Done } newest)
        {
            // The site's subscription holds the newest changes for a moment.
            var body = $$"""{"revision":{{newest.Json.GetProperty("revision")}}}""";
            _ = await Until.IsAsync(
                TimeSpan.FromSeconds(5),
                async () =>
                    await site.SendAsync("POST", "/v1/compact", body) is not { Fate: Fate.Done } answer
                    || !answer.Json.TryGetProperty("heldBy", out _)
            );
        }
    }

    private int Reset() => _links.Sum(static link => link.Doors.Sum(static door => door.Reset()));

    private async Task<bool> DuringAsync(Func<Site, Site, bool> which, Weather weather, Func<Task> act)
    {
        var ways = _links.Where(link => which(link.From, link.To)).Select(static link => link.Way).ToList();
        var before = ways.Sum(static way => way.Affected);
        ways.ForEach(way => way.Add(weather));
        try
        {
            await act();
            return ways.Sum(static way => way.Affected) > before;
        }
        finally
        {
            ways.ForEach(way => way.Remove(weather));
        }
    }
}
