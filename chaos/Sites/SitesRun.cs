using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// Runs several sites under faults. Then the second site is rolled back in several ways, and the last one is destroyed.
/// After each phase the sites become idle and are checked.
/// </summary>
internal sealed class SitesRun(IAnsiConsole console, RunOptions options, CancellationToken stop) : IAsyncDisposable
{
    /// <summary>Longer than a confirmation and a sweep of tombstones take.</summary>
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan _act = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    /// <summary>Each site's clocks are this far behind those of the site before it.</summary>
    private static readonly TimeSpan _skew = TimeSpan.FromSeconds(2);

    private readonly List<Site> _sites = [];
    private readonly List<SiteWorker> _workers = [];
    private readonly SiteHistory _history = new();
    private readonly Random _chance = new(options.Seed);
    private SiteUsers _users = null!;
    private SiteReturn? _return;

    private List<Site> Alive => _sites.FindAll(static site => site.Nodes.Count > 0);

    /// <summary>Runs the phases, and stops at the first violation.</summary>
    /// <remarks>With <paramref name="cycles"/>, it runs only so many planned failovers and failbacks.</remarks>
    /// <exception cref="HarnessException">The run could not be checked.</exception>
    public async Task<IReadOnlyList<Violation>> RunAsync(
        int clusters,
        IReadOnlyList<Fault> faults,
        bool skewsClocks,
        int? cycles
    )
    {
        for (var at = 0; at < clusters; at++)
        {
            await StartAsync(at, faults, skewsClocks);
        }

        using var links = new SiteLinks(_sites);
        await ShareAsync(links);
        _workers.AddRange(_sites.Select(static site => new SiteWorker(site)));
        await Task.WhenAll(_workers.Select(static worker => worker.SubscribeAsync()));
        _users = new SiteUsers(_sites);
        var working = _workers.Select(worker => (Func<Random, Task>)(_ => worker.WorkAsync()));
        var load = new SiteLoad(_sites, [.. _users.Steps, .. working], _history, new Random(_chance.Next()));
        var second = _sites[1];
        var failovers = new SiteFailovers(_sites, _users, links, new Random(_chance.Next()));
        if (cycles is not null)
        {
            return await CycleAsync(failovers, cycles.Value);
        }

        var (planned, forced) = (
            $"{_sites[0].Name} fails over and back",
            $"{_sites[0].Name} is cut off and taken over"
        );
        List<(string Name, Func<long, Task> Do)> acts =
        [
            ("faults", _ => DisturbAsync(links, faults)),
            ($"{second.Name} changes its members, and sets one folder back", _ => DisturbMembersAsync(faults)),
            (
                $"{second.Name} is away until the history is dropped",
                _ => links.OverrunAsync(second, () => Task.Delay(_quiet, stop))
            ),
            (planned, _ => failovers.PlannedAsync()),
            (forced, _ => failovers.ForcedAsync()),
            ($"{second.Name} starts on old copies of its folders", _ => SetBackAsync(links)),
            ($"{second.Name} is restored", _ => ReplaceAsync(links, () => second.RestoreAsync())),
            ($"{second.Name} is restored to a revision", _ => RestoreToRevisionAsync(links)),
            ($"{second.Name} is recovered", _ => ReplaceAsync(links, second.RecoverAsync)),
            ($"{second.Name} returns with old rows", _ => ReturnAsync()),
        ];
        if (clusters > 2)
        {
            acts.Add(($"{_sites[^1].Name} is lost", LoseAsync));
        }

        foreach (var (name, act) in acts)
        {
            console.WriteLine(name);
            var since = _history.Now;

            // A cut-off home promises no single order. The drill's own keys judge that act.
            await load.DuringAsync(() => act(since), usesHome: name != forced);
            var whileMoving = _history.Steps.Where(step => name == planned && step.Step.Begin >= since);
            _history.Moved.UnionWith(whileMoving.Select(step => (second.Name, step.Key)));
            var broken = await JudgeAsync();
            if (broken.Count == 0 && (name == planned || name == forced))
            {
                broken.AddRange(await failovers.JudgeAsync());
                console.WriteLine($"  judged: {failovers.Grants} grants of unique keys");
            }

            if (broken.Count == 0 && name == planned)
            {
                broken.AddRange(await CycleAsync(failovers, cycles: 2));
            }

            if (broken.Count > 0)
            {
                return broken;
            }
        }

        return [];
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_sites.Select(static site => site.DisposeAsync().AsTask()));

