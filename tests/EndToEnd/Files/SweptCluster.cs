using RaftCluster.Node.Tools.Offline;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

internal enum Victims
{
    AllNodes,
    Leader,
    Follower,
    SingleNode,
}

/// <summary>A crashed cluster with every kind of file, of which each case gets a fresh copy.</summary>
internal sealed class SweptCluster(TestCluster cluster, Victims affected)
{
    public static readonly string[] Aging = ["--snapshot-log", "1MiB", "--keep-log", "0"];

    private const string Recipient = "age1x6uek99k6cs0gdygtf7dr6qvdkf94xduj7n6vwypt20z0kl3caas84zxlh";

    public KnownRows Rows { get; } = new();

    public TestCluster Cluster => cluster;

    public NodeProcess[] Affected => affected == Victims.AllNodes ? [.. cluster.Nodes] : [First];

    public NodeProcess First => cluster.Nodes[0];

    private NodeProcess Leader => cluster.Nodes[affected == Victims.Follower ? 1 : 0];

    private string Recipients => Path.Combine(cluster.Folder, "recipients");

    public static string CopyOf(NodeProcess node, string name) => $"{node.Settings.Data}-{name}";

    /// <summary>Runs <c>recover</c>, which must succeed.</summary>
    public static async Task RecoverAsync(IEnumerable<NodeProcess> nodes, params string[] options)
    {
        using var said = new StringWriter();
        var data = string.Join(',', nodes.Select(node => node.Settings.Data));
        var code = await RecoverCommand.RunAsync(["--data", data, "--i-accept-data-loss", .. options], said, said);
        Assert.True(code == 0, $"recover: {said}");
    }

    /// <summary>Leaves two copies of each directory. In the newer one, some rows are only in the logs.</summary>
    public async Task PrepareAsync()
    {
        await File.WriteAllTextAsync(Recipients, Recipient);
        await KnownRows.CreateTableAsync(First);
        await Rows.WriteAsync(First, "first");
        await RebuildOrRecoverAsync();
        await AgeAsync("older");
        Save("older");
        cluster.Nodes.ToList().ForEach(node => node.StartWith(Aging));
        await AgeAsync("newer");

        Start(scrubs: false);
        await cluster.ReadyAsync();
        await ElectAsync();
        await FillAsync(NodeClient.Row("filler"), count: 3);
        await Eventually.HoldsAsync(
            "a token is created, which only the journal of access changes and the log have",
            async () =>
                await KnownRows.TrySendAsync(First, "/v1/tokens/app", """{"role":"read"}""") is { Status: < 300 }
        );
        await Rows.WriteAsync(First, "logged");
        await cluster.SameStateAsync(Rows.Revision);
        await Eventually.HoldsAsync(
            "a backup is stored",
            () => File.Exists(Path.Combine(First.Settings.Data, "backup-recipients.sha256"))
        );
        if (affected == Victims.Follower)
        {
            Assert.Equal(200, (await First.Client.SendAsync(HttpMethod.Post, "/v1/cluster/drain", null)).Status);
        }

        await TestCluster.KillAsync(cluster.Nodes);
        Save("newer");
    }

    /// <summary>Starts the nodes that do not run. They no longer truncate their logs.</summary>
    public void Start(bool scrubs)
    {
        foreach (var node in cluster.Nodes.Where(node => !node.IsUp))
        {
            var backups = Path.Combine(node.Settings.Data, "backups");
            node.StartWith([
                .. "--snapshot-log 4MiB --election-timeout 1s --heartbeat-interval 250ms".Split(' '),
                .. scrubs && Affected.Contains(node) ? ["--scrub-interval", "1s"] : (string[])[],
                .. node == First ? ["--backup-folder", backups, "--backup-recipients", Recipients] : (string[])[],
            ]);
        }
    }

    /// <summary>Gives the affected node its role.</summary>
    public Task ElectAsync() =>
        Eventually.HoldsAsync(
            $"{Leader.Id} leads",
            async () =>
                await cluster.LeaderAsync() is var now
                && (
                    now == Leader
                    || await now.Client.SendAsync(HttpMethod.Post, "/v1/cluster/leader", $$"""{"to":"{{Leader.Id}}"}""")
                        is { Status: 200 }
                )
        );

    public Task KillAsync() => Task.WhenAll(cluster.Nodes.Select(node => EndAsync(node, node.SendKill)));

    public static Task StopAsync(IEnumerable<NodeProcess> nodes) =>
        Task.WhenAll(nodes.Select(node => EndAsync(node, () => Signals.Send(node.ProcessId, Signal.Terminate))));

    public async Task ResetAsync()
    {
        await KillAsync();
        foreach (var node in cluster.Nodes)
        {
            Array.ForEach([node.Settings.Data, CopyOf(node, "saved")], FileFaults.Delete);
            Directory.CreateDirectory(CopyOf(node, "saved"));
            FileFaults.Copy(CopyOf(node, "newer"), node.Settings.Data);
        }
    }

    private static async Task EndAsync(NodeProcess node, Action signal)
    {
        // It may exit by itself at any moment.
        _ = node.IsUp ? Record.Exception(signal) : null;
        await node.EndAsync();
    }

    /// <summary>Both leave kinds of files that other nodes lack.</summary>
    private async Task RebuildOrRecoverAsync()
    {
        await StopAsync([First]);
        if (affected == Victims.SingleNode)
        {
            await RecoverAsync([First]);
        }

        First.StartWith(affected == Victims.SingleNode ? Aging : [.. Aging, "--rebuild"]);
        await First.ReadyAsync();
        if (affected == Victims.SingleNode && new Search().Time is not null)
        {
            // The leaderless log is truncated at 32 MiB, which takes too long for a sample.
            await FillAsync($"{KnownRows.Table}/rows/filler", count: 85);
            Assert.True(
                (await First.Client.SendAsync(HttpMethod.Delete, $"{KnownRows.Table}/rows/filler", null)).Status < 300
            );
        }
    }

    /// <summary>Changes the members, has all nodes truncate their logs, and stops them.</summary>
    private async Task AgeAsync(string name)
    {
        await cluster.ReadyAsync();
        await Rows.WriteAsync(First, name);
        var absent = TestCluster.NewSettings(name, data: "", []);
        var member = $$"""{"id":"{{name}}","url":"{{absent.Url}}","peer":"{{absent.Peer}}"}""";
        await Eventually.HoldsAsync(
            "a member is added",
            async () =>
                await First.Client.SendAsync(HttpMethod.Post, "/v1/members", member)
                    is { Status: < 300 }
                        or { Code: "member-exists" }
        );
        await TestCluster.RemoveMemberAsync(First.Client, $"{name}?dead=true");
        var index = (await First.ViewAsync())!.Applied;
        await FillAsync(NodeClient.Row("filler"), count: 6);
        foreach (var node in cluster.Nodes)
        {
            await Eventually.HoldsAsync(
                "the log is truncated",
                async () => (await KnownRows.MetricsAsync(node))("log_first_index") > index
            );
        }

        await StopAsync(cluster.Nodes);
    }

    private async Task FillAsync(string path, int count)
    {
        var value = $$"""{"text":"{{new string('x', 400_000)}}"}""";
        for (var written = 0; written < count; written++)
        {
            await Eventually.HoldsAsync(
                "the log grows",
                async () => (await First.Client.SendAsync(HttpMethod.Put, path, value)).Status < 300
            );
        }
    }

    private void Save(string name)
    {
        foreach (var node in cluster.Nodes)
        {
            FileFaults.Copy(node.Settings.Data, CopyOf(node, name));
        }
    }
}
