using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Injects faults into sites. A run uses only some kinds, so that those meet more often.</summary>
internal sealed class SiteFaults(
    LinkedSites sites,
    SharedHistory history,
    SiteClients clients,
    SimulatedUsers users,
    SiteAudit audit,
    Dictionary<SimulatedSite, SiteWorkers> workers
)
{
    private readonly World _world = sites.World;
    private readonly NodeFaults _nodes = new(sites);

    /// <summary>
    /// The length of each site's log when it had all tables, or after its last restore. It never goes back further.
    /// </summary>
    private readonly Dictionary<SimulatedSite, int> _oldest = sites.All.ToDictionary(
        site => site,
        site => site.Log.MaxApplied
    );

    /// <summary>The length of each restored site's log when its operator had resumed it.</summary>
    private readonly Dictionary<SimulatedSite, int> _resumed = [];

    private Task _recovery = Task.CompletedTask;
    private bool _hasGoneBack;

    /// <summary>Every third seed has rollbacks and no restores, because a restore announces itself.</summary>
    private bool FocusesOnRollbacks => _world.Seed % 3 == 2;

    /// <summary>
    /// Those seeds begin with a rollback after which the others remove the site. Only the echo then returns its lost
    /// writes, and chance alone leads there too rarely.
    /// </summary>
    private bool OwesRelink => FocusesOnRollbacks && !_hasGoneBack;

    /// <summary>Injects faults for some time. The time for which the sites settle in between does not count.</summary>
    public async Task RunAsync(TimeSpan time)
    {
        Action<SiteNode, TimeSpan>[] all =
        [
            CutSite,
            CutSite,
            CutLink,
            _nodes.CutNode,
            _nodes.Delay,
            _nodes.Kill,
            _nodes.KillSite,
            RestartOften,
            _nodes.Pause,
            _nodes.Lag,
            NodeFaults.Elect,
            _nodes.Compact,
            _nodes.Compact,
            MoveHome,
        ];
        var brief = Array.FindAll(all, _ => _world.Chance(0.6));
        var goesBack = FocusesOnRollbacks || _world.Chance(0.5);
        if (OwesRelink)
        {
            // The site needs writes to lose.
            await _world.DelayAsync(TimeSpan.FromSeconds(10));
        }

        while (time > TimeSpan.Zero)
        {
            var pause = _world.Between(200, 4000);
            time -= pause;
            sites.IsQuiet = false;
            await _world.DelayAsync(pause);
            var node = _world.Pick(_world.Pick(sites.All).Nodes);
            if (OwesRelink || _world.Chance(pause.TotalSeconds / 20))
            {
                // The promises hold while one site has lost writes at a time.
                await (goesBack && !clients.IsHomeInDoubt ? GoBackAsync(node.Site) : SettleAsync());
            }
            else if (brief.Length > 0)
            {
                var (fault, lasts) = (_world.Pick(brief), _world.Between(200, 25_000));
                _world.Note($"{fault.Method.Name} at {node} until {World.Show(_world.Now + lasts)}");
                fault(node, lasts);
            }
        }
    }

    /// <summary>Ends all faults, and audits the sites and their subscriptions.</summary>
    public async Task SettleAsync()
    {
        await sites.HealAsync();
        await _recovery;
        await audit.RunAsync();
        foreach (var site in sites.All)
        {
            site.OwedWrites.Clear();
            if (site.TryEndRecovery())
            {
                // A comparison reports at its end, and each link may be in the middle of one.
                _world.Note($"{site} has recovered");
                sites.All.ForEach(one => one.ExcusedComparisons = sites.All.Count - 1);
            }
        }

        await Task.WhenAll(workers.Values.Select(one => one.FinishAsync()));
        await users.SettleAsync();
        clients.IsHomeInDoubt = false;
        clients.ChangeHomeRow();
    }

    private void CutSite(SiteNode node, TimeSpan time) =>
        _nodes.Cut(node.Site.Nodes, sites.Nodes.Except(node.Site.Nodes), time, bothWays: true);

    private void CutLink(SiteNode node, TimeSpan time) =>
        _nodes.Cut(
            node.Site.Nodes,
            _world.Pick(sites.All.FindAll(site => site != node.Site)).Nodes,
            time,
            _world.Chance(0.5)
        );

    /// <summary>A site that can't reach all others writes under another origin after each start.</summary>
    private void RestartOften(SiteNode node, TimeSpan time)
    {
        if (_world.Chance(0.7))
        {
            CutLink(node, time);
        }

        var end = _world.Now + time;
        _world.Start(async () =>
        {
            while (_world.Now < end && !sites.IsQuiet)
            {
                node.Site.Nodes.ForEach(one => _nodes.Kill(one, _world.Between(1, 200)));
                await _world.DelayAsync(2000, 5000);
            }
        });
    }

    /// <summary>Only the home itself agrees.</summary>
    private void MoveHome(SiteNode node, TimeSpan time)
    {
        var definition = SitesRun.HomeDefinition(sites, _world.Pick(sites.All));
        _world.Start(() => sites.SendAsync(node.Site, "PUT", $"/v1/tables/{SharedHistory.Homes}", definition));
    }

    /// <summary>Sets the folders of a site back, or restores it to the revision of that moment.</summary>
    private async Task GoBackAsync(SimulatedSite site)
    {
        var length = _world.Random.Next(_oldest[site], site.Log.MaxApplied + 1);
        var isRestore = !FocusesOnRollbacks && _world.Chance(0.5);
        _world.Note($"{site} is {(isRestore ? "restored" : "set back")} from entry {site.Log.MaxApplied} to {length}");
        site.Nodes.ForEach(node => _nodes.Kill(node, _world.Between(200, 3000)));
        await _world.DelayAsync(1, 2);
        if (isRestore)
        {
            length = await site.Backups.RestoreAsync(_world.Random.Next(_oldest[site], length + 1), length);
            _oldest[site] = length;
            site.History = new History((ulong)_world.Random.NextInt64(), site.History.Epoch + 1);
        }

        clients.IsHomeInDoubt = true;
        history.NoteSetBack(site, length, audit.EqualAt);
        site.Nodes.ForEach(node => node.Empty());
        site.Log.SetBack(length);
        site.BeginRecovery();
        site.OwedWrites.AddRange(RecordChecks.WritesOf(site, sites.All.Where(other => other != site)));
        site.Positions.NoteSetBack(site.Foremost.Store.Applied.Revision, isRestore);
        workers[site].NoteSetBack(site.Log.TimeOf(length));

        // A restored site waits for its operator, and so does one that is set back to before the operator's commands.
        if (isRestore || length < _resumed.GetValueOrDefault(site))
        {
            _recovery = ResumeAsync(site);
        }
        else if (OwesRelink || _world.Chance(0.6))
        {
            _recovery = RelinkAsync(site);
        }

        _hasGoneBack = true;
    }

    /// <summary>The others remove a site while it is down, so they forget how far they had read its log.</summary>
    private async Task RelinkAsync(SimulatedSite site)
    {
        var others = sites.All.FindAll(other => other != site);
        var key = $"remove-{_world.Now.Ticks}";
        await Task.WhenAll(others.Select(other => sites.InsistAsync(other, "DELETE", $"/v1/sites/{site}", null, key)));
        _world.Note($"{site} is removed");
        await _world.DelayAsync(100, 5000);
        foreach (var other in others)
        {
            await SitesRun.LinkAsync(sites, other, site);
            _oldest[other] = other.Log.MaxApplied;
        }
    }

    private async Task ResumeAsync(SimulatedSite site)
    {
        await _world.DelayAsync(1000, 15_000);
        await sites.InsistAsync(site, "PUT", $"/v1/sites/{site}", """{"own":true}""");
        await workers[site].ResumeAsync();
        _resumed[site] = site.Log.MaxApplied;
    }
}