    private async Task<List<Violation>> CycleAsync(SiteFailovers failovers, int cycles)
    {
        console.WriteLine($"{_sites[0].Name} fails over and back behind a load balancer");
        var clients = await failovers.CycleAsync(cycles);
        console.WriteLine($"  judged: {clients.Summary}");
        return [.. clients.Violations, .. _sites.SelectMany(static site => site.Run.Violations)];
    }

    private async Task StartAsync(int at, IReadOnlyList<Fault> faults, bool skewsClocks)
    {
        var name = $"s{at + 1}";
        // With a short backlog, tombstones are swept every second.
        var own = options with
        {
            Folder = Directory.CreateDirectory(Path.Combine(options.Folder, name)).FullName,
            NodeOptions = ["--site", name, "--site-backlog", "1m"],
        };
        var record = new RunRecord
        {
            At = DateTimeOffset.UtcNow,
            Command = Environment.CommandLine,
            Seed = options.Seed,
            Nodes = [.. Enumerable.Range(1, options.Nodes).Select(static node => $"n{node}")],
        };
        var run = await ChaosRun.CreateAsync(
            own,
            record,
            [.. faults, .. FaultList.Parse(skewsClocks ? "clock" : "none", out _)],
            NodeProgram.Find(options.Program),
            stop
        );
        _sites.Add(new Site(name, run, own));
        foreach (var node in run.Group.Nodes)
        {
            await (skewsClocks ? NodeShim.SetClockAsync(own.Folder, node.Id, -at * _skew) : Task.CompletedTask);
            node.Start();
        }
    }

    private async Task ShareAsync(SiteLinks links)
    {
        await SiteLoad.DefineAsync(_sites);
        await links.LinkAsync();
        if (await RestAsync(TimeSpan.FromSeconds(1)) is { } restless)
        {
            throw new HarnessException($"the sites did not link: {restless}");
        }
    }

    private async Task DisturbAsync(SiteLinks links, IReadOnlyList<Fault> faults)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        end.CancelAfter(options.Time);
        var clusters = _sites.Select(site => DisturbAsync(site.Run, faults));
        await Task.WhenAll([.. clusters, links.DisturbAsync(new Random(_chance.Next()), end.Token), SaveAsync()]);
        var inside = _sites
            .SelectMany(static site => site.Run.Journal.Records.OfType<FaultRecord>())
            .Where(static fault => fault.Effect == Effect.Installed);
        console.WriteLine($"  inside the clusters: {Tally(inside.Select(static fault => fault.Fault))}");
        console.WriteLine($"  between them: {Tally(links.Effective)}");

        async Task SaveAsync()
        {
            await Task.Delay(options.Time / 3, stop);
            await _sites[1].SaveAsync();
        }

