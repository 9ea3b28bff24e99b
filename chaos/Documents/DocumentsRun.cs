using System.Collections.Concurrent;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Sites;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Documents;

/// <summary>
/// Runs editors that share one document under faults. Then the cluster is restored, and the editors must bring back the
/// lost edits.
/// </summary>
#pragma warning disable CA1001 // RunAsync disposes of the cluster that it starts.
internal sealed class DocumentsRun(IAnsiConsole console, RunOptions options, CancellationToken stop)
#pragma warning restore CA1001
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan _offline = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentQueue<Violation> _broken = new();
    private readonly Random _chance = new(options.Seed);
    private Site _cluster = null!;
    private PromisedEdits _promised = new();
    private long _clients;

    /// <exception cref="HarnessException">The run could not be checked.</exception>
    public async Task<IReadOnlyList<Violation>> RunAsync(IReadOnlyList<Fault> faults)
    {
        var record = new RunRecord
        {
            At = DateTimeOffset.UtcNow,
            Command = Environment.CommandLine,
            Seed = options.Seed,
            Nodes = [.. Enumerable.Range(1, options.Nodes).Select(static node => $"n{node}")],
        };
        var run = await ChaosRun.CreateAsync(options, record, faults, NodeProgram.Find(options.Program), stop);
        await using var cluster = _cluster = new Site("the cluster", run, options) { IsAlone = true };
        foreach (var node in run.Group.Nodes)
        {
            node.Start();
        }

        _ = await cluster.InsistAsync("PUT", "/v1/tables/notes", "{}");
        DocumentEditor[] stayers = [NewEditor(_chance), NewEditor(_chance), NewEditor(_chance, isFaulty: true)];
        await DisturbAsync(run, faults, stayers);
        await SettleAsync(NewEditor(_chance));
        await ReportAsync(run);
        var broken = _broken.Concat(run.Violations).ToList();
        if (broken.Count > 0)
        {
            return broken;
        }

        console.WriteLine("the cluster is restored");
        await cluster.DestroyAsync();
        await cluster.RestoreAsync();
        _promised = new PromisedEdits();
        foreach (var editor in stayers)
        {
            await SettleAsync(editor);
            _promised.Add(editor.State);
        }

        await SettleAsync(NewEditor(_chance));
        console.WriteLine($"  judged: {_promised.Count} edits that editors had kept");
        return [.. _broken];
    }

    private DocumentEditor NewEditor(Random chance, bool isFaulty = false, bool isLate = false) =>
        new(Interlocked.Increment(ref _clients), new Random(chance.Next()), _broken.Enqueue)
        {
            IsFaulty = isFaulty,
            IsLate = isLate,
        };

    private Uri AnyNode(Random chance) => _cluster.Nodes[chance.Next(_cluster.Nodes.Count)].Http;

    private async Task DisturbAsync(ChaosRun run, IReadOnlyList<Fault> faults, DocumentEditor[] stayers)
    {
        // Some faults wait for writes of the ledger, and look for them on the disks.
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var ledger = new LedgerClient(run.Context.World, new Random(_chance.Next()), 1);
        Task[] working =
        [
            ledger.RunAsync(end.Token),
            .. stayers.Select(editor => EditAsync(editor, new Random(_chance.Next()), end.Token)),
            .. Enumerable.Range(0, 2).Select(_ => EditAsync(null, new Random(_chance.Next()), end.Token)),
        ];
        try
        {
            var plan = Schedule.Of(faults, options.Time, _chance);
            await Task.WhenAll(run.Injector.RunAsync(plan, options.Time), Task.Delay(options.Time, stop), SaveAsync());
        }
        finally
        {
            await end.CancelAsync();
            await Task.WhenAll(working);
        }

        async Task SaveAsync()
        {
            await Task.Delay(options.Time / 3, stop);
            await _cluster.SaveAsync();
        }
    }

    /// <summary>Types offline and online in turn.</summary>
    /// <param name="stayer">The editor; null for a new one at each visit, whose copy is lost afterwards.</param>
    /// <param name="chance">Decides the nodes, and how long a visit lasts.</param>
    /// <param name="end">Ends it.</param>
    private async Task EditAsync(DocumentEditor? stayer, Random chance, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            var editor = stayer ?? NewEditor(chance, isLate: true);
            _ = editor.Type();
            var keystrokes = stayer is null ? chance.Next(2) * chance.Next(30) : chance.Next(1000);
            _ = await editor.VisitAsync(AnyNode(chance), _promised, keystrokes, end);
            await Until.PassedAsync(_offline, end);
        }
    }

    private async Task SettleAsync(DocumentEditor editor)
    {
        if (!await Until.IsAsync(_bound, () => editor.VisitAsync(AnyNode(_chance), _promised, keystrokes: 0, stop)))
        {
            stop.ThrowIfCancellationRequested();
            _broken.Enqueue(
                new Violation(Promise.RecoveryIsBounded, "an editor", $"a sync within {_bound.TotalSeconds} s", "none")
            );
        }
    }

    private async Task ReportAsync(ChaosRun run)
    {
        var faults = run
            .Journal.Records.OfType<FaultRecord>()
            .Where(static fault => fault.Effect == Effect.Installed)
            .CountBy(static fault => fault.Fault)
            .Select(static one => $"{one.Key} {one.Value}");
        var rows = (await _cluster.InsistAsync("GET", "/v1/tables/notes/rows?count=true")).GetProperty("count");
        console.WriteLine($"  faults: {string.Join(", ", faults.DefaultIfEmpty("none"))}");
        console.WriteLine($"  judged: {_promised.Count} edits saved or seen, of {_clients} editors, in {rows} rows");
        if (_promised.Count == 0 && _broken.IsEmpty)
        {
            throw new HarnessException("too little happened to prove anything");
        }
    }
}
