using System.Diagnostics;

namespace RaftCluster.Chaos.Regions;

/// <summary>A row with a <c>ttl</c>, which its user keeps alive at whichever site the load balancer chooses.</summary>
internal sealed class Session(World world, Region region, string table)
{
    private static readonly TimeSpan _ttl = TimeSpan.FromSeconds(10);

    /// <summary>The rest of the <c>ttl</c> is for the replication of a renewal.</summary>
    private static readonly TimeSpan _certain = _ttl * 0.8;

    private (string Site, long At) _renewed;
    private long _replicatedAt;
    private string _text = "tea";

    public Region Region => region;

    /// <summary>Whether it has expired, rightly or not. Its user then gives up.</summary>
    public bool HasEnded { get; private set; }

    public string Path => SharedTables.PathOf(table, $"session-{region}");

    public async Task CreateAsync()
    {
        _renewed = (region.Name, _replicatedAt = Stopwatch.GetTimestamp());
        _ = await region.RequireAsync("PUT", $"{Path}?ttl={_ttl.TotalSeconds}s", $$"""{"text":"{{_text}}"}""");
    }

    /// <summary>Changes it, and keeps its deadline.</summary>
    public async Task ChangeAsync(Region at)
    {
        if (await at.SendAsync("PATCH", Path, """{"text":"jam"}""") is { IsOk: true })
        {
            _text = "jam";
        }
    }

    /// <summary>Renews it once.</summary>
    /// <param name="caller">Its user.</param>
    /// <param name="partitioned">Returns the site that exchanges no renewals with the others; null for none.</param>
    public async Task RenewAsync(Caller caller, Func<string?> partitioned)
    {
        var sentAt = Stopwatch.GetTimestamp();
        if (HasEnded || await caller.SendAsync("GET", Path) is not ({ Status: 200 or 404 } row, _))
        {
            return;
        }

        if (row.Status == 404)
        {
            var site = Caller.RegionOf(row);
            var age = Stopwatch.GetElapsedTime(site == _renewed.Site ? _renewed.At : _replicatedAt);
            world.Drill.Note($"{Path} has expired at {site}");
            world.Expect(
                age > _certain || (site != _renewed.Site && site == partitioned()),
                $"{Path} is missing at {site}, {age.TotalSeconds:F1} s after a renewal"
            );
            HasEnded = true;
        }
        else if (await caller.SendAsync("PUT", $"/v1/leases/{row.Headers["Raft-Lease"]}") is ({ Status: 200 } kept, _))
        {
            _renewed = (Caller.RegionOf(kept), sentAt);
            _replicatedAt = _renewed.Site == partitioned() ? _replicatedAt : sentAt;
        }
    }

    /// <summary>Checks that every site has it with its change, while its user still renews it.</summary>
    public async Task CheckAsync()
    {
        foreach (var site in world.Regions)
        {
            await world.ExpectSoonAsync(
                $"{site} has {Path} with the text '{_text}'",
                async () =>
                    await site.SendAsync("GET", Path) is var row
                    && (HasEnded || (row.IsOk && row.Json.GetProperty("text").ValueEquals(_text)))
                        ? null
                        : row.ToString()
            );
        }
    }
}