        static string Tally(IEnumerable<string> names) =>
            string.Join(
                ", ",
                names.CountBy(static name => name).Select(static one => $"{one.Key} {one.Value}").DefaultIfEmpty("none")
            );
    }

    /// <summary>A short run draws only a few of all faults, and must always include these.</summary>
    private async Task DisturbMembersAsync(IReadOnlyList<Fault> faults)
    {
        var cluster = _sites[1].Run;
        foreach (var fault in faults.Where(static one => one.Name is "overlapping-changes" or "old-folder"))
        {
            await InjectAsync(cluster, [new PlannedFault(TimeSpan.Zero, fault, _act, _chance.Next(), false)], _bound);
            var last = cluster.Journal.Records.OfType<FaultRecord>().LastOrDefault(one => one.Fault == fault.Name);
            console.WriteLine($"  {fault.Name}: {last?.Effect}");
        }
    }

    private Task DisturbAsync(ChaosRun cluster, IReadOnlyList<Fault> faults) =>
        InjectAsync(cluster, Schedule.Of(faults, options.Time, new Random(_chance.Next())), options.Time);

    private async Task InjectAsync(ChaosRun cluster, IReadOnlyList<PlannedFault> plan, TimeSpan time)
    {
        // Some faults wait for writes of the ledger, and look for them on the disks.
        using var end = new CancellationTokenSource();
        using var ledger = new LedgerClient(cluster.Context.World, new Random(_chance.Next()), 1);
        var writing = ledger.RunAsync(end.Token);
        try
        {
            await cluster.Injector.RunAsync(plan, time);
        }
        finally
        {
            await end.CancelAsync();
            await writing;
        }
    }

    /// <summary>
    /// The restored site accepts writes before it learns of everything that happened since its backup.
    /// </summary>
    private async Task ReplaceAsync(SiteLinks links, Func<Task> restore)
    {
        await DestroyAsync(_sites[1], await ReplicateAsync(_sites[1]));
        await IsolateAsync(links, restore);
    }

    private async Task RestoreToRevisionAsync(SiteLinks links)
    {
        var (site, before) = (_sites[1], await _sites[1].RevisionAsync());
        await site.SaveAsync();
        await Task.Delay(_act / 2, stop);
        var revision = await site.RevisionAsync();
        await Task.Delay(_act / 2, stop);
        await site.SaveIncrementAsync(before);
        await ReplaceAsync(links, () => site.RestoreAsync(revision));
    }

    /// <summary>The site writes rows again whose last writes it has lost, before it can notice that.</summary>
    private async Task SetBackAsync(SiteLinks links)
    {
        var site = _sites[1];
        await site.CopyFoldersAsync();
        await Task.Delay(_act, stop);
        var since = await ReplicateAsync(site);
        _users.IsInDoubt = true;
        await IsolateAsync(links, () => site.SetBackAsync(() => _history.Lose(site.Name, since)));
    }

    private async Task IsolateAsync(SiteLinks links, Func<Task> start)
    {
        _ = await links.IsolateAsync(
            _sites[1],
            async () =>
            {
                await start();
                await Task.Delay(_act, stop);
            }
        );
        await Task.Delay(_act, stop);
    }

    private async Task ReturnAsync()
    {
        var act = new SiteReturn(_sites, _sites[1]);
        await act.RunAsync(() => Task.Delay(_quiet, stop));
        _return = act;
    }

    /// <summary>Waits until the first site has a new write of another one, and so all its earlier ones.</summary>
    /// <returns>A moment before which each of those was acknowledged, if it ever is.</returns>
    private async Task<long> ReplicateAsync(Site site)
    {
        var (since, row) = (_history.Now, $"/v1/tables/{SiteLoad.Marks}/rows/{_history.NewId()}");
        await Task.Delay(Site.TimeLimit, stop);
        _ = await site.InsistAsync("PUT", row, """{"v":1}""");
        _ = await _sites[0].InsistAsync("GET", row);
        return since;
    }

    private async Task LoseAsync(long since)
    {
        await DestroyAsync(_sites[^1], since);
        foreach (var table in SiteLoad.Tables)
        {
            _ = await _sites[0].InsistAsync("PUT", $"/v1/tables/{table}", SiteLoad.Definition(table, Alive));
        }

        await Task.WhenAll(
            Alive.Select(site =>
                Until.IsAsync(
                    _bound,
                    async () => (await site.SendAsync("DELETE", $"/v1/sites/{_sites[^1].Name}")).IsRead
                )
            )
        );
        await Task.Delay(_act, stop);
    }

    private async Task DestroyAsync(Site site, long since)
    {
        await Task.Delay(_act, stop);
        _users.IsInDoubt = true;
        await site.DestroyAsync();
        _history.Lose(site.Name, since);
    }

    private async Task<List<Violation>> JudgeAsync()
    {
        await File.WriteAllLinesAsync(
            Path.Combine(options.Folder, "writes.txt"),
            _history
                .Writes.Select(static write =>
                    $"{write.Begin} {write.Site} {write.Table}/{write.Key} {write.Id} after "
                    + $"[{string.Join(' ', write.Read)}] {write.Fate}"
                )
                .Concat(_history.Steps.Select(static step => $"{SiteLoad.Home}/{step.Key} {step.Step}")),
            stop
        );
        var broken = Alive.Where(static site => site.Life == 0).SelectMany(static site => site.Run.Violations).ToList();
        if (await RestAsync(_quiet) is { } restless)
        {
            return
            [
                .. broken,
                new Violation(
                    Promise.SitesComeToRest,
                    "all sites",
                    $"working links and no new revisions within {_bound.TotalSeconds} s of the last write",
                    restless
                ),
            ];
        }

        foreach (var worker in _workers.Where(worker => Alive.Contains(worker.Site)))
        {
            broken.AddRange(await worker.JudgeAsync(_history, home: _sites[0]));
        }

        foreach (var site in Alive)
        {
            if (await Agreement.AwaitAsync(site.Nodes, _bound, _quiet, stop) is { Agreed: null } different)
            {
                broken.Add(
                    new Violation(
                        Promise.NodesAreEqual,
                        site.Name,
                        "one state on all nodes",
                        string.Join("; ", different.Views)
                    )
                );
            }
        }

        broken.AddRange(await _users.JudgeAsync());
        var pictures = await Task.WhenAll(Alive.Select(SitePicture.ReadAsync));
        var done = _history.Writes.Where(static write => write.Fate == Fate.Done).ToList();
        var (transactions, conflicts) = (
            done.Count(static write => write.Table == SiteLoad.Left),
            pictures[0].Values.Count(static value => value.State is "open" or "lost")
        );
        var anew = done.Count(static write => write.Table == SiteLoad.Lives);
        console.WriteLine(
            $"  judged: {done.Count - transactions - anew} contested writes, {conflicts} versions in conflict, "
                + $"{transactions} transactions, "
                + $"{anew} merged rows made anew, {_history.Steps.Count} steps at a home, "
                + $"{_users.ReadsAfterMoves} reads after a move"
        );
        broken.AddRange(SiteChecks.Of(_history, pictures));
        SiteChecks.NoteGone(_history, pictures);
        broken.AddRange(_return is null ? [] : await _return.JudgeAsync());
        _return = null;
        return
            broken.Count > 0
            || (transactions > 0 && conflicts > 0 && !_history.Steps.IsEmpty && _users.ReadsAfterMoves > 0)
            ? broken
            : throw new HarnessException("too little happened to prove anything");
    }

    /// <summary>Waits until all links work, and no site has had a new revision for a while.</summary>
    /// <returns>Null on success; otherwise the last state.</returns>
    private async Task<string?> RestAsync(TimeSpan quiet)
    {
        var (last, changed) = ("", 0L);
        for (var begin = _history.Now; _history.Now - begin < _bound.TotalMicroseconds; await Task.Delay(250, stop))
        {
            var busy = (await Task.WhenAll(Alive.Select(static site => site.InsistAsync("GET", "/v1/sites"))))
                .SelectMany(static list => list.GetProperty("items").EnumerateArray())
                .Where(static link =>
                    link.GetProperty("waits").ValueKind != JsonValueKind.Null
                    || link.GetProperty("lagMs").GetInt64() > 0
                )
                .ToList();
            var revisions = await Task.WhenAll(Alive.Select(static site => site.RevisionsBesideComparisonsAsync()));
            var state = $"revisions {string.Join(", ", revisions)} {string.Join(' ', busy)}";
            (last, changed) = (state, state == last && busy.Count == 0 ? changed : _history.Now);
            if (_history.Now - changed >= quiet.TotalMicroseconds)
            {
                return null;
            }
        }

        return last;
    }
}
