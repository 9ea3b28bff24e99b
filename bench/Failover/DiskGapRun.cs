using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Failover;

/// <summary>A disk fault as <c>--loss</c> names it.</summary>
internal sealed record DiskLoss(string Name, DiskFault Fault, bool IsOfLeader)
{
    public static IReadOnlyList<DiskLoss> All { get; } =
    [
        new("hung-disk", DiskFault.HungDisk, IsOfLeader: true),
        new("hung-sync", DiskFault.HungSync, IsOfLeader: true),
        new("slow-sync", DiskFault.SlowSync, IsOfLeader: true),
        new("hung-disk-follower", DiskFault.HungDisk, IsOfLeader: false),
        new("hung-sync-follower", DiskFault.HungSync, IsOfLeader: false),
        new("slow-sync-follower", DiskFault.SlowSync, IsOfLeader: false),
    ];
}

/// <summary>
/// Measures the gaps that real clients see while one node's disk half works. A client is a program that gets the nodes'
/// URLs, the victim's first. It prints <c>KIND,ok|failed,MILLISECONDS</c> for each call.
/// </summary>
/// <param name="products">Make new clusters. Each round has its own, because nodes remember a disk's trouble.</param>
/// <param name="folder">The folder for the build of etcd's client.</param>
/// <param name="repeats">How many rounds each product has of each fault.</param>
internal sealed class DiskGapRun(IReadOnlyList<Func<IFailoverServers>> products, string folder, int repeats)
{
    private static readonly TimeSpan _startLimit = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _warmUp = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _sick = TimeSpan.FromSeconds(12);

    /// <summary>Calls are timed during this time before the fault, and at its end.</summary>
    private static readonly TimeSpan _timed = TimeSpan.FromSeconds(2);

