using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.Consensus;

/// <summary>A read asks as few voters as a majority needs, and believes only those who follow.</summary>
public sealed class QuorumProbeTests
{
    /// <summary>Set in the flow of a probe, and not in that of the heartbeats which go out beside it.</summary>
    private readonly AsyncLocal<List<string>?> _asked = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(3, 1)]
    [InlineData(4, 2)]
    [InlineData(5, 2)]
    public async Task Probe_asks_just_the_other_voters_of_a_majority(int nodes, int others)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(nodes);
        Answer(cluster, static (peer, request) => peer.Take(request));

        (bool IsProven, List<string> Asked) probe;
        do
        {
            probe = await ProbeAsync(cluster);
        } while (!probe.IsProven);

        Assert.Equal((others, others), (probe.Asked.Count, probe.Asked.Distinct().Count()));
    }

    [Theory]
    [InlineData("later term")]
    [InlineData("lost term")]
    [InlineData("lost log")]
    [InlineData("down")]
    public async Task Voter_that_may_follow_another_leader_proves_nothing(string voter)
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        Answer(
            cluster,
            (peer, request) =>
                voter switch
                {
                    "later term" => peer.Reply(request, HeartbeatResult.Rejected, request.Term + 1),
                    "lost term" => peer.Take(request) with { Recovery = RecoveryStage.TermUnknown },
                    "lost log" => peer.Reply(request, HeartbeatResult.Rejected),
                    _ => throw new PeerUnavailableException("it is down"),
                }
        );

        Assert.False((await ProbeAsync(cluster)).IsProven);
    }

    [Fact]
    public async Task Reads_go_on_while_a_voter_hangs()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var released = new TaskCompletionSource<AppendReply>();
        var hanging = 0;
        foreach (var peer in cluster.Peers.Values)
        {
            peer.OnAppend = request =>
                _asked.Value is not null && Interlocked.Exchange(ref hanging, 1) == 0
                    ? released.Task
                    : Task.FromResult(peer.Take(request));
        }

        _asked.Value = [];
        for (var after = 0; after < 3; after += Volatile.Read(ref hanging))
        {
            Assert.Equal(cluster.LastIndex, await cluster.Proof.GetAsync(Cancellation));
            await Task.Yield();
        }

        released.SetException(new PeerUnavailableException("it is down"));
    }

    private void Answer(ScriptedCluster cluster, Func<ScriptedPeer, AppendRequest, AppendReply> toProbe)
    {
        foreach (var (id, peer) in cluster.Peers)
        {
            peer.OnAppend = request =>
            {
                _asked.Value?.Add(id);
                return Task.FromResult(_asked.Value is null ? peer.Take(request) : toProbe(peer, request));
            };
        }
    }

    /// <summary>Probes until some voter is asked: none is while they are busy or not known to be near.</summary>
    private async Task<(bool IsProven, List<string> Asked)> ProbeAsync(ScriptedCluster cluster)
    {
        var isProven = false;
        List<string> asked = [];
        await Eventually.HoldsAsync(
            "a probe asks some voter",
            async () =>
            {
                _asked.Value = asked = [];
                isProven = await cluster.Core.Probe.TryConfirmLeadershipAsync(cluster.Progress.Committed);
                Assert.False(isProven && asked.Count == 0, "a probe that asks nobody proves nothing");
                return asked.Count > 0;
            }
        );
        return (isProven, asked);
    }
}
