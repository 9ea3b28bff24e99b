using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus;

namespace RaftCluster.Tests.Node.Core.Consistency;

public sealed class HistoryIdTests
{
    private const ulong ClusterId = 77;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task All_members_share_the_id_also_after_a_join_and_a_restart()
    {
        await using var cluster = await TestCluster.StartAsync(3, Beginning);
        var id = await FinalIdAsync(cluster);

        await cluster.JoinAsync("n4", Promotion.Never, Token);
        var done = await cluster.ChangeAsync(new MemberChange.Alter("n4") { Promotion = Promotion.Manual }, Token);
        await cluster["n1"].WaitForAppliedAsync(done.Index, Token);
        await cluster.StopAsync("n1");
        await cluster.StartAsync("n1");

        Assert.NotEqual(ClusterId, id);
        foreach (var node in cluster.Nodes)
        {
            await node.WaitForAppliedAsync(done.Index, Token);
            Assert.Equal(id, node.HistoryId);
        }
    }

    [Fact]
    public async Task Cluster_that_begins_anew_gets_another_id()
    {
        await using var cluster = await TestCluster.StartAsync(1, Beginning);
        var first = await FinalIdAsync(cluster);

        await cluster.StopAsync("n1");
        Directory.Delete(cluster.FolderOf("n1"), recursive: true);
        await cluster.StartAsync("n1");

        Assert.NotEqual(first, await FinalIdAsync(cluster));
    }

    [Fact]
    public async Task Cluster_that_begins_anew_rejects_the_old_session_tokens()
    {
        await using var cluster = await TestCluster.StartAsync(1, Beginning);
        var history = new History(ClusterId, 1);
        var old = (await WriteAsync()).Current.At(1);
        await cluster.StopAsync("n1");
        Directory.Delete(cluster.FolderOf("n1"), recursive: true);
        await cluster.StartAsync("n1");

        var sessions = await WriteAsync();

        Assert.Contains("earlier cluster", sessions.Check(old), StringComparison.Ordinal);
        Assert.Contains("earlier cluster", sessions.Check(history.At(1)), StringComparison.Ordinal);
        Assert.Null(sessions.Check(history.At(0)));
        Assert.Null(sessions.Check(sessions.Current.At(1)));

        async Task<SessionHistory> WriteAsync()
        {
            while (
                await cluster["n1"].ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Token)
                    is not Proposal.Done
            )
            {
                _ = await cluster.LeaderAsync(Token);
            }

            return new SessionHistory(
                history,
                cluster["n1"],
                new RaftCluster.Tests.StateMachine.ModelStore(),
                TimeProvider.System,
                NullLogger.Instance
            );
        }
    }

    [Fact]
    public async Task Upgraded_cluster_keeps_its_cluster_id_as_the_history_id()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var leader = await cluster.LeaderAsync(Token);
        Assert.IsType<Proposal.Done>(await leader.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Token));
        await cluster.StopAsync("n1");
        cluster.Tune = Beginning;
        await cluster.StartAsync("n1");
        Assert.Equal(ClusterId, cluster["n1"].HistoryId);

        Assert.Equal(ClusterId, await FinalIdAsync(cluster));
    }

    [Fact]
    public void Nonce_is_encoded_behind_the_state_version()
    {
        var members = ClusterConfiguration.Initial([TestCluster.NewMember("n1")]).Members;
        var configuration = new ClusterConfiguration(members, 6) { Nonce = 0x8807060504030201 };

        var bytes = ConfigurationCodec.Encode(configuration);

        Assert.Equal("07" + "0600" + "0102030405060788" + "0100", Convert.ToHexString(bytes[..13]));
        Assert.Equal(configuration, ConfigurationCodec.Decode(bytes));
    }

    private static ConsensusOptions Beginning(ConsensusOptions options) =>
        options with
        {
            FirstStateVersion = ConsensusOptions.FirstVersion,
        };

    private static async Task<ulong> FinalIdAsync(TestCluster cluster)
    {
        var raised = await cluster.ChangeAsync(new MemberChange.Raise(EntryCodec.Format), Token);
        return raised.Configuration.HistoryIdIn(ClusterId);
    }
}