    /// <summary>Measures and prints a table.</summary>
    public async Task MeasureAsync(IReadOnlyList<DiskLoss> losses, CancellationToken stop)
    {
        var clients = await FindClientsAsync();
        Console.WriteLine(
            "| Loss | Product, client | Call | Median gap, ms | Worst | Failed | Call before, ms | After 10 s |"
        );
        Console.WriteLine("|---|---|---|--:|--:|--:|--:|--:|");
        foreach (var loss in losses)
        {
            var results = new List<Result>();
            foreach (var product in Enumerable.Repeat(products, repeats).SelectMany(each => each))
            {
                await using var servers = product();
                results.AddRange(
                    await MeasureAsync(servers, servers is EtcdServers ? clients[^1..] : clients, loss, stop)
                );
            }

            foreach (var row in results.GroupBy(result => result.Name))
            {
                Console.WriteLine(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"| {loss.Name} | {row.Key} | {Statistics.Median(row.Select(each => each.Gap)):0} "
                            + $"| {row.Max(each => each.Gap):0} | {row.Sum(each => each.Failed)} "
                            + $"| {MedianOf(row.SelectMany(each => each.Before)):0.0} "
                            + $"| {MedianOf(row.SelectMany(each => each.After)):0.0} |"
                    )
                );
            }
        }
    }

    /// <summary>The last client is etcd's own, which speaks to both products.</summary>
    private async Task<Client[]> FindClientsAsync()
    {
        var calls =
            Repository.FindBuilt("bench/Calls", "RaftCluster.Bench.Calls.dll")
            ?? throw new FileNotFoundException("a disk's gaps need the .NET client: build bench/Calls");
        var go = Path.Combine(Directory.CreateDirectory(folder).FullName, "calls");
        await Programs.RunAsync(
            new ProcessStartInfo("go", ["build", "-o", go, Repository.Find("bench/GoClient/calls/calls.go")!])
            {
                Environment = { ["GO111MODULE"] = "off", ["GOPATH"] = "/usr/share/gocode" },
            }
        );
        return Repository.Find("clients/typescript/dist/index.js") is null
            ? [new(".NET", "dotnet", calls, "--report"), new("Go", go)]
            :
            [
                new(".NET", "dotnet", calls, "--report"),
                new("TypeScript", "node", Repository.Find("clients/typescript/test/gaps.js")!),
                new("Go", go),
            ];
    }

    private static async Task<List<Result>> MeasureAsync(
        IFailoverServers servers,
        Client[] clients,
        DiskLoss loss,
        CancellationToken stop
    )
    {
        await using var disks = new SickDisks();
        for (var number = 0; number < 3; number++)
        {
            await disks.MountAsync(servers.DataFolder(number));
        }

        await servers.StartAsync(stop);
        await servers.ReadyAsync(stop);
        var victim = (await servers.LeaderAsync(stop) + (loss.IsOfLeader ? 0 : 1)) % 3;
        string[] urls = [.. Enumerable.Range(victim, 3).Select(number => $"http://{servers.Nodes[number % 3]}")];
        var (calls, clock, running) = (new ConcurrentQueue<Call>(), Stopwatch.StartNew(), new List<Process>());
        try
        {
            foreach (var client in clients)
            {
                var before = $"{servers.Name}, {client.Name}";
                running.Add(client.Start(urls, line => calls.Enqueue(Call.Parse(before, line, clock.Elapsed))));

                // A lock needs reads and writes, so the code of all calls has run by then.
                while (!calls.Any(call => call.IsOk && call.Name == $"{before} | lock wait"))
                {
                    if (running[^1].HasExited || clock.Elapsed > _startLimit)
                    {
                        throw new IOException($"the {client.Name} client got no lock");
                    }

                    await Task.Delay(TimeSpan.FromMilliseconds(100), stop);
                }
            }

            await Task.Delay(_warmUp, stop);
            if (await servers.LeaderAsync(stop) == victim != loss.IsOfLeader)
            {
                throw new RefusedException("the leader changed before the fault: this machine is too busy");
            }

            var from = clock.Elapsed;
            await disks.InjectAsync(loss.Fault, victim, servers.Process(victim).Id);
            await Task.Delay(_sick, stop);
            disks.MustBeSick();
            return running.Exists(client => client.HasExited)
                ? throw new IOException("a client has ended")
                :
                [
                    .. calls
                        .GroupBy(call => call.Name)
                        .OrderBy(kind => kind.Key, StringComparer.Ordinal)
                        .Select(kind => Summarize(kind, from)),
                ];
        }
        finally
        {
            foreach (var client in running)
            {
                client.Kill();
                client.Dispose();
            }
        }
    }

    private static Result Summarize(IGrouping<string, Call> calls, TimeSpan from)
    {
        var to = from + _sick;
        TimeSpan[] times = [from, .. Successes(from, to).Select(call => call.At), to];
        return new Result(
            calls.Key,
            times.Zip(times[1..], (one, next) => next - one).Max().TotalMilliseconds,
            calls.Count(call => !call.IsOk && call.At > from),
            [.. Successes(from - _timed, from)],
            [.. Successes(to - _timed, to)]
        );

        IEnumerable<Call> Successes(TimeSpan start, TimeSpan end) =>
            calls.Where(call => call.IsOk && call.At > start && call.At < end);
    }

    /// <summary>Null if no call succeeded, and for a watch, whose events have no duration.</summary>
    private static double? MedianOf(IEnumerable<Call> calls) =>
        calls.Select(call => call.Milliseconds).Where(took => took > 0).ToList() is [_, ..] timed
            ? Statistics.Median(timed)
            : null;

    private sealed record Client(string Name, string Program, params string[] Arguments)
    {
        public Process Start(string[] urls, Action<string> onLine)
        {
            var process = Process.Start(
                new ProcessStartInfo(Program, [.. Arguments, .. urls]) { RedirectStandardOutput = true }
            )!;
            process.OutputDataReceived += (_, line) =>
            {
                if (line.Data is { } text)
                {
                    onLine(text);
                }
            };
            process.BeginOutputReadLine();
            return process;
        }
    }

    private sealed record Call(string Name, bool IsOk, double Milliseconds, TimeSpan At)
    {
        public static Call Parse(string client, string line, TimeSpan at)
        {
            var fields = line.Split(',');
            return new(
                $"{client} | {fields[0]}",
                fields[1] == "ok",
                double.Parse(fields[2], CultureInfo.InvariantCulture),
                at
            );
        }
    }

    private sealed record Result(string Name, double Gap, int Failed, Call[] Before, Call[] After);
}
