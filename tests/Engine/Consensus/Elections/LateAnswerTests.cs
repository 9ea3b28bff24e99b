using System.Threading.Channels;
using DotNext.Net.Cluster.Consensus.Raft;
using Microsoft.Extensions.Logging;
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

    [Theory]
    [InlineData("n3", false)]
    [InlineData("n2", true)]
    public async Task Late_yes_to_a_pre_vote_is_void_after_an_earlier_rank_has_asked(string rival, bool campaigns)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3, failover: FailoverMode.Automatic);
        var (elector, term) = (cluster.Core.Elector, cluster.LeaderTerm + 1);
        var (asked, yes) = (Channel.CreateUnbounded<VoteKind>(), new TaskCompletionSource<bool>());
        cluster.Peers["n2"].OnVote = _ => throw new PeerUnavailableException("it is down");
        cluster.Peers["n3"].OnVote = request =>
        {
            // A request of n1's own election may still be on its way.
            _ = request.Term >= term && asked.Writer.TryWrite(request.Kind);
            return yes.Task;
        };

        // After the leader n2, the order is n3, n1, n2. The contact counts once n1 has seen its leadership end.
        await cluster.HearOfLeaderAsync(term);
        elector.Evaluate();
        cluster.Core.OnReceivingAppend("n2", term);
        elector.LeaderGone("n2");
        Assert.Equal(VoteKind.PreVote, await asked.Reader.ReadAsync(Cancellation));

        var preVote = new VoteRequest(VoteKind.PreVote, term, cluster.LastIndex, cluster.LeaderTerm);
        await elector.RespondAsync(rival, preVote, Cancellation);
        yes.SetResult(true);

        Assert.Equal(campaigns ? VoteKind.Vote : VoteKind.PreVote, await asked.Reader.ReadAsync(Cancellation));
    }

    [Fact]
    public async Task Deposed_leader_that_campaigns_does_not_call_itself_silent()
    {
        var log = new LogLines { Lowest = LogLevel.Information };
        await using var cluster = await ScriptedCluster.LeadAsync(3, log: log);
        cluster.Core.Elector.Evaluate();

        await cluster.Raft.StepDownAsync(9);
        cluster.Core.Elector.RequestCampaign(isRequested: true);

        await log.WhenLoggedAsync("since this node stopped leading");
        Assert.DoesNotContain(log.Lines, static line => line.Contains("n1 is silent", StringComparison.Ordinal));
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
