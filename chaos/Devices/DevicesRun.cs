using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Sites;
using RaftCluster.Chaos.Workloads;
using Spectre.Console;

namespace RaftCluster.Chaos.Devices;

/// <summary>
/// Runs devices that upload while the cluster has faults, and that continue after it was restored from an earlier
/// backup.
/// </summary>
internal sealed class DevicesRun(IAnsiConsole console, RunOptions options, CancellationToken stop)
{
    private const int DeviceCount = 6;

    private static readonly TimeSpan _afterRestore = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private readonly Random _chance = new(options.Seed);

    /// <summary>Runs both phases, and stops at the first violation.</summary>
    /// <exception cref="HarnessException">The run could not be checked.</exception>
    public async Task<List<Violation>> RunAsync(IReadOnlyList<Fault> faults)
    {
        var record = new RunRecord
        {
            At = DateTimeOffset.UtcNow,
            Command = Environment.CommandLine,
            Seed = options.Seed,
            Nodes = [.. Enumerable.Range(1, options.Nodes).Select(static node => $"n{node}")],
        };
        var run = await ChaosRun.CreateAsync(options, record, faults, NodeProgram.Find(options.Program), stop);
        await using var cluster = new Site("the cluster", run, options) { IsAlone = true };
        await StartAsync(cluster);
        var devices = Enumerable
            .Range(1, DeviceCount)
            .Select(at => new DeviceClient(cluster, $"d{at}", new Random(_chance.Next())))
            .ToList();

        console.WriteLine("faults");
        await DuringAsync(devices, () => Task.WhenAll(DisturbAsync(run, faults), SaveAsync(cluster)));
        List<Violation> broken = [.. run.Violations, .. await JudgeAsync(cluster, devices)];
        if (await Agreement.AwaitAsync(cluster.Nodes, _bound, _afterRestore, stop) is { Agreed: null } different)
        {
            broken.Add(new(Promise.NodesAreEqual, "all nodes", "one state", string.Join("; ", different.Views)));
        }

        if (broken.Count > 0)
        {
            return broken;
        }

        console.WriteLine("the cluster is restored");
        await cluster.DestroyAsync();
        await cluster.RestoreAsync();
        await DuringAsync(devices, () => Task.Delay(_afterRestore, stop));
        return await JudgeAsync(cluster, devices);
    }

    private static async Task StartAsync(Site cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            node.Start();
        }

        _ = await cluster.InsistAsync("PUT", $"/v1/tables/{DeviceWrite.Table}", DeviceWrite.Definition);
        for (var row = 0; row < DeviceWrite.Rows; row++)
        {
            _ = await cluster.InsistAsync("PUT", PathOf(row), """{"title":"first","n":0,"marks":[]}""");
        }
    }

    private static string PathOf(int row) => $"/v1/tables/{DeviceWrite.Table}/rows/{DeviceWrite.KeyOf(row)}";

    private static async Task DuringAsync(List<DeviceClient> devices, Func<Task> act)
    {
        using var end = new CancellationTokenSource();
        var uploading = Task.WhenAll(devices.Select(device => device.RunAsync(end.Token)));
        try
        {
            await act();
        }
        finally
        {
            await end.CancelAsync();
            await uploading;
        }
    }

    private static string Tally(IEnumerable<(string Name, int Count)> counts) =>
        string.Join(
            ", ",
            counts
                .GroupBy(static one => one.Name, static one => one.Count)
                .Select(static same => $"{same.Key} {same.Sum()}")
                .DefaultIfEmpty("none")
        );

    private async Task SaveAsync(Site cluster)
    {
        await Task.Delay(options.Time / 2, stop);
        await cluster.SaveAsync();
    }

    private async Task DisturbAsync(ChaosRun run, IReadOnlyList<Fault> faults)
    {
        // Some faults wait for writes of the ledger, and look for them on the disks.
        using var end = new CancellationTokenSource();
        using var ledger = new LedgerClient(run.Context.World, new Random(_chance.Next()), 1);
        var writing = ledger.RunAsync(end.Token);
        try
        {
            await Task.WhenAll(
                run.Injector.RunAsync(Schedule.Of(faults, options.Time, _chance), options.Time),
                Task.Delay(options.Time, stop)
            );
        }
        finally
        {
            await end.CancelAsync();
            await writing;
        }

        var installed = run.Journal.Records.OfType<FaultRecord>().Where(static one => one.Effect == Effect.Installed);
        console.WriteLine($"  of the cluster: {Tally(installed.Select(static one => (one.Fault, 1)))}");
    }

    private async Task<List<Violation>> JudgeAsync(Site cluster, List<DeviceClient> devices)
    {
        var rows = new Dictionary<string, DeviceRow>();
        for (var row = 0; row < DeviceWrite.Rows; row++)
        {
            var json = await cluster.InsistAsync("GET", PathOf(row));
            rows[DeviceWrite.KeyOf(row)] = new DeviceRow(
                json.GetProperty("title").GetString()!,
                json.GetProperty("n").GetInt64(),
                json.GetProperty("marks").EnumerateArray().Select(static mark => mark.GetString()!).ToHashSet()
            );
        }

        var writes = devices.SelectMany(static device => device.Writes).ToList();
        var events = devices.SelectMany(static device => device.Events).Select(static one => (one.Key, one.Value));
        console.WriteLine($"  of the devices: {Tally(events)}");
        console.WriteLine($"  judged: {Tally(writes.Select(static write => (write.Refusal ?? "applied", 1)))}");
        var broken = DeviceChecks.Of(writes, rows).ToList();
        return broken.Count > 0 || writes.Exists(static write => write.Refusal is null)
            ? broken
            : throw new HarnessException("too little happened to prove anything");
    }
}
