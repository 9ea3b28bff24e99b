using System.Diagnostics;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Pairs;

/// <summary>
/// Compares two builds. Both clusters of a pair get the same requests, so they flush and compact the same files. They
/// alternate in short turns, so both see the same machine conditions. Each pair has new processes and folders, so the
/// pairs are independent.
/// </summary>
internal sealed class PairsRun(PairsOptions options)
{
    private const int Clients = 64;

    private readonly ClientLoad _load = new(Dialects.Raft, new Rows(options.Keys, keySize: 32, valueSize: 256));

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
            Print($"{work.Name()}, µs", [.. costs.Select(pair => (pair.Now.Microseconds, pair.Before.Microseconds))]);
            Print($"{work.Name()}, bytes", [.. costs.Select(pair => (pair.Now.Bytes, pair.Before.Bytes))]);
        }

        var starts = await PairsAsync<Starts>(
            options.Starts,
            nodes: 1,
            async nodes => [await StartTwiceAsync(nodes[0], stop), await StartTwiceAsync(nodes[1], stop)]
        );
        Print("first start, ms", [.. starts.Select(pair => (pair.Now.First, pair.Before.First))]);
        Print("start after a kill, ms", [.. starts.Select(pair => (pair.Now.Second, pair.Before.Second))]);
        return 0;
    }

    private static void Print(string what, List<(double Now, double Before)> pairs)
    {
        var (now, before) = (
            Statistics.Median(pairs.Select(pair => pair.Now)),
            Statistics.Median(pairs.Select(pair => pair.Before))
        );
        var ratio = Ratio.Of(pairs);
        Console.WriteLine(
            $"| {what} | {pairs.Count} | {now:N0} | {before:N0} | {ratio.Mean:F3} | {ratio.Low:F3}–{ratio.High:F3} |"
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

    private static Task<Usage[]> UsedAsync(RaftServers[] clusters, CancellationToken stop) =>
        Task.WhenAll(
            clusters.Select(async cluster =>
            {
                await cluster.SettleAsync(stop);
                return new Usage(
                    Processor.Read(cluster.ProcessIds, []).Servers * 1e6,
                    await cluster.AllocatedAsync(stop)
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

    private async Task<Usage[]> CostsAsync(RaftServers[] clusters, Work work, CancellationToken stop)
    {
        // The requests of each client in a turn, chosen so that a turn lasts a few tenths of a second.
        var each = work == Work.Transaction ? 3 : 48;
        foreach (var cluster in clusters)
        {
            await cluster.StartAsync(stop);
            if (options.NewestFormats)
            {
                await cluster.RaiseFormatsAsync(stop);
            }

            _load.Fill(await cluster.NodeAsync(Via.Leader, stop));
            await TurnAsync(cluster, turn: 0);
        }

        var begun = await UsedAsync(clusters, stop);
        for (var turn = 1; turn <= options.Turns; turn++)
        {
            await TurnAsync(clusters[turn % 2], turn);
            await TurnAsync(clusters[1 - (turn % 2)], turn);
        }

        var requests = options.Turns * Clients * each;
        return
        [
            .. (await UsedAsync(clusters, stop)).Zip(
                begun,
                (end, start) =>
                    new Usage((end.Microseconds - start.Microseconds) / requests, (end.Bytes - start.Bytes) / requests)
            ),
        ];

        async Task TurnAsync(RaftServers cluster, int turn) =>
            _load.Send(await cluster.NodeAsync(Via.Leader, stop), work, Clients, each, seed: turn);
    }

    /// <summary>Processor time and allocations of all nodes of a cluster.</summary>
    private readonly record struct Usage(double Microseconds, double Bytes);

    /// <summary>The milliseconds of a start in an empty folder, and of the next one.</summary>
    private readonly record struct Starts(double First, double Second);
}
