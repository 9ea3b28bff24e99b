using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Calls at a follower find the leader as requests of the HTTP API do.</summary>
public sealed class LeaderCallTests : IAsyncLifetime
{
    private TestNode _leader = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync() => (_leader, _follower) = await TestNode.PairAsync();

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Writes_are_answered_alike_as_proposals_and_as_whole_calls(bool asProposals)
    {
        _follower.Consensus.ForwardsProposals = asProposals;
        var client = new EtcdClient(_follower);

        Assert.Equal(1, (await client.CallAsync<RangeResponse>("KV/Range", Range("a"))).Header.Revision);
        await client.FillAsync(5, 1 << 20);
        var read = await client.CallAsync<TxnResponse>("KV/Txn", Txn(Range("a", "b"), Delete("c", "d")));
        var removed = await client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete("a", "b", before: true));

        Assert.Equal((5, 7), (removed.Deleted, removed.Header.Revision));
        Assert.True(read.Responses[0].ResponseRange.Kvs.Equals(removed.PrevKvs));
        Assert.Equal(
            EtcdStatus.LeaseNotFound,
            await client.FailAsync("KV/Put", new PutRequest(Put("a")) { Lease = 99 })
        );
    }

    [Fact]
    public async Task A_keep_alive_waits_for_the_next_leader_when_the_old_one_is_gone()
    {
        var client = new EtcdClient(_follower);
        var lease = await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600 });
        await _leader.StopAsync();

        var kept = client.CallAsync<LeaseKeepAliveResponse>(
            "Lease/LeaseKeepAlive",
            new LeaseKeepAliveRequest { ID = lease.ID }
        );
        var left = client.CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = lease.ID }
        );
        await Assert.ThrowsAsync<TimeoutException>(() =>
            Task.WhenAny(kept, left).WaitAsync(TimeSpan.FromMilliseconds(300), TestContext.Current.CancellationToken)
        );
        // Otherwise the old leader would still pass its checkpoints of leases to the new one.
        _leader.Consensus.LoseLeader();
        _leader.Consensus.IsCutOff = true;
        _follower.Consensus.Lead();

        Assert.Equal((600, 600), ((await kept).TTL, (await left).GrantedTTL));
    }

    [Fact]
    public async Task A_call_that_needs_a_leader_is_rejected_at_once_long_after_the_last()
    {
        _follower.Consensus.IsCutOff = true;
        _follower.Consensus.LoseLeader();
        TestClock.Current.Advance(TimeSpan.FromSeconds(3));
        await Eventually.HoldsAsync(
            "the node was without a leader for longer than an election",
            () =>
                (
                    _follower.Services.Freshness.Staleness ?? _follower.Time.GetUtcNow() - _follower.Diagnosis.StartedAt
                ).TotalSeconds > 3
        );

        // A call that waited would end at its deadline, with another status.
        var client = new EtcdClient(_follower, ("hasleader", "true"), ("grpc-timeout", "2S"));

        Assert.Equal(Role.Follower, _follower.Consensus.Leadership.Role);
        Assert.Equal(EtcdStatus.NoLeader, await client.FailAsync("KV/Range", Range("a")));
    }
}
