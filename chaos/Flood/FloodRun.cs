using System.Diagnostics;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using Spectre.Console;

namespace RaftCluster.Chaos.Flood;

/// <summary>Runs each case alone and then all together, and checks what the cluster and a bystander saw.</summary>
internal sealed class FloodRun(IAnsiConsole console, FloodCluster cluster, CancellationToken stop)
{
    /// <summary>Together the cases share the pools, so each needs fewer attempts to fill them.</summary>
    private const int ShareWhenTogether = 4;

    /// <summary>How much of a pool may stay reserved after a flood, for the remaining links and clients.</summary>
    private const long Remainder = 1 << 20;

    private static readonly string[] _drained =
    [
        "requests",
        "streams",
        "watches",
        "bodies",
        "responses",
        "feed-events",
    ];
    private static readonly TimeSpan _hold = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(60);

    private readonly Dictionary<FloodCase, string?> _tokens = [];
    private string _bystander = "";

    /// <summary>The violations.</summary>
    public List<string> Violations { get; } = [];

    /// <summary>The cases that did not reach their limit.</summary>
    public List<string> Unjudged { get; } = [];

    /// <summary>Runs them, until a node ends.</summary>
    public async Task RunAsync(FloodOptions options)
    {
        try
        {
            await RunPhasesAsync(options);
        }
        catch (HarnessException) when (!AllAreUp)
        {
            Violations.Add($"a node ended: {NodeProcess.Ends(cluster.Nodes)}");
        }
    }

    private async Task RunPhasesAsync(FloodOptions options)
    {
        _bystander = await cluster.NewTokenAsync("bystander");
        await FloodCases.PrepareAsync(cluster);
        foreach (var one in options.Cases)
        {
            _tokens[one] = one.Caller switch
            {
                FloodCaller.Writer => await cluster.NewTokenAsync(one.Name),
                FloodCaller.Admin => FloodCluster.Admin,
                _ => null,
            };
        }

        foreach (var one in options.IsShort ? [] : options.Cases)
        {
            if (!await FloodAsync(one.Name, [one]))
            {
                return;
            }
        }

        if (options.IsShort || options.Cases.Count > 1)
        {
            _ = await FloodAsync("together", options.Cases);
        }
    }

    /// <returns>Whether all nodes still run.</returns>
    private async Task<bool> FloodAsync(string phase, IReadOnlyList<FloodCase> cases)
    {
        var term = await cluster.FindLeaderAsync();
        var begun = Stopwatch.GetTimestamp();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var bystander = new Bystander(cluster.Nodes, _bystander);
        var writing = bystander.RunAsync(end.Token);
        var clients = cases.Select(one => new FloodClient(cluster, one, _tokens[one])).ToList();
        var share = cases.Count > 1 ? ShareWhenTogether : 1;
        await Task.WhenAll(clients.Select(client => client.StartAsync(share, stop)));
        var isReached = await Until.IsAsync(_bound, () => Task.FromResult(HasReachedLimit(clients) || !AllAreUp));
        await Task.Delay(_hold, stop);
        var memory = AllAreUp ? string.Join(", ", cluster.Nodes.Select(MebibytesOf)) : "-";
        await Task.WhenAll(clients.Select(static client => client.DisposeAsync().AsTask()));
        var held = AllAreUp ? await DrainAsync() : null;
        await end.CancelAsync();
        await writing;

        console.WriteLine(
            $"{phase}: {Stopwatch.GetElapsedTime(begun).TotalSeconds:F0} s; the nodes have {memory} MiB; {bystander}"
        );
        foreach (var client in clients)
        {
            console.WriteLine($"    {client}");
            Violations.AddRange(
                client.Unclear.Select(what => $"{phase}: {client.Name} got no clear rejection: {what}")
            );
        }

        Violations.AddRange(
            bystander.Failures.Distinct().Select(what => $"{phase}: a bystander's write failed: {what}")
        );
        Violations.AddRange(cluster.Nodes.Where(cluster.RanOut).Select(node => $"{phase}: {node.Id} ran out"));
        if (!AllAreUp)
        {
            Violations.Add($"{phase}: a node ended: {NodeProcess.Ends(cluster.Nodes)}");
            return false;
        }

        if (held is not null)
        {
            Violations.Add($"{phase}: the clients have left, and {held}");
        }

        if (!isReached)
        {
            Unjudged.Add($"{phase}: nothing was rejected, so the limit was not reached");
        }

        await FloodCases.CleanUpAsync(cluster);
        if (await cluster.FindLeaderAsync() is var now && now != term)
        {
            Violations.Add($"{phase}: the leader changed, from term {term} to {now}");
        }

        return true;
    }

    private bool AllAreUp => cluster.Nodes.All(static node => node.IsUp);

    private static long MebibytesOf(NodeProcess node) => ProcessState.OwnBytes(node.ProcessId) >> 20;

    private static bool HasReachedLimit(List<FloodClient> clients) =>
        clients.Exists(static client => client.Overloads > 0) || !clients.Exists(static client => client.NeedsOverload);

    /// <returns>What stays reserved; null when all came back.</returns>
    private async Task<string?> DrainAsync()
    {
        string? held = null;
        _ = await Until.IsAsync(
            _bound,
            async () =>
            {
                held = null;
                foreach (var node in cluster.Nodes.Where(static node => node.IsUp))
                {
                    var used = await cluster.ReadBudgetsAsync(node);
                    if (Array.Find(_drained, name => used[name] > Remainder) is { } pool)
                    {
                        held = $"{node.Id} still has {used[pool]} bytes of {pool}";
                        await Task.Delay(TimeSpan.FromMilliseconds(250), stop);
                        break;
                    }
                }

                return held is null;
            }
        );
        return held;
    }
}
