using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A recovery loses nothing to a read replica, and leaves none behind that serves the old history.</summary>
[Long]
public sealed class ReadReplicaRecoveryTests : ClusterTests
{
    [Fact]
    public async Task Replica_loses_no_leaderless_row_and_ends_with_its_history()
    {
        var leader = await Cluster.LeaderAsync();
        var stale = Cluster.Others(leader).First();
        await leader.Client.SendAsync(HttpMethod.Put, "/v1/tables/t", """{"leaderless":{}}""");
        Assert.InRange((await stale.Client.SendAsync(HttpMethod.Put, "/v1/tables/t/rows/a", "{}")).Status, 200, 201);
        await using var stopped = await StartReplicaAsync("r1", leader);
        await using var running = await StartReplicaAsync("r2", stale);
        await stale.StopAsync();
        await leader.Client.PutAsync("newer", "1");
        await Eventually.HoldsAsync(
            "the replica has the write",
            async () => (await stopped.Client.GetAsync("newer", ("Raft-Consistency", "local"))).Status == 200
        );
        await Task.WhenAll(Cluster.Others(stale).Append(stopped).Select(node => node.KillAsync()));

        // Without --i-accept-data-loss it only shows that the voter's leaderless row would be merged.
        var both = await RaftctlRun.OfAsync(
            Cluster.Nodes,
            ["recover", "--data", $"{stale.Settings.Data},{stopped.Settings.Data}"]
        );
        Assert.Contains("leaderless 1 of its rows", both.Succeeds().Out, StringComparison.Ordinal);

        (await RecoverAsync(stale.Settings.Data)).Succeeds();
        await using var recovered = new NodeProcess(stale.Settings with { Members = null });
        recovered.Start();
        Assert.Equal(RaftCluster.Node.ExitCode.DataFolder, await running.EndAsync());
    }

    private async Task<NodeProcess> StartReplicaAsync(string id, NodeProcess member)
    {
        var settings = TestCluster.NewSettings(id, Path.Combine(Cluster.Folder, id), ["--replica"]);
        var replica = new NodeProcess(settings with { Join = member.Settings.Http });
        replica.Start();
        await replica.ReadyAsync();
        return replica;
    }

    private Task<RaftctlRun> RecoverAsync(string data) =>
        RaftctlRun.OfAsync(Cluster.Nodes, ["recover", "--data", data, "--i-accept-data-loss"]);
}
