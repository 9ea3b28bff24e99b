using System.ComponentModel;
using System.Diagnostics;
using System.Reflection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using RaftCluster.Extensions.Caching;
using RaftCluster.Testing;

namespace RaftCluster.Bench.Cache;

/// <summary>Runs the same calls against each cache in turn, and prints a Markdown table.</summary>
internal sealed class CacheRun(TimeSpan time, byte[] value)
{
    private const int Keys = 256;

    private static readonly DistributedCacheEntryOptions _hour = new()
    {
        AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1),
    };

    private static string BuiltNode =>
        typeof(CacheRun)
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(metadata => metadata.Key == "Node")
            .Value!;

    internal async Task<int> RunAsync(string? node, CancellationToken cancellationToken)
    {
        Console.WriteLine($"Values of {value.Length} bytes, {Environment.ProcessorCount} processors for all.\n");
        Console.WriteLine("| Cache | A write is answered when it is | Call | Median of one caller | Calls/s of 32 |");
        Console.WriteLine("|---|---|---|--:|--:|");
        try
        {
            await RedisAsync("in one server's memory", ["--appendonly", "no"], cancellationToken);
            await RedisAsync(
                "synced to one disk",
                ["--appendonly", "yes", "--appendfsync", "always"],
                cancellationToken
            );
        }
        catch (Win32Exception missing)
        {
            await Console.Error.WriteLineAsync(
                $"redis-server must be on the PATH: {missing.Message}",
                CancellationToken.None
            );
            return 3;
        }

        await RaftAsync(1, "synced to one disk", node ?? BuiltNode, cancellationToken);
        await RaftAsync(3, "synced to two of three disks", node ?? BuiltNode, cancellationToken);
        return 0;
    }

    private async Task RedisAsync(string durability, string[] arguments, CancellationToken cancellationToken)
    {
        await using var server = await RedisServer.StartAsync(arguments, cancellationToken);
        using var cache = new RedisCache(new RedisCacheOptions { Configuration = server.Address });
        await MeasureAsync($"Redis | {durability}", cache, cancellationToken);
    }

    private async Task RaftAsync(int nodes, string durability, string node, CancellationToken cancellationToken)
    {
        await using var cluster = await TestCluster.StartAsync(nodes, new() { NodePath = node }, cancellationToken);
        var name = $"RaftCluster, {nodes} {(nodes == 1 ? "node" : "nodes")} | {durability}";
        await MeasureAsync(name, new RaftClusterCache(cluster.Client), cancellationToken);
    }

    private async Task MeasureAsync(string name, IDistributedCache cache, CancellationToken cancellationToken)
    {
        for (var key = 0; key < Keys; key++)
        {
            await WriteAsync($"key/{key}");
        }

        foreach (var (call, send) in ((string, Func<string, Task>)[])[("write", WriteAsync), ("read", ReadAsync)])
        {
            // The first round warms up the JIT on both sides.
            _ = await RoundAsync(32, send);
            var alone = await RoundAsync(1, send);
            var rate = (await RoundAsync(32, send)).Count / time.TotalSeconds;
            Console.WriteLine($"| {name} | {call} | {alone[alone.Count / 2].TotalMilliseconds:F2} ms | {rate:N0} |");
        }

        Task WriteAsync(string key) => cache.SetAsync(key, value, _hour, cancellationToken);

        async Task ReadAsync(string key)
        {
            if ((await cache.GetAsync(key, cancellationToken))?.Length != value.Length)
            {
                throw new InvalidDataException($"{key} was not read as it was written.");
            }
        }
    }

    /// <returns>How long each call took, the shortest first.</returns>
    private async Task<List<TimeSpan>> RoundAsync(int callers, Func<string, Task> send)
    {
        var started = Stopwatch.GetTimestamp();
        var all = await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(async _ =>
                {
                    var times = new List<TimeSpan>();
                    do
                    {
                        var sent = Stopwatch.GetTimestamp();
                        await send($"key/{Random.Shared.Next(Keys)}");
                        times.Add(Stopwatch.GetElapsedTime(sent));
                    } while (Stopwatch.GetElapsedTime(started) < time);

                    return times;
                })
        );
        return [.. all.SelectMany(times => times).Order()];
    }
}
