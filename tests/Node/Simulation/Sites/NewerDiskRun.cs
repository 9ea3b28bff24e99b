using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// A site that is cut off takes writes, runs on a snapshot from before them for a while, and then starts on its newer
/// disk again. It must keep those writes until its operator lets it merge. Without such writes it needs no operator.
/// </summary>
internal sealed class NewerDiskRun
{
    /// <summary>How many seeds in a row have all variants.</summary>
    public const int Variants = 6;

    private const string Key = "k0";

    private readonly LinkedSites _sites;
    private readonly World _world;
    private readonly NodeFaults _faults;
    private readonly Variant _variant;
    private readonly SimulatedSite _site;
    private readonly List<SimulatedSite> _others;
    private int _written;

    private NewerDiskRun(LinkedSites sites)
    {
        (_sites, _world, _faults) = (sites, sites.World, new NodeFaults(sites));
        _variant = (Variant)(_world.Seed % Variants);
        _site = _world.Pick(sites.All);
        _others = sites.All.FindAll(other => other != _site);
    }

    private enum Variant
    {
        Plain,

        /// <summary>The newer disk has no later write, so this is a rollback to the snapshot.</summary>
        NothingUnsent,

        /// <summary>The newer disk starts as a recovered cluster.</summary>
        Recovered,

        /// <summary>The others remove the site while it is down, and add it again.</summary>
        Removed,

        /// <summary>It reaches only a site that has had the snapshot's writes through a third.</summary>
        ThroughThird,

        /// <summary>The snapshot starts more often than the sites keep its returns.</summary>
        ManyStarts,
    }

