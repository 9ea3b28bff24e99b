using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Damage in rows that nobody reads.</summary>
public sealed class ScrubTests : ClusterTests
{
    [Fact, Long]
    public async Task Damaged_node_is_reported_and_heals_without_a_person()
    {
        var leader = await Cluster.LeaderAsync();
        var (hurt, away) = (Cluster.Others(leader).First(), Cluster.Others(leader).Last());
        var value = new Random(1).GetHexString(50_000);
        foreach (var key in (string[])["a", "b", "c"])
        {
            Assert.Equal(201, (await leader.Client.PutAsync(key, value)).Status);
        }

        await Cluster.SameStateAsync(3);
        Assert.Equal(0, await hurt.StopAsync());
        hurt.StartWith([.. hurt.Settings.Options, "--scrub-interval", "1s", "--restart-after-damage"]);
        await hurt.ReadyAsync();
        await away.KillAsync();

        var file = BitRot.FlipRows(Path.Combine(hurt.Settings.Data, "store"), 0.5);

        await hurt.SaysAsync("(scrub) found corruption");
        var metrics = await hurt.Client.SendAsync(HttpMethod.Get, "/metrics", body: null);
        Assert.Contains("raftcluster_scrub_damaged 1", metrics.Text, StringComparison.Ordinal);
        var doctor = await RaftctlRun.OfAsync([leader, hurt], "doctor", "--json");
        Assert.Contains(file, doctor.Out, StringComparison.Ordinal);

        away.Start();
        await hurt.SaysAsync("has rebuilt its rows from its log");
        await hurt.ReadyAsync();
        Assert.Equal(value, (await hurt.Client.GetAsync("b", ("Raft-Consistency", "local"))).Text);
        Assert.Equal(0, await hurt.StopAsync());
    }
}
