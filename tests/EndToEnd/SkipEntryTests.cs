using System.Text.RegularExpressions;
using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A bug ends every node at one entry. <c>RAFTCLUSTER_TEST_NODE</c> must name a node with mutants.</summary>
[Long]
public sealed partial class SkipEntryTests
{
    private const int Rows = 100;

    [Theory, InlineData("throw-while-applying"), InlineData("assert-while-applying")]
    public async Task Last_line_leads_to_a_cluster_with_every_acknowledged_write(string mutant)
    {
        var program = Environment.GetEnvironmentVariable("RAFTCLUSTER_TEST_NODE") ?? "";
        Assert.SkipUnless(program.Contains("/Chaos/", StringComparison.Ordinal), "needs the build with mutants");
        var bug = new Dictionary<string, string> { ["RAFTCLUSTER_MUTANT"] = mutant };
        await using var cluster = await TestCluster.StartAsync(3);
        await TestCluster.KillAsync(cluster.Nodes);
        cluster.Nodes.ToList().ForEach(node => node.Start(bug));
        var leader = await cluster.LeaderAsync();
        for (var row = 0; row < Rows; row++)
        {
            Assert.Equal(201, (await leader.Client.PutAsync($"{row}", "kept")).Status);
        }

        await Assert.ThrowsAsync<HttpRequestException>(() => leader.Client.PutAsync("bad", mutant));
        Assert.Equal(ExitCode.Internal, await leader.EndAsync());
        var entry = Advice().Match(leader.Log.Errors[^1]).Groups[1].Value;
        await Eventually.HoldsAsync("no majority is left", () => cluster.Nodes.Count(node => node.IsUp) < 2);
        await TestCluster.KillAsync([.. cluster.Nodes.Where(node => node.IsUp)]);

        string[] recover = ["recover", "--data", leader.Settings.Data, "--i-accept-data-loss"];
        var start = NodeProcess.Program.With(recover);
        (start.Environment["RAFTCLUSTER_MUTANT"], start.RedirectStandardError) = (mutant, true);
        using var withoutSkip = System.Diagnostics.Process.Start(start)!;
        var refusal = await withoutSkip.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        Assert.Contains($"--skip-entry {entry}; nothing was changed", refusal, StringComparison.Ordinal);
        (await RaftctlRun.OfAsync(cluster.Nodes, [.. recover, "--skip-entry", entry])).Succeeds();

        await using var recovered = new NodeProcess(leader.Settings with { Members = null });
        var fresh = TestCluster.NewSettings("n4", Path.Combine(cluster.Folder, "n4"), []);
        await using var joined = new NodeProcess(fresh with { Join = recovered.Settings.Http });
        foreach (var node in (NodeProcess[])[recovered, joined])
        {
            node.Start(bug);
            await node.ReadyAsync();
            var counted = await node.Client.SendAsync(HttpMethod.Get, "/v1/kv?count=true", body: null);
            Assert.Equal(Rows, counted.Json.GetProperty("count").GetInt32());
        }
    }

    [GeneratedRegex(@"raftctl recover --skip-entry (\d+)")]
    private static partial Regex Advice();
}