    private OwnSite Self
    {
        get
        {
            using var rows = _site.Foremost.Store.Read();
            return OwnSite.Read(rows)!;
        }
    }

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var sites = new LinkedSites(world, needsThree: true);
        var run = new NewerDiskRun(sites);
        await world.RunAsync(run.PlayAsync);
        return run._written;
    }

    private async Task PlayAsync()
    {
        _world.Note($"the newer disk of {_site} returns: {_variant}");
        _sites.Beat();
        await SitesRun.ShareAsync(_sites);
        await SitesRun.MeetAsync(_sites);
        await WriteAsync();
        await SitesRun.MeetAsync(_sites);

        CutFrom(_others);
        await WriteAsync();
        var snapshot = _site.Log.Copy();
        var unsent = _variant == Variant.NothingUnsent ? (int?)null : await WriteAsync();
        var newer = _site.Log.Copy();
        await RunOnSnapshotAsync(snapshot);

        await StartOnAsync(newer);
        await DisturbReturnAsync();
        if (unsent is not null)
        {
            await _world.UntilAsync(async () =>
            {
                var found = await ReadAsync(_site, SharedHistory.Newest) ?? unsent;
                _world.Require(found == unsent, $"the unsent write {unsent} is replaced by {found}");
                return Self.HasStrandedWrites ? null : $"{_site} does not notice its other run";
            });
            await _world.DelayAsync(5000, 20_000);
            await RequireAsync(_site, SharedHistory.Newest, unsent.Value);
            await RequireAsync(_site, SharedHistory.Sums, unsent.Value);
            await ResumeAsync();
        }

        await _sites.HealAsync();
        await SitesRun.LinkAsync(_sites, _others[0], _site);
        await SitesRun.MeetAsync(_sites);

        // The operator writes again what is missing.
        await (unsent is null ? Task.CompletedTask : InsistOnWriteAsync(_written));
        await SitesRun.MeetAsync(_sites);
        foreach (var site in _sites.All)
        {
            await RequireAsync(site, SharedHistory.Sums, _written);
        }
    }

    private async Task RunOnSnapshotAsync(List<SiteEntry> snapshot)
    {
        await StartOnAsync(snapshot);
        if (_variant == Variant.ThroughThird)
        {
            // The site still gets the changes of that one, whose own link leads nowhere.
            var url = _others[0].Nodes[0].Member.Url.Host;
            await _sites.InsistAsync(_others[0], "PUT", $"/v1/sites/{_site}", $$"""{"urls":["http://{{url}}"]}""");
        }

        var starts = _variant == Variant.ManyStarts ? KnownReturns.MaxPerOrigin + 2 : _world.Random.Next(1, 4);
        await _sites.HealAsync();
        for (var start = 0; start < starts; start++)
        {
            await (start == 0 ? Task.CompletedTask : RestartAsync());

            // A write waits until the leader has left the usual origin.
            await _sites.InsistAsync(_site, "PUT", $"/v1/tables/{SharedHistory.Marks}/rows/start", "{}");
            await _world.UntilAsync(() => Self.SpareSince is null ? null : $"{_site} keeps its spare origin");
        }

        await WriteAsync();
        await SitesRun.MeetAsync(_sites);
        CutFrom(_others);
    }

    /// <summary>Takes away what would show the newer disk its other run, and ends the cut.</summary>
    private async Task DisturbReturnAsync()
    {
        if (_variant == Variant.Recovered)
        {
            await ResumeAsync();
        }

        foreach (var other in _variant == Variant.Removed ? _others : [])
        {
            await _sites.InsistAsync(other, "DELETE", $"/v1/sites/{_site}", json: null, "remove");
            await SitesRun.LinkAsync(_sites, other, _site);
        }

        // Under its spare origin it rewrites records that name the usual one.
        await _sites.InsistAsync(_site, "PUT", $"/v1/tables/{SharedHistory.Record}/rows/{Key}", "{}");
        await _sites.HealAsync();
        CutFrom(_variant == Variant.ThroughThird ? [_others[1]] : []);
    }

    private async Task StartOnAsync(List<SiteEntry> disk)
    {
        _site.Nodes.ForEach(node => _faults.Kill(node, _world.Between(200, 3000)));
        await _world.DelayAsync(1, 2);
        _site.Nodes.ForEach(node => node.Empty());
        _site.Log.StartOn(disk);
        if (_variant == Variant.Recovered && _site.IsRecovering)
        {
            _site.History = new History((ulong)_world.Random.NextInt64(), _site.History.Epoch + 1);
        }

        _site.BeginRecovery();
    }

    private async Task RestartAsync()
    {
        _site.Nodes.ForEach(node => _faults.Kill(node, _world.Between(1, 200)));
        await _world.UntilAsync(() => _site.Nodes.TrueForAll(node => node.IsRunning) ? null : $"{_site} is down");
    }

    private Task ResumeAsync() => _sites.InsistAsync(_site, "PUT", $"/v1/sites/{_site}", """{"own":true}""");

    private void CutFrom(List<SimulatedSite> others) =>
        _faults.Cut(_site.Nodes, others.SelectMany(static other => other.Nodes), TimeSpan.FromDays(1), bothWays: true);

    /// <returns>The number of the write, which it has put into a row. It has also added 1 to a sum.</returns>
    private async Task<int> WriteAsync()
    {
        await InsistOnWriteAsync(++_written);
        return _written;
    }

    private Task InsistOnWriteAsync(int number) =>
        _sites.InsistAsync(
            _site,
            "POST",
            "/v1/txn",
            $$$"""
            {"then":[{"op":"put","table":"{{{SharedHistory.Newest}}}","key":"{{{Key}}}","value":{"n":{{{number}}} }},
            {"op":"put","table":"{{{SharedHistory.Record}}}","key":"{{{Key}}}","value":{}},
            {"op":"add","table":"{{{SharedHistory.Sums}}}","key":"{{{Key}}}","column":"n","by":1}]}
            """,
            idempotencyKey: $"write-{_world.Now.Ticks}"
        );

    /// <returns>Null if the site has not responded with the row.</returns>
    private async Task<int?> ReadAsync(SimulatedSite site, string table) =>
        await _sites.SendAsync(site, "GET", $"/v1/tables/{table}/rows/{Key}") is { IsDone: true } reply
            ? (int?)reply.Json["n"]
            : null;

    private Task RequireAsync(SimulatedSite site, string table, int expected) =>
        _world.UntilAsync(async () =>
            await ReadAsync(site, table) is var found && found == expected
                ? null
                : $"{site} has {found} in {table}, and not {expected}"
        );
}
