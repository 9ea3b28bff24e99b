using System.Text.Json.Nodes;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Takes and settles the events of one site's subscription, and judges each event that comes.</summary>
internal sealed class SiteWorkers(LinkedSites sites, SimulatedSite site, SharedHistory history, World world)
{
    private const string Path = "/v1/subscriptions/jobs";

    private static readonly TimeSpan _claimTime = TimeSpan.FromSeconds(4);

    private readonly Dictionary<SharedWrite, string> _ids = [];
    private readonly HashSet<SharedWrite> _done = [];

    /// <summary>For each event, until when a worker certainly has it.</summary>
    private readonly Dictionary<SharedWrite, TimeSpan> _claimedUntil = [];

    /// <summary>For each event, when a worker learned that it was settled as done.</summary>
    private readonly Dictionary<SharedWrite, TimeSpan> _settledAt = [];

    /// <summary>Whether a node of the site was seen with progress that is stored as deltas.</summary>
    public bool HasSeenDeltas { get; private set; }

    /// <summary>The puts that must be delivered here.</summary>
    private IEnumerable<SharedWrite> Due =>
        history
            .Writes.Where(write => write is { Table: SharedHistory.Record, IsDelete: false, IsCertain: true })
            .Where(write => write.Site == site);

    public Task SubscribeAsync()
    {
        // With so many attempts no event becomes a dead letter.
        var retries = string.Join(',', Enumerable.Repeat("\"1s\"", 20));
        return sites.InsistAsync(
            site,
            "PUT",
            Path,
            $$"""
            {"table":"{{SharedHistory.Record}}","claimFor":"{{_claimTime.Seconds}}s","retries":[{{retries}}]}
            """
        );
    }

    /// <summary>Takes events once. It may fail some of them, or vanish with all.</summary>
    public async Task WorkAsync()
    {
        var start = world.Now;
        var reply = await sites.SendAsync(site, "POST", $"{Path}/take?worker=w{start.Ticks}&most=5&wait=1s");
        if (!reply.IsDone || reply.Json["events"]!.AsArray() is not { Count: > 0 } taken)
        {
            return;
        }

        List<(string Id, SharedWrite? Write)> events = [.. taken.Select(one => Judge(one!, start))];
        await world.DelayAsync(1, sites.IsQuiet ? 10 : 2000);
        if (!sites.IsQuiet && world.Chance(0.05))
        {
            return;
        }

        var fails = events.ToLookup(_ => !sites.IsQuiet && world.Chance(0.1));
        _done.UnionWith(fails[false].Select(one => one.Write).OfType<SharedWrite>());
        foreach (var write in events.Select(one => one.Write).OfType<SharedWrite>())
        {
            _claimedUntil.Remove(write);
        }

        var done = string.Join(',', fails[false].Select(one => $"\"{one.Id}\""));
        var again = string.Join(',', fails[true].Select(one => $$"""{"id":"{{one.Id}}"}"""));
        var json = $$"""{"claim":{{reply.Json["claim"]}},"done":[{{done}}],"again":[{{again}}]}""";
        if ((await sites.SendAsync(site, "POST", $"{Path}/settle", json)).IsDone)
        {
            foreach (var write in fails[false].Select(one => one.Write).OfType<SharedWrite>())
            {
                _ = _settledAt.TryAdd(write, world.Now);
            }

            HasSeenDeltas = HasSeenDeltas || site.Nodes.Exists(HasDeltas);
        }
    }

    /// <summary>Works until every put of this site was done.</summary>
    public Task FinishAsync() =>
        world.UntilAsync(async () =>
        {
            await WorkAsync();

            // A site that went back gets its lost writes back by a comparison, which has only the last one of each row.
            return Due.FirstOrDefault(write => !_done.Contains(write) && !site.WentBack) is { } open
                ? $"no worker has done {open}"
                : null;
        });

    private static bool HasDeltas(SiteNode node)
    {
        using var rows = node.Store.Read();
        return rows.ProgressDeltasOf("jobs").Any();
    }

    private (string Id, SharedWrite? Write) Judge(JsonNode taken, TimeSpan start)
    {
        var id = (string)taken["id"]!;
        if (site.WentBack || taken["after"] is not { } after)
        {
            return (id, null);
        }

        var write = history[(string)after["v"]!];
        world.Require(write.Site == site, $"{site} delivers {write}: {taken.ToJsonString()}");
        world.Require(_ids.TryAdd(write, id) || _ids[write] == id, $"{site} delivers under a second id: {write}");
        world.Require(_claimedUntil.GetValueOrDefault(write) <= world.Now, $"two workers have {write}");
        world.Require(_settledAt.GetValueOrDefault(write, start) >= start, $"{site} delivers the settled {write}");
        _claimedUntil[write] = start + _claimTime;
        var before = Due.Where(one => one.Key == write.Key && one.CommittedAt < write.CommittedAt);
        if (before.FirstOrDefault(one => !_done.Contains(one)) is { } earlier)
        {
            world.Fail($"{site} delivers {write.Mark} before a worker has done {earlier}");
        }

        return (id, write);
    }
}
