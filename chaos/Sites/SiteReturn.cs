using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// A scenario in which a site stops sharing two tables, the others delete rows and purge the tombstones, and the site
/// shares its old rows again. It follows the advice of its link, as an operator would.
/// </summary>
/// <param name="sites">All sites. The first one owns the tables.</param>
/// <param name="returner">The one that leaves and returns.</param>
internal sealed class SiteReturn(IReadOnlyList<Site> sites, Site returner)
{
    private const int Rows = 20;
    private const int Value = 10;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private static readonly (string Name, string Like)[] _tables =
    [
        ("return-newest", "newest"),
        ("return-sums", SiteLoad.Sums),
    ];

    private Site Owner => sites[0];

    /// <summary>Runs the scenario.</summary>
    /// <param name="forget">Waits until the others have forgotten their tombstones.</param>
    public async Task RunAsync(Func<Task> forget)
    {
        foreach (var (table, like) in _tables)
        {
            var (path, definition) = ($"/v1/tables/{table}", SiteLoad.Definition(like, sites));
            _ = await Owner.InsistAsync("PUT", path, definition);
            for (var key = 0; key < Rows; key++)
            {
                _ = await Owner.InsistAsync("PUT", $"{path}/rows/{key}", $$$"""{"v":{{{Value}}},"marks":{}}""");
            }

            await AwaitAsync($"all sites have {table}", () => AllHaveAsync($"{path}/rows/{Rows - 1}"));
            await UnshareAsync(path, like);
            await AwaitAsync($"the others hear that {returner.Name} has left {table}", () => HasLeftAsync(path));
            for (var key = 0; key < Rows; key += 2)
            {
                var row = $"{path}/rows/{key}";
                await AwaitAsync($"{row} is deleted", async () => (await Owner.SendAsync("DELETE", row)).IsRead);
            }

            await forget();
            _ = await Owner.InsistAsync("PUT", path, definition);
            _ = await returner.InsistAsync("PUT", path, SiteLoad.Definition(like, [returner, .. Others()]));
            _ = await Owner.InsistAsync("PUT", $"{path}/rows/late", $$$"""{"v":{{{Value}}},"marks":{}}""");
            await AwaitAsync(
                $"{returner.Name} merges {table}, or says why not",
                async () => await IsAskedAsync(table) || await AllHaveAsync($"{path}/rows/late")
            );
            if (await IsAskedAsync(table))
            {
                await UnshareAsync(path, like);
                await AwaitAsync($"{table} is dropped", async () => (await returner.SendAsync("DELETE", path)).IsRead);
            }
        }
    }

    /// <summary>No deleted row is back, and no sum has grown.</summary>
    public async Task<List<Violation>> JudgeAsync()
    {
        var broken = new List<Violation>();
        foreach (var (site, table) in sites.SelectMany(static _ => _tables, static (site, table) => (site, table.Name)))
        {
            var page = await site.InsistAsync("GET", $"/v1/tables/{table}/rows?limit=1000");
            var rows = page.GetProperty("items")
                .EnumerateArray()
                .ToDictionary(static row => row.GetProperty("key").GetString()!, SiteLoad.IdOf);
            for (var key = 0; key < Rows; key++)
            {
                var (subject, found) = ($"{table}/{key} at {site.Name}", rows.GetValueOrDefault($"{key}"));
                if (key % 2 == 0 && found != 0)
                {
                    broken.Add(new Violation(Promise.NothingComesBack, subject, "no row, which was deleted", "it"));
                }
                else if (key % 2 == 1 && found != Value)
                {
                    var promise = found == 0 ? Promise.NothingAcknowledgedIsLost : Promise.MergesAreExact;
                    broken.Add(new Violation(promise, subject, $"{Value}", $"{found}"));
                }
            }
        }

        return broken;
    }

    private static async Task AwaitAsync(string what, Func<Task<bool>> holds)
    {
        if (!await Until.IsAsync(_bound, holds))
        {
            throw new HarnessException($"it does not come to be that {what}");
        }
    }

    private IEnumerable<Site> Others() => sites.Where(site => site != returner);

    private async Task UnshareAsync(string path, string like) =>
        _ = await returner.InsistAsync(
            "PUT",
            path,
            like == SiteLoad.Sums
                ? """{"sites":[],"columns":[{"name":"v","type":"number"},{"name":"marks","type":"object"}]}"""
                : """{"sites":[]}"""
        );

    private async Task<bool> AllHaveAsync(string row) =>
        (await Task.WhenAll(sites.Select(site => site.SendAsync("GET", row)))).All(static one => one.Fate == Fate.Done);

    private async Task<bool> HasLeftAsync(string path) =>
        (await Task.WhenAll(Others().Select(site => site.InsistAsync("GET", path)))).All(table =>
            !table.TryGetProperty("sites", out var names) || names.GetArrayLength() < sites.Count
        );

    private async Task<bool> IsAskedAsync(string table) =>
        (await returner.InsistAsync("GET", "/v1/sites"))
            .GetProperty("items")
            .EnumerateArray()
            .Any(link =>
                link.GetProperty("waits").GetString()?.Contains($"table drop {table}", StringComparison.Ordinal)
                ?? false
            );
}
