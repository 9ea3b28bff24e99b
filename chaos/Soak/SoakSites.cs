using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Sites;

namespace RaftCluster.Chaos.Soak;

/// <summary>A second site of one node, which shares the tables of <c>sites</c> with a soak test's cluster.</summary>
internal sealed class SoakSites : IAsyncDisposable
{
    private const string OtherName = "us";

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private readonly ChaosRun _run;
    private readonly RunOptions _options;
    private readonly (Site Site, SoakSetup Setup)[] _setups;
    private readonly Site[] _sites;
    private readonly SiteLinks _links;
    private readonly SharedExpiry _expiry;
    private readonly SiteHistory _history = new();
    private readonly List<FaultRecord> _faults = [];

    private SoakSites(ChaosRun run, RunOptions options, ChaosRun other, RunOptions ofOther)
    {
        (_run, _options) = (run, options);
        _sites = [new(SoakSetup.FirstSite, run, options), new(OtherName, other, ofOther)];
        _setups = [(_sites[0], options.Soak!), (_sites[1], ofOther.Soak!)];
        (_links, _expiry) = (new(_sites), new(_sites, run.Journal));
    }

    public Site Other => _sites[1];

    public static async Task<SoakSites> CreateAsync(ChaosRun run, RunOptions options)
    {
        var folder = Directory.CreateDirectory(Path.Combine(options.Folder, OtherName)).FullName;
        var own = options with
        {
            Nodes = 1,
            Replicas = 0,
            Folder = folder,
            Soak = options.Soak!.Beside(folder, OtherName),
        };
        var record = run.Journal.Records.OfType<RunRecord>().First() with { Nodes = ["n1"] };
        return new(
            run,
            options,
            await ChaosRun.CreateAsync(own, record, [], run.Context.Program, run.Context.Stop),
            own
        );
    }

    /// <summary>Starts the second site, and waits until it has the tables.</summary>
    public async Task StartAsync()
    {
        await _setups[1].Setup.HandOverAsync();
        await Other.Run.StartAsync();
        foreach (var ((site, setup), other) in _setups.Zip(Enumerable.Reverse(_sites)))
        {
            var created = await other.InsistAsync("PUT", $"/v1/tokens/{site.Name}", """{"role":"site"}""");
            await File.WriteAllTextAsync(setup.SiteTokens, $"{other.Name} {created.GetProperty("token")}\n");
        }

        await SiteLoad.DefineAsync(_sites);
        _ = await _sites[0]
            .InsistAsync("PUT", $"/v1/tables/{SharedExpiry.Table}", SiteLoad.Definition("newest", _sites));
        await _links.LinkAsync();
        foreach (var table in SiteLoad.Tables.Append(SharedExpiry.Table))
        {
            _ = await Other.InsistAsync("GET", $"/v1/tables/{table}");
        }

        _ = await Other.InsistAsync("GET", $"/v1/tables/{SiteLoad.Sums}/rows/marks");
    }

    /// <summary>Runs the clients meanwhile. They rest longer than the others, because most of their rows stay.</summary>
    public Task DuringAsync(Func<Task> act) =>
        new SiteLoad(_sites, [_expiry.StepAsync], _history, new Random(_options.Seed))
        {
            Rest = 3 * _options.Rest,
        }.DuringAsync(act, usesHome: true);

    /// <summary>Cuts the link and kills the second site in turn, until the act has ended.</summary>
    public async Task DisturbAsync(Func<Task> act)
    {
        var (acting, pause) = (act(), _options.Time / 45);
        Task<Task> PauseAsync(TimeSpan time) => Task.WhenAny(acting, Task.Delay(time, CancellationToken.None));
        while (await PauseAsync(pause) != acting)
        {
            var (cuts, begin) = (_faults.Count % 2 == 0, _run.Journal.Now);
            await _run.AttemptAsync(
                cuts ? () => _links.IsolateAsync(Other, () => PauseAsync(pause / 2)) : Other.RestartAsync
            );
            _faults.Add(
                new()
                {
                    Fault = cuts ? "isolate-site" : "kill-site",
                    Nodes = [OtherName],
                    Begin = begin,
                    End = _run.Journal.Now,
                    Effect = Effect.Installed,
                }
            );
        }

        await acting;
    }

    /// <summary>Lets the sites converge after their clients have ended, and records what is still wrong.</summary>
    public async Task JudgeAsync()
    {
        List<Violation> wrong = [];
        List<Violation> remaining = [];
        _ = await Until.IsAsync(
            _bound,
            async () =>
            {
                wrong = [.. SiteChecks.Of(_history, await Task.WhenAll(_sites.Select(SitePicture.ReadAsync)))];
                return wrong.Count == 0;
            }
        );
        _ = await Until.IsAsync(_bound, async () => (remaining = await _expiry.RemainingAsync()).Count == 0);
        var reads = _expiry.Judge([.. _faults, .. _run.Journal.Records.OfType<FaultRecord>()]);
        var ofOther = Other.Run.Violations.Select(each => each with { Subject = $"{each.Subject} of {OtherName}" });
        _run.Journal.Add(
            new SitesRecord(
                _history.Writes.Count(write => write.Fate == Fate.Done),
                [.. ofOther.Concat(wrong).Select(EndViolation.Of)],
                reads.Count,
                [.. reads.OfType<Violation>().Concat(remaining).Select(EndViolation.Of)]
            )
        );
    }

    /// <summary>Ends the second site, so that the first one comes to rest for its final checks.</summary>
    public async ValueTask DisposeAsync()
    {
        await Other.Run.FinishAsync();
        await Other.DisposeAsync();
        _links.Dispose();
    }
}
