using Google.Protobuf;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Leases by etcd's protocol.</summary>
public sealed class LeaseTests
{
    [Fact]
    public async Task A_lease_is_kept_looked_at_and_ended_with_its_keys()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        var lease = await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 60 });
        var key = ByteString.CopyFromUtf8("a");
        await client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = key, Lease = lease.ID });

        await using (var stream = await client.OpenAsync("Lease/LeaseKeepAlive"))
        {
            await stream.SendAsync(new LeaseKeepAliveRequest { ID = lease.ID });
            Assert.Equal((lease.ID, 60), await ReadAsync(stream));
            await stream.SendAsync(new LeaseKeepAliveRequest { ID = 999 });
            Assert.Equal((999, 0), await ReadAsync(stream));
        }

        var left = await client.CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = lease.ID, Keys = true }
        );
        Assert.Equal((60, "a"), (left.GrantedTTL, Assert.Single(left.Keys).ToStringUtf8()));
        Assert.Equal(
            lease.ID,
            Assert
                .Single(
                    (await client.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest())).Leases
                )
                .ID
        );
        await client.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease.ID });
        Assert.Empty((await client.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = key })).Kvs);
        Assert.Equal(
            EtcdStatus.LeaseNotFound,
            await client.FailAsync("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = lease.ID })
        );
        Assert.Equal(
            -1,
            (
                await client.CallAsync<LeaseTimeToLiveResponse>(
                    "Lease/LeaseTimeToLive",
                    new LeaseTimeToLiveRequest { ID = lease.ID }
                )
            ).TTL
        );
    }

    [Fact]
    public async Task A_follower_has_the_leader_keep_a_lease()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var client = new EtcdClient(follower);
        var lease = await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 60 });
        await using var stream = await client.OpenAsync("Lease/LeaseKeepAlive");
        await stream.SendAsync(new LeaseKeepAliveRequest { ID = lease.ID });
        Assert.Equal((lease.ID, 60), await ReadAsync(stream));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Renewals_that_arrive_together_share_a_confirmation(bool atFollower)
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var client = new EtcdClient(atFollower ? follower : leader);
        long[] leases = [await GrantAsync(client, id: 0), 999, await GrantAsync(client, id: 0)];
        long[] ids = [.. Enumerable.Range(0, 600).Select(at => leases[at % 3])];
        await using var stream = await client.OpenAsync("Lease/LeaseKeepAlive");
        var before = leader.Consensus.Confirmed;

        await stream.SendAsync([
            .. ids.SelectMany(id => GrpcFrames.Frame(new LeaseKeepAliveRequest { ID = id }.ToByteArray())),
        ]);
        stream.EndSending();

        foreach (var id in ids)
        {
            Assert.Equal((id, id == 999 ? 0 : 60), await ReadAsync(stream));
        }

        Assert.Equal(EtcdStatus.Ok, await stream.EndAsync());
        Assert.InRange(leader.Consensus.Confirmed - before, 1, 10);
    }

    [Fact]
    public async Task Lease_of_another_cluster_cannot_be_renewed()
    {
        await using var old = await TestNode.LeaderAsync();
        await using var next = await TestNode.LeaderAsync();
        var (id, other) = (await GrantAsync(new EtcdClient(old), id: 0), await GrantAsync(new EtcdClient(next), id: 0));

        var left = await new EtcdClient(next).CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = id }
        );

        Assert.Equal(-1, left.TTL);
        Assert.All(new[] { id, other }, each => Assert.InRange(each, 1, (1L << 53) - 1));
    }

    [Fact]
    public async Task Clients_choose_ids_even_those_that_revisions_are_about_to_have()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        long[] chosen = [7, 9, 1234, long.MaxValue, long.MaxValue - 1];
        foreach (var id in chosen)
        {
            Assert.Equal(id, await GrantAsync(client, id));
        }

        // The revisions 7 and 9 are among these.
        var all = chosen.ToList();
        while (all.Count < 10)
        {
            var granted = await node.SendAsync(
                "POST",
                "/v1/leases",
                """{"ttl":"60s"}""",
                "Content-Type: application/json"
            );
            all.Add(granted.Json.GetProperty("id").GetInt64());
        }

        Assert.Equal(
            all,
            (await client.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest())).Leases.Select(
                lease => lease.ID
            )
        );
        Assert.Equal(10, all.Distinct().Count());
        Assert.Equal(
            EtcdStatus.LeaseExists,
            await client.FailAsync("Lease/LeaseGrant", new LeaseGrantRequest { ID = 7, TTL = 60 })
        );
        Assert.Equal(
            StatusCode.InvalidArgument,
            (await client.FailAsync("Lease/LeaseGrant", new LeaseGrantRequest { ID = -7, TTL = 60 })).Code
        );

        // A row with a time to live has a lease of its own, whatever its revision is.
        var next = node.Store.Applied.Revision + 2;
        await GrantAsync(client, next);
        using var put = await node.Http.PutAsync("/v1/kv/own?ttl=60s", new StringContent("v"));
        Assert.Equal(next, node.Store.Applied.Revision);
        await client.CallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = next });
        Assert.Single(
            (
                await client.CallAsync<RangeResponse>(
                    "KV/Range",
                    new RangeRequest { Key = ByteString.CopyFromUtf8("own") }
                )
            ).Kvs
        );
        Assert.Equal(next, await GrantAsync(client, next));
    }

    [Fact]
    public async Task A_lease_may_last_longer_than_a_timer_can()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        var lease = await client.CallAsync<LeaseGrantResponse>(
            "Lease/LeaseGrant",
            new LeaseGrantRequest { TTL = EtcdLimits.MaxLease }
        );
        var left = await client.CallAsync<LeaseTimeToLiveResponse>(
            "Lease/LeaseTimeToLive",
            new LeaseTimeToLiveRequest { ID = lease.ID }
        );
        Assert.Equal((EtcdLimits.MaxLease, EtcdLimits.MaxLease), (lease.TTL, left.GrantedTTL));
        Assert.Equal(
            EtcdStatus.TooLongLease,
            await client.FailAsync("Lease/LeaseGrant", new LeaseGrantRequest { TTL = EtcdLimits.MaxLease + 1 })
        );
    }

    private static async Task<long> GrantAsync(EtcdClient client, long id) =>
        (
            await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = id, TTL = 60 })
        ).ID;

    private static async Task<(long Id, long Ttl)> ReadAsync(EtcdTestStream stream)
    {
        var answer = await stream.ReadAsync<LeaseKeepAliveResponse>();
        return (answer.ID, answer.TTL);
    }
}
