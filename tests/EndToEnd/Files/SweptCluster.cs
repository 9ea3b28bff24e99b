using System.Globalization;
using System.Text.Json;
using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

public enum Victims
{
    SingleNode,
    Follower,
    Leader,
    AllNodes,
}

/// <summary>Runs one file fault after another, each on a fresh copy of the same crashed cluster.</summary>
internal sealed class SweptCluster(TestCluster cluster, Victims affected)
{
    public static readonly string[] Options = ["--snapshot-log", "1MiB", "--keep-log", "0", "--scrub-interval", "1s"];

    private readonly KnownRows _prepared = new();
    private NodeProcess _leader = cluster.Nodes[0];

    public SortedDictionary<string, string> Kinds => FileFaults.KindsIn(CopyOf(_leader, "newer"));

    private bool HasIntactNodes => affected is Victims.Follower or Victims.Leader;

    /// <summary>Leaves two copies of each directory. In the newer one, some rows are only in the logs.</summary>
    public async Task PrepareAsync()
    {
        await KnownRows.CreateTableAsync(_leader);
        await AgeAsync("older");
        await StopAsync();
        Save("older");
        await StartAsync();
        await AgeAsync("newer");
        await TestCluster.KillAsync(cluster.Nodes);
        Save("newer");
    }

    /// <returns>What the affected nodes did.</returns>
    public async Task<string> RunAsync(string kind, FileFault fault, bool isRunning)
    {
        await ResetAsync();
        var rows = new KnownRows(_prepared);
        if (isRunning)
        {
            await StartAsync();
            await rows.WriteAsync(_leader, "before");
        }

        NodeProcess[] victims = affected switch
        {
            Victims.Follower => [cluster.Others(_leader).First()],
            Victims.Leader => [_leader],
            _ => [.. cluster.Nodes],
        };
        var paths = victims.ToDictionary(node => node, node => Inject(node, kind, fault));
        if (isRunning)
        {
            await UseAsync(victims, rows);
        }

        // No node can tell this from a first start, or from a snapshot of its disk.
        var isUndetectable = !HasIntactNodes && kind == FileFaults.Root && fault != FileFault.Unreadable;
        var outcome = isUndetectable ? "exits" : await RestartAsync(victims, rows);
        var hasFailed = outcome == "exits" || (outcome != "serves" && affected == Victims.SingleNode);
        if (hasFailed && !HasIntactNodes && (!isRunning || isUndetectable))
        {
            await StopAsync();
            foreach (var (node, path) in paths.Where(one => one.Value is not null))
            {
                FileFaults.Delete(path!);
                Directory.Move(CopyOf(node, "saved"), path!);
            }

            cluster.StartAll();
            await rows.RequireAsync(victims[0]);
        }

        return outcome;
    }

    private static string CopyOf(NodeProcess node, string name) => $"{node.Settings.Data}-{name}";

    private static string? Inject(NodeProcess node, string kind, FileFault fault)
    {
        // Otherwise the node could repair or remove the file halfway through.
        var isRunning = node.IsUp;
        if (isRunning)
        {
            node.Pause();
        }

        var path = FileFaults.KindsIn(node.Settings.Data).GetValueOrDefault(kind);
        path = path is not null && fault.AppliesTo(path) ? path : null;
        if (path is not null)
        {
            fault.Inject(
                path,
                FileFaults.KindsIn(CopyOf(node, "older")).GetValueOrDefault(kind),
                CopyOf(node, "saved")
            );
        }

        if (isRunning)
        {
            node.Resume();
        }

        return path;
    }

