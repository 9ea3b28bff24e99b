using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using RaftCluster.Client;
using RaftCluster.Testing;

namespace RaftCluster.Bench.Calls;

/// <summary>Freezes the leader or a follower under all kinds of calls, and prints their gaps as a table.</summary>
internal static class FreezeRun
{
    private static readonly TimeSpan _settle = TimeSpan.FromSeconds(1);

    /// <summary>Long enough for every kind of call to reach the frozen node.</summary>
    private static readonly TimeSpan _frozen = TimeSpan.FromSeconds(4);

    private static string BuiltNode =>
        typeof(FreezeRun)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(metadata => metadata.Key == "Node")
            .Value!;

    internal static async Task RunAsync(string? node, int repeats, CancellationToken stop)
    {
        await using var cluster = await TestCluster.StartAsync(3, new() { NodePath = node ?? BuiltNode }, stop);
        Console.WriteLine("| Frozen | Call | Median, ms | Worst, ms | Times | Failed calls |");
        Console.WriteLine("|---|---|--:|--:|--:|--:|");
        foreach (var isLeader in (bool[])[true, false])
        {
            var gaps = new List<Gap>();
            for (var round = 0; round < repeats; round++)
            {
                gaps.AddRange(await FreezeAsync(cluster, isLeader, stop));
            }

            foreach (var kind in gaps.GroupBy(gap => gap.Kind))
            {
                var sorted = kind.Select(gap => gap.Longest.TotalMilliseconds).Order().ToList();
                Console.WriteLine(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"| {(isLeader ? "the leader" : "a follower")} | {kind.Key} | {sorted[sorted.Count / 2]:0} "
                            + $"| {sorted[^1]:0} | {sorted.Count} | {kind.Sum(gap => gap.Failures)} |"
                    )
                );
            }
        }
    }

    private static async Task<List<Gap>> FreezeAsync(TestCluster cluster, bool isLeader, CancellationToken stop)
    {
        var leader = await cluster.GetLeaderAsync(stop);
        var victim = isLeader ? leader : cluster.Nodes.First(node => node != leader);
        Uri[] others = [.. cluster.Nodes.Where(node => node != victim).Select(node => node.Endpoint)];
        var name = $"r{Guid.NewGuid():N}";
        var changes = new SubscriptionDefinition { Table = "kv", Prefix = $"{name}/changes/" };
        await cluster.Client.Subscriptions[name].DefineAsync(changes, stop);
        List<Gap> gaps;
        await using (var callers = new Callers(name, [victim.Endpoint, .. others], others))
        {
            await callers.ServeSinceAsync(Stopwatch.GetTimestamp(), stop);
            await Task.Delay(_settle, stop);
            var moment = Stopwatch.GetTimestamp();
            await SignalAsync(victim, "STOP");
            try
            {
                await Task.Delay(_frozen, stop);
                await callers.ServeSinceAsync(Stopwatch.GetTimestamp(), stop);
                gaps = callers.GapsSince(moment);
            }
            finally
            {
                await SignalAsync(victim, "CONT");
            }
        }

        await cluster.Client.Subscriptions[name].DeleteAsync(stop);
        await Task.Delay(_settle * 2, stop);
        return gaps;
    }

    private static async Task SignalAsync(TestClusterNode node, string signal)
    {
        using var kill = Process.Start("/bin/sh", ["-c", $"kill -s {signal} {node.ProcessId}"]);
        await kill.WaitForExitAsync();
    }
}

/// <summary>The longest time in which one kind of call had no success, and how many of its calls threw.</summary>
internal sealed record Gap(string Kind, TimeSpan Longest, int Failures);
