using Google.Protobuf;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>What etcd's probes and tools hear of a node's health, alarms and version.</summary>
public sealed class UpkeepTests
{
    private const string Healthy = """{"health":"true","reason":""}""";
    private const string NoSpace = """{"health":"false","reason":"ALARM NOSPACE"}""";

    [Theory]
    [InlineData("/health", 503)]
    [InlineData("/health?serializable=true&exclude=NOSPACE", 200)]
    [InlineData("/livez/serializable_read", 200)]
    [InlineData("/livez?exclude=serializable_read", 200)]
    [InlineData("/readyz/linearizable_read", 503)]
    [InlineData("/readyz/serializable_read", 200)]
    [InlineData("/readyz/data_corruption", 200)]
    [InlineData("/readyz?exclude=data_corruption", 503)]
    [InlineData("/readyz?exclude=data_corruption&exclude=linearizable_read", 200)]
    [InlineData("/readyz?exclude=leader", 200)]
    public async Task Without_a_leader_only_probes_that_need_one_fail(string target, int status)
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(200, (await node.GetAsync(target)).Status);
        node.Consensus.LoseLeader();
        Assert.Equal(status, (await node.GetAsync(target)).Status);
    }

    [Fact]
    public async Task A_quota_that_rejects_a_write_is_an_alarm_until_there_is_room()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var client = new EtcdClient(follower);
        _ = await leader.SendAsync("PUT", "/v1/tables/kv", """{"maxBytes":1000}""");
        _ = await client.CallAsync<PutResponse>("KV/Put", Put("a"));
        Assert.Equal(Healthy, (await follower.GetAsync("/health")).Text);

        Assert.Equal(EtcdStatus.NoSpace, await client.FailAsync("KV/Put", Put("b")));
        var id = EtcdHeaders.IdOf(leader.Self.Id);
        Assert.Equal((503, NoSpace), await HealthAsync(follower));
        Assert.Equal((503, NoSpace), await HealthAsync(leader));
        Assert.Equal([(id, AlarmType.Nospace)], await AlarmsAsync(client, new AlarmRequest()));
        Assert.Equal(
            $"memberID:{id} alarm:NOSPACE ",
            Assert.Single((await client.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest())).Errors)
        );
        Assert.Equal(
            (200, 200),
            ((await follower.GetAsync("/health?exclude=NOSPACE")).Status, (await follower.GetAsync("/readyz")).Status)
        );

        var disarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate,
            MemberID = id,
            Alarm = AlarmType.Nospace,
        };
        Assert.Equal([(id, AlarmType.Nospace)], await AlarmsAsync(client, disarm));
        Assert.Equal((200, Healthy), await HealthAsync(follower));

        Assert.Equal(EtcdStatus.NoSpace, await client.FailAsync("KV/Put", Put("b")));
        Assert.Equal((503, NoSpace), await HealthAsync(follower));
        _ = await client.CallAsync<DeleteRangeResponse>(
            "KV/DeleteRange",
            new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a") }
        );
        Assert.Empty(await AlarmsAsync(client, new AlarmRequest()));
    }

    [Fact]
    public async Task A_follower_has_the_alarm_of_its_leaders_low_disk()
    {
        var members = TestNode.Members(2);
        await using var leader = await TestNode.StartAsync(
            members[0],
            members,
            volume: new TestVolume(100L << 30, 1 << 20)
        );
        await using var follower = await TestNode.StartAsync(members[1], members);
        leader.Consensus.Lead();
        follower.Consensus.Follow(leader.Consensus, leader.Self);

        Assert.Equal((503, NoSpace), await HealthAsync(follower));
        var disarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = AlarmType.Nospace };
        Assert.Empty(await AlarmsAsync(new EtcdClient(follower), disarm));
        Assert.Equal(
            [(EtcdHeaders.IdOf(leader.Self.Id), AlarmType.Nospace)],
            await AlarmsAsync(new EtcdClient(follower), new AlarmRequest())
        );
    }

    [Theory]
    [InlineData(null, "3.5.24")]
    [InlineData("3.6.5", "3.6.5")]
    public async Task The_version_is_the_newest_whose_behaviour_nodes_have_or_as_set(string? set, string told)
    {
        await using var node = await TestNode.LeaderAsync(options =>
            set is null ? options : options with { EtcdVersion = new Version(set) }
        );
        Assert.Equal(told, (await node.GetAsync("/version")).Json.GetProperty("etcdserver").GetString());
        Assert.Equal(
            told,
            (await new EtcdClient(node).CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest())).Version
        );
    }

    [Theory]
    [InlineData("")]
    [InlineData("127.0.0.1:7009")]
    [InlineData("unix://127.0.0.1:7009")]
    [InlineData("http://127.0.0.1")]
    [InlineData("http://127.0.0.1:7009/path")]
    public async Task A_member_with_a_malformed_peer_address_is_rejected(string url)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.AnswerToChange = _ => new MembershipResponse.Unknown("it must not come so far");
        Assert.Equal(
            EtcdStatus.BadMemberUrls,
            await new EtcdClient(node).FailAsync("Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { url } })
        );
    }

    private static PutRequest Put(string key) =>
        new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[600]) };

    private static async Task<(int, string)> HealthAsync(TestNode node)
    {
        var answer = await node.GetAsync("/health");
        return (answer.Status, answer.Text);
    }

    private static async Task<List<(ulong, AlarmType)>> AlarmsAsync(EtcdClient client, AlarmRequest request) =>
        [
            .. (await client.CallAsync<AlarmResponse>("Maintenance/Alarm", request)).Alarms.Select(alarm =>
                (alarm.MemberID, alarm.Alarm)
            ),
        ];
}
