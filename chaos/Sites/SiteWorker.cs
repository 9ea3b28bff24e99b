using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// Consumes one site's subscription, which must deliver exactly the changes that originated at that site.
/// </summary>
internal sealed class SiteWorker(Site site)
{
    private const string Path = "/v1/subscriptions/own";

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private readonly HashSet<(string Table, string Key)> _seen = [];

    public Site Site => site;

    /// <summary>Defines the subscription, before any client writes.</summary>
    public Task SubscribeAsync() => site.InsistAsync("PUT", Path, """{"claimFor":"3s","onFailure":"stop"}""");

    /// <summary>Claims and settles one batch.</summary>
    public async Task WorkAsync()
    {
        if (await site.SendAsync("POST", $"{Path}/take?most=1000") is not { Fate: Fate.Done, Json: var taken })
        {
            return;
        }

        var events = taken.GetProperty("events").EnumerateArray().ToList();
        _seen.UnionWith(events.Select(static one => (Text(one, "table"), Text(one, "key"))));
        if (events.Count > 0)
        {
            var ids = string.Join(',', events.Select(static one => one.GetProperty("id").GetRawText()));
            _ = await site.SendAsync(
                "POST",
                $"{Path}/settle",
                $$"""{"claim":{{taken.GetProperty("claim")}},"done":[{{ids}}]}"""
            );
        }
    }

    /// <summary>Consumes the remaining events once the sites are idle, and checks all that it has seen.</summary>
    /// <param name="history">The writes.</param>
    /// <param name="home">The site at which the rows of <see cref="SiteLoad.Home"/> are written.</param>
    public async Task<List<Violation>> JudgeAsync(SiteHistory history, Site home)
    {
        SiteAnswer status = null!;
        var hasCaughtUp = await Until.IsAsync(
            _bound,
            async () =>
            {
                // A restore has paused it.
                await WorkAsync();
                status = await site.SendAsync("POST", $"{Path}/resume");
                return status.Fate == Fate.Done
                    && status.Json.GetProperty("lag").GetProperty("revisions").GetInt64() == 0;
            }
        );
        if (!hasCaughtUp)
        {
            return [Broken("its subscription", "no lag", status.Http?.Text ?? "no answer")];
        }

        // The key of a transaction's row begins with the name of its site.
        var foreign = _seen.Where(row =>
            (row.Table == SiteLoad.Home && site != home && !history.Moved.Contains((site.Name, row.Key)))
            || (row.Table == SiteLoad.Left && !row.Key.StartsWith($"{site.Name}-", StringComparison.Ordinal))
        );
        var missing = history.Writes.Where(write =>
            write is { Table: SiteLoad.Left, Fate: Fate.Done }
            && write.Site == site.Name
            && !_seen.Contains((write.Table, write.Key))
        );
        return
        [
            .. foreign.Select(row => Broken($"{row.Table}/{row.Key}", "no event, since it began elsewhere", "one")),
            .. missing.Select(write => Broken($"{write.Table}/{write.Key}", "an event, since it began there", "none")),
        ];
    }

    private static string Text(JsonElement json, string name) => json.GetProperty(name).GetString()!;

    private Violation Broken(string of, string expected, string found) =>
        new(Promise.SubscriptionsDeliver, $"{of} at {site.Name}", expected, found);
}
