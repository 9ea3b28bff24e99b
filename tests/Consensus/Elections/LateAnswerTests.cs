using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Messages that come late, or from a node that has forgotten its promises.</summary>
public sealed class LateAnswerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Later_term_deposes_the_leader_though_it_comes_after_the_majority()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var far = cluster.Peers["n3"];
        far.OnAppend = async request =>
        {
            // A round of n1 and n2 ends first.
            await cluster.Proof.GetAsync(Cancellation);
            return far.Reply(request, HeartbeatResult.Rejected, term: 9);
        };

        while (cluster.Raft.IsLeading)
        {
            await cluster.Core.KnownLeader.Watch.WaitForChangeAsync(
                cluster.Core.KnownLeader.Leader,
                TimeSpan.FromSeconds(1),
                Cancellation
            );
        }

        Assert.Equal(9, cluster.Raft.Term);
    }

    [Fact]
    public async Task Deposed_leader_does_not_lead_again_by_giving_a_vote()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        foreach (var peer in cluster.Peers.Values)
        {
            peer.OnAppend = _ => throw new PeerUnavailableException("it is down");
        }

        while (await cluster.Proof.GetAsync(Cancellation) is not null || cluster.Raft.IsLeading)
        {
            await Task.Yield();
        }

        await cluster.Raft.StepDownAsync(9);
        var request = new VoteRequest(VoteKind.Vote, 9, cluster.LastIndex, cluster.LeaderTerm);
        Assert.Equal(1, (await cluster.Core.Elector.RespondAsync("n2", request, Cancellation)).Response);

        Assert.False(cluster.Raft.IsLeading);
    }

    [Theory]
    [InlineData(HeartbeatResult.Replicated)]
    [InlineData(HeartbeatResult.Rejected)]
    public async Task Voter_that_lost_its_term_confirms_no_leader(HeartbeatResult result)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var wiped = cluster.Peers["n3"];
        wiped.OnAppend = request =>
            Task.FromResult(wiped.Reply(request, result) with { Recovery = RecoveryStage.TermUnknown });
        Assert.NotNull(await cluster.Proof.GetAsync(Cancellation));

        cluster.Peers["n2"].OnAppend = _ => throw new PeerUnavailableException("it is down");

        Assert.Null(await cluster.Proof.GetAsync(Cancellation));
    }

    [Fact]
    public async Task Deposed_leaders_request_does_not_undo_a_change_of_the_members()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var near = cluster.Peers["n2"];
        var never = new TaskCompletionSource();
        cluster.Peers["n3"].OnAppend = async request =>
        {
            await never.Task;
            return default;
        };
        near.OnAppend = async request =>
        {
            // After the new list is adopted, and before its entry is appended.
            if (cluster.Core.Peers.Find("n4") is not null && cluster.Newest.Index == 0)
            {
                await cluster.HearOfLeaderAsync(term: 0);
            }

            return near.Take(request);
        };

        var add = new MemberChange.Add(Members.Of(4)[3], Promotion.Manual);
        Assert.IsType<MembershipResponse.Done>(await cluster.Core.ChangeMembersAsync(add, Cancellation));

        Assert.NotNull(cluster.Core.Peers.Find("n4"));
    }
}
