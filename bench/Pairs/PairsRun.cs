using System.Diagnostics;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Pairs;

/// <summary>
/// Compares two builds. Both clusters of a pair get the same requests, so they flush and compact the same files. They
/// alternate in short turns, so both see the same machine conditions. Each pair has new processes and folders, so the
/// pairs are independent.
/// </summary>
internal sealed class PairsRun(PairsOptions options)
{
    /// <summary>Measures, and prints a Markdown table.</summary>
    /// <returns>The process's exit code.</returns>
    public async Task<int> MeasureAsync(CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new IOException("pairs reads processor time from /proc, so it needs Linux");
        }

        Console.WriteLine("| What | Pairs | Now | Before | Ratio | 95 % interval |");
        Console.WriteLine("|---|--:|--:|--:|--:|--:|");
        foreach (var work in options.Works)
        {
            var costs = await PairsAsync(options.Pairs, nodes: 3, clusters => CostsAsync(clusters, work, stop));
            Print($"{work}, µs", costs, static cost => cost.Microseconds);
            Print($"{work}, bytes", costs, static cost => cost.Bytes);
            Print($"{work}, thread switches", costs, static cost => cost.Switches);
            Print($"{work}, system calls", costs, static cost => cost.SystemCalls);
        }

        if (options.Starts < Ratio.FewestPairs)
        {
            return 0;
        }

        var starts = await PairsAsync<Starts>(
            options.Starts,
            nodes: 1,
            async nodes => [await StartTwiceAsync(nodes[0], stop), await StartTwiceAsync(nodes[1], stop)]
        );
        Print("first start, ms", starts, static start => start.First);
        Print("start after a kill, ms", starts, static start => start.Second);
        return 0;
    }

    private static string Figure(double value) => value < 100 ? $"{value:N2}" : $"{value:N0}";

    /// <summary>Prints one figure of the pairs, which is 0 where the system does not tell it.</summary>
    private static void Print<T>(string what, List<(T Now, T Before)> measured, Func<T, double> figure)
    {
        List<(double Now, double Before)> pairs = [.. measured.Select(pair => (figure(pair.Now), figure(pair.Before)))];
        if (pairs.Exists(static pair => pair.Now <= 0 || pair.Before <= 0))
        {
            Console.WriteLine($"| {what} | {pairs.Count} | unavailable | unavailable | | |");
            return;
        }

        var (now, before) = (
            Statistics.Median(pairs.Select(pair => pair.Now)),
            Statistics.Median(pairs.Select(pair => pair.Before))
        );
        var ratio = Ratio.Of(pairs);
        Console.WriteLine(
            $"| {what} | {pairs.Count} | {Figure(now)} | {Figure(before)} "
                + $"| {ratio.Mean:F3} | {ratio.Low:F3}–{ratio.High:F3} |"
        );
    }

    private static async Task<Starts> StartTwiceAsync(RaftServers node, CancellationToken stop) =>
        new(await TimeStartAsync(node, node.Launch, stop), await TimeStartAsync(node, () => node.Start(0), stop));

    /// <summary>
    /// The milliseconds from the start of a node to its first acknowledged write. The node is killed then.
    /// </summary>
    private static async Task<double> TimeStartAsync(RaftServers node, Action start, CancellationToken stop)
    {
        using var http = new HttpClient();
        var begun = Stopwatch.GetTimestamp();
        start();
        await Until.SoonAsync("the node takes a write", [node.Process(0)], WritesAsync, TimeSpan.FromMinutes(1), stop);
        var took = Stopwatch.GetElapsedTime(begun);
        await node.KillAsync(0);
        return took.TotalMilliseconds;

        async Task<bool> WritesAsync()
        {
            using var write = node.Write(asked: 0, key: 0);
            using var answer = await http.SendAsync(write, stop);
            return answer.IsSuccessStatusCode;
        }
    }

    private static Task<double[]> AllocatedAsync(RaftServers[] clusters, CancellationToken stop) =>
        Task.WhenAll(clusters.Select(cluster => cluster.AllocatedAsync(stop)));

    private static Task<Usage[]> UsedAsync(RaftServers[] clusters, CancellationToken stop) =>
        Task.WhenAll(
            clusters.Select(async cluster =>
            {
                await cluster.SettleAsync(stop);
                return new Usage(
                    Processor.Read(cluster.ProcessIds, []).Servers * 1e6,
                    ThreadSwitches.Read(cluster.ProcessIds),
                    Stopwatch.GetTimestamp()
                );
            })
        );

    private async Task<List<(T Now, T Before)>> PairsAsync<T>(
        int count,
        int nodes,
        Func<RaftServers[], Task<T[]>> measure
    )
    {
        var pairs = new List<(T, T)>();
        while (pairs.Count < count)
        {
            try
            {
                await using var now = new RaftServers(options.Program, Path.Combine(options.Folder, "now"))
                {
                    Count = nodes,
                };
                await using var before = new RaftServers(options.Before, Path.Combine(options.Folder, "before"))
                {
                    Count = nodes,
                };
                var placeOfNow = pairs.Count % 2;
                var measured = await measure(placeOfNow == 0 ? [now, before] : [before, now]);
                pairs.Add((measured[placeOfNow], measured[1 - placeOfNow]));
            }
            finally
            {
                if (Directory.Exists(options.Folder))
                {
                    Directory.Delete(options.Folder, recursive: true);
                }
            }
        }

        return pairs;
    }

    private async Task<Costs[]> CostsAsync(RaftServers[] clusters, PairsWork work, CancellationToken stop)
    {
        var turns = new List<Turn>();
        foreach (var cluster in clusters)
        {
            await cluster.StartAsync(stop);
            turns.Add(await work.PrepareAsync(cluster, options.Keys, stop));
            await turns[^1](0);
        }

        // A node allocates to report its allocations, which would count against an idle one. So that comes outermost.
        var allocatedBefore = await AllocatedAsync(clusters, stop);
        var begun = await UsedAsync(clusters, stop);
        for (var turn = 1; turn <= options.Turns; turn++)
        {
            await turns[turn % 2](turn);
            await turns[1 - (turn % 2)](turn);
        }

        var ended = await UsedAsync(clusters, stop);
        var allocated = await AllocatedAsync(clusters, stop);
        var costs = new Costs[clusters.Length];
        for (var at = 0; at < clusters.Length; at++)
        {
            var units = work.UnitsOf(options.Turns, Stopwatch.GetElapsedTime(begun[at].At, ended[at].At));

            // Counting slows each system call down, so it has a turn of its own.
            var turn = turns[at];
            var calls = await SystemCalls.CountAsync(clusters[at].ProcessIds, () => turn(options.Turns + 1), stop);
            costs[at] = new Costs(
                (ended[at].Microseconds - begun[at].Microseconds) / units,
                (allocated[at] - allocatedBefore[at]) / units,
                ended[at].Switches.Since(begun[at].Switches) / units,
                calls is var (count, took) ? count / work.UnitsOf(turns: 1, took) : 0
            );
        }

        return costs;
    }

    /// <summary>What all nodes of a cluster have used until a timestamp.</summary>
    private readonly record struct Usage(double Microseconds, ThreadSwitches Switches, long At);

    /// <summary>What all nodes of a cluster use for a request, or in an idle second.</summary>
    private readonly record struct Costs(double Microseconds, double Bytes, double Switches, double SystemCalls);

    /// <summary>The milliseconds of a start in an empty folder, and of the next one.</summary>
    private readonly record struct Starts(double First, double Second);
}
