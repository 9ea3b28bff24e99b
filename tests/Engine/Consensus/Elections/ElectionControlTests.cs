using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>The library's private parts that are reached, on the pinned version.</summary>
public sealed class ElectionControlTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_leader_heard_a_moment_ago_can_be_forgotten()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        await cluster.HearOfNewLeaderAsync(cluster.LastIndex, payload: null, isCommitted: false);
        Assert.True(ElectionControl.HasRecentLeaderContact(cluster.Raft));

        ElectionControl.ForgetLeaderContact(cluster.Raft);

        Assert.False(ElectionControl.HasRecentLeaderContact(cluster.Raft));
    }

    [Fact]
    public async Task A_follower_can_name_no_leader_until_it_hears_one_again()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        await cluster.HearOfNewLeaderAsync(cluster.LastIndex, payload: null, isCommitted: false);

        ElectionControl.ForgetLeader(cluster.Raft);

        Assert.Null(cluster.Raft.Leader);
        await cluster.HearOfLeaderAsync(cluster.Raft.Term);
        Assert.Equal("n2", cluster.Raft.Leader?.Member.Id);
    }

    /// <summary>The library's clock begins when the machine does.</summary>
    [Fact]
    public async Task Leader_can_be_forgotten_on_a_machine_that_has_just_booted()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        // A leader would count each of its own heartbeats as contact.
        await cluster.HearOfNewLeaderAsync(cluster.LastIndex, payload: null, isCommitted: false);
        var up = TimeSpan.FromMilliseconds(Math.Min(Environment.TickCount64, int.MaxValue / 2));
        ElectionControl.Restore(cluster.Raft, up * 2);

        ElectionControl.ForgetLeaderContact(cluster.Raft);

        Assert.False(ElectionControl.HasRecentLeaderContact(cluster.Raft));
    }

    [Fact]
    public async Task A_follower_stands_at_once_and_keeps_its_timeout()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        await cluster.HearOfNewLeaderAsync(cluster.LastIndex, payload: null, isCommitted: false);
        var usual = TimeSpan.FromMinutes(2);
        Assert.False(cluster.Raft.IsLeading);

        await cluster.StandAsync();

        await cluster.Raft.WaitForLeadershipAsync(Cancellation).WaitAsync(usual / 2, Cancellation);
        Assert.Equal(usual, ElectionControl.TimeoutOf(cluster.Raft));
    }

    /// <summary>
    /// The library resumes following when a heartbeat arrives between the end of its timer and the election.
    /// </summary>
    [Fact]
    public async Task A_leader_that_hands_over_does_not_stop_its_heir_by_a_sign_of_life()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        for (var round = 0; round < 200; round++)
        {
            await cluster.HearOfNewLeaderAsync(cluster.LastIndex, payload: null, isCommitted: false);
            var term = cluster.Raft.Term;
            var signs = Enumerable
                .Range(0, 4)
                .Select(_ =>
                    Task.Run(
                        async () =>
                        {
                            while (cluster.Raft.Term == term)
                            {
                                await cluster.HearOfLeaderAsync(term);
                            }
                        },
                        Cancellation
                    )
                )
                .ToList();

            await cluster.StandAsync();

            await Task.WhenAll(signs).WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
            await cluster.Raft.WaitForLeadershipAsync(Cancellation).WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
        }
    }

    [Fact]
    public async Task A_leader_that_is_told_to_stand_goes_on_leading()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var term = cluster.LeaderTerm;

        await cluster.Raft.CampaignAsync(term, Cancellation);

        Assert.True(cluster.Raft.LeadsWithCommit);
        Assert.Equal(term, cluster.LeaderTerm);
    }
}
