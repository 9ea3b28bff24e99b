using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Tests.Client;

namespace RaftCluster.Tests.Node.Http.Forwarding;

/// <summary>A follower gives up on a leader that was replaced, and repeats what is safe to repeat.</summary>
public sealed class ReplacedLeaderTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("/v1/kv/a", "Idempotency-Key: k", false, 201)]
    [InlineData("/v1/locks/a?owner=x&wait=10m", "Accept: */*", false, 200)]
    [InlineData("/v1/kv/a", "Accept: */*", false, 504)]
    [InlineData("/v1/kv/a", "Idempotency-Key: k", true, 504)]
    public async Task Request_to_a_silent_leader_ends_when_another_leads(
        string target,
        string header,
        bool isNextOverloaded,
        int status
    )
    {
        var (leader, follower) = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(30) });
        await using var first = leader;
        await using var second = follower;
        using var replaced = new CancellationTokenSource();
        var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var thawed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        follower.Consensus.Replaced = replaced.Token;
        follower.Consensus.Answer = _ => isNextOverloaded ? new Proposal.Overloaded() : null;
        leader.Consensus.BeforeProposal = () =>
        {
            reached.TrySetResult();
            return thawed.Task;
        };
        var sent = follower.SendAsync("PUT", target, null, header);
        await reached.Task.WaitAsync(Cancellation);

        leader.Consensus.LoseLeader();
        follower.Consensus.Lead();
        await replaced.CancelAsync();

        var response = await sent;
        thawed.SetResult();
        Assert.Equal(status, response.Status);
        Assert.Equal(status == 504 ? 0 : 1, follower.Consensus.Proposed);
        Assert.True(status != 504 || response.Outcome == "unknown");
    }

    [Fact]
    public async Task Leader_counts_as_replaced_only_once_another_is_known()
    {
        var members = TestNode.Members(2);
        Member? known = members[0];
        var replacement = new LeaderReplacement(() => known, new VirtualTime());
        var first = replacement.WhenReplaced(members[0]);

        known = null;
        replacement.Refresh();
        Assert.Equal(first, replacement.WhenReplaced(members[0]));
        Assert.False(first.IsCancellationRequested);

        known = members[1];
        replacement.Refresh();
        var ended = new TaskCompletionSource();
        await using var registration = first.Register(ended.SetResult);
        await ended.Task.WaitAsync(Cancellation);
        Assert.True(replacement.WhenReplaced(members[0]).IsCancellationRequested);
        Assert.False(replacement.WhenReplaced(members[1]).IsCancellationRequested);
    }
}
