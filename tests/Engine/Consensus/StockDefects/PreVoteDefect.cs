using System.Reflection;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.StockDefects;

/// <summary>
/// Two of three nodes are left. One has the longer log, and the other a later term, from elections that failed.
/// </summary>
public sealed class PreVoteDefect
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, Long]
    [InlineData(2, FailoverMode.Automatic)]
    [InlineData(100_000, FailoverMode.Automatic)]
    [InlineData(100_000, FailoverMode.Manual)]
    public async Task Defect_12_Longest_log_is_elected_though_its_term_is_behind(int terms, FailoverMode mode)
    {
        await using var cluster = TestCluster.Make(3);
        var later = await StopWithShorterLogOfN2Async(cluster) + terms;
        using (var votes = VoteStore.Open(Path.Combine(cluster.FolderOf("n2"), LogFolder.Name)))
        {
            votes.Save(later, "n3"u8);
        }

        cluster.Tune = options => options with { Failover = mode };
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        if (mode == FailoverMode.Manual)
        {
            Assert.IsType<LeadershipResult.Done>(await cluster["n1"].FailOverAsync(Cancellation));
        }

        Assert.Equal("n1", (await cluster["n2"].WaitForLeaderAsync(Cancellation)).Id);
        Assert.InRange(cluster["n1"].Status.Term, later + 1, long.MaxValue);
        await cluster["n2"].WaitForRevisionAsync(1, Cancellation);
    }

    [Theory]
    [InlineData(1, PreVoteResult.RejectedByFollower)]
    [InlineData(3, PreVoteResult.Accepted)]
    public async Task Defect_12_The_library_rejects_the_longest_log_for_its_term(long term, PreVoteResult expected)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        await cluster.HearOfLeaderAsync(term: 3);
        cluster.Raft.ForgetLeaderContact();
        IClusterMember candidate = cluster.Raft.Members.First(member => member.IsRemote);
        object[] question = [candidate.Id, term + 1, cluster.LastIndex + 1, 1L, 0, Cancellation];

        var handler = typeof(RaftNode).GetMethod(
            "PreVoteAsync",
            BindingFlags.Instance | BindingFlags.NonPublic,
            Type.GetTypeArray(question)
        )!;
        var answer = await (ValueTask<Result<PreVoteResult>>)handler.Invoke(cluster.Raft, question)!;

        Assert.Equal(expected, answer.Value);
    }

    /// <returns>The term of all three nodes.</returns>
    private static async Task<long> StopWithShorterLogOfN2Async(TestCluster cluster)
    {
        // No pause of a busy machine changes the leader here.
        cluster.Tune = options =>
            options with
            {
                Failover = FailoverMode.Manual,
                ElectionTimeout = TimeSpan.FromSeconds(20),
            };
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id);
        }

        await cluster.ElectFirstAsync("n1", Cancellation);
        await cluster.StopAsync("n2");
        var done = Assert.IsType<Proposal.Done>(
            await cluster["n1"].ProposeAsync(TestCluster.Put("k", "v"), Durability.Quorum, Cancellation)
        );
        await cluster.StopAsync("n3");
        await cluster.StopAsync("n1");
        return done.Term;
    }
}