    private static async Task<double> MetricAsync(NodeProcess node, string name) =>
        ((await KnownRows.TrySendAsync(node, "/metrics"))?.Text ?? "")
            .Split('\n')
            .Where(line => line.StartsWith($"raftcluster_{name} ", StringComparison.Ordinal))
            .Sum(line => double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture));

    private static async Task CheckExitAsync(NodeProcess node)
    {
        var code = await node.EndAsync();
        Assert.True(
            code is ExitCode.Ok or ExitCode.DataFolder or ExitCode.Disk or ExitCode.Corrupt,
            $"exit code {code}"
        );
        Assert.DoesNotContain(node.Log.Errors, line => line.Contains("/proc/self/fd", StringComparison.Ordinal));
        Assert.True(
            code == ExitCode.Ok || node.Log.Errors[^1].Contains(node.Settings.Data, StringComparison.Ordinal),
            "its last line names no file"
        );
    }

    /// <summary>Writes, waits for a pass of scrubbing, takes a backup, and stops all nodes.</summary>
    private async Task UseAsync(NodeProcess[] victims, KnownRows rows)
    {
        const string Scrubbed = "scrub_last_success_timestamp_seconds";
        var node = victims[0];
        await (
            HasIntactNodes ? rows.WriteAsync(cluster.Others(node).First(), "after") : rows.TryWriteAsync(node, "after")
        );

        // The first pass that ends may have begun before the fault.
        var passes = new HashSet<double>();
        await Eventually.HoldsAsync(
            "scrubbing ends",
            async () =>
                !node.IsUp
                || await MetricAsync(node, "scrub_damaged") > 0
                || (passes.Add(await MetricAsync(node, Scrubbed)) && passes.Count > 2)
        );
        if (
            node.IsUp
            && await RaftctlRun.OfAsync([node], "backup", "save", CopyOf(node, "backup"), "--json", "--timeout", "3s")
                is { ExitCode: 0 } saved
        )
        {
            using var report = JsonDocument.Parse(saved.Out);
            Assert.True(report.RootElement.GetProperty("revision").GetInt64() >= rows.Revision, "the backup is old");
            (await RaftctlRun.OfAsync([node], "backup", "verify", CopyOf(node, "backup"))).Succeeds();
        }

        await StopAsync();
        await Task.WhenAll(victims.Select(CheckExitAsync));
    }

    private async Task<string> RestartAsync(NodeProcess[] victims, KnownRows rows)
    {
        cluster.StartAll();
        await Task.WhenAll(cluster.Nodes.Except(victims).Select(rows.RequireAsync));
        return await Eventually.HasAsync(
            "the node serves, exits or says what it lacks",
            async () =>
            {
                if (Array.Find(victims, node => !node.IsUp) is { } exited)
                {
                    await CheckExitAsync(exited);
                    return "exits";
                }

                if (await rows.AreServedAsync(victims[0]))
                {
                    return "serves";
                }

                return !HasIntactNodes && await NeedsRecoveryAsync(victims[0]) ? "needs a recovery" : null;
            }
        );
    }

    private static async Task<bool> NeedsRecoveryAsync(NodeProcess node) =>
        (await KnownRows.TrySendAsync(node, "/readyz"))?.Text.Contains("rebuilding", StringComparison.Ordinal) == true
        || await MetricAsync(node, "leaderless_incomplete_tables") > 0;

    /// <summary>Changes the members, and has all nodes truncate their logs.</summary>
    private async Task AgeAsync(string name)
    {
        await _prepared.WriteAsync(_leader, $"{name}-flushed");
        var absent = TestCluster.NewSettings(name, data: "", []);
        var member = $$"""{"id":"{{name}}","url":"{{absent.Url}}","peer":"{{absent.Peer}}"}""";
        Assert.Equal(201, (await _leader.Client.SendAsync(HttpMethod.Post, "/v1/members", member)).Status);
        await TestCluster.RemoveMemberAsync(_leader.Client, $"{name}?dead=true");
        var index = (await _leader.ViewAsync())!.Applied;
        var random = new Random(1);
        for (var part = 0; part < 4; part++)
        {
            Assert.Equal(201, (await _leader.Client.PutAsync($"{name}{part}", random.GetHexString(600_000))).Status);
        }

        foreach (var node in cluster.Nodes)
        {
            await Eventually.HoldsAsync(
                "the log is truncated",
                async () => await MetricAsync(node, "log_first_index") > index
            );
        }

        await _prepared.WriteAsync(_leader, $"{name}-logged");
    }

    private async Task StartAsync()
    {
        cluster.StartAll();
        await cluster.ReadyAsync();
        _leader = await cluster.LeaderAsync();
    }

    private async Task StopAsync() => await Task.WhenAll(cluster.Awake.ToList().Select(node => node.StopAsync()));

    private void Save(string name)
    {
        foreach (var node in cluster.Nodes)
        {
            FileFaults.Copy(node.Settings.Data, CopyOf(node, name));
        }
    }

    private async Task ResetAsync()
    {
        await TestCluster.KillAsync([.. cluster.Nodes.Where(node => node.IsUp)]);
        foreach (var node in cluster.Nodes)
        {
            Array.ForEach([node.Settings.Data, CopyOf(node, "saved"), CopyOf(node, "backup")], FileFaults.Delete);
            FileFaults.Copy(CopyOf(node, "newer"), node.Settings.Data);
        }
    }
}
