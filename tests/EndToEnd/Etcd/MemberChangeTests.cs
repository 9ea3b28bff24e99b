using Google.Protobuf;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.EndToEnd.Etcd;

[Long]
public sealed class MemberChangeTests : ClusterTests
{
    private protected override int Count => 1;

    [Fact]
    public async Task A_learner_is_promoted_and_removed_by_a_client_of_etcd()
    {
        var learner = await Cluster.JoinAsync(Cluster.Nodes[0], "--promote", "manual");
        using HttpClient toFirst = EtcdClient.Connect(Cluster.Nodes[0].Settings.Http),
            toLearner = EtcdClient.Connect(learner.Settings.Http);
        var (first, second, id) = (new EtcdClient(toFirst), new EtcdClient(toLearner), EtcdHeaders.IdOf(learner.Id));
        var members = (
            await first.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())
        ).Members;

        await AnswersAsync(second, "Remove", new MemberRemoveRequest { ID = 7 }, EtcdStatus.MemberNotFound);
        await AnswersAsync(second, "Promote", new MemberPromoteRequest { ID = members[0].ID }, EtcdStatus.NotLearner);
        await AnswersAsync(
            second,
            "Update",
            new MemberUpdateRequest { ID = id, PeerURLs = { "127.0.0.1" } },
            EtcdStatus.BadMemberUrls
        );
        await AnswersAsync(
            second,
            "Update",
            new MemberUpdateRequest { ID = id, PeerURLs = { members[0].PeerURLs } },
            EtcdStatus.PeerUrlExists
        );
        await AnswersAsync(
            second,
            "Update",
            new MemberUpdateRequest { ID = id, PeerURLs = { members[1].PeerURLs } },
            EtcdStatus.Ok
        );

        // Each is asked until the answer says that it has happened.
        await AnswersAsync(second, "Promote", new MemberPromoteRequest { ID = id }, EtcdStatus.NotLearner);
        await AnswersAsync(first, "Remove", new MemberRemoveRequest { ID = id }, EtcdStatus.MemberNotFound);

        Assert.True(members[1].IsLearner);
        Assert.Equal(
            [members[0]],
            (await first.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())).Members
        );
        Cluster.Forget(learner);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_node_takes_the_place_that_a_client_of_etcd_added(bool isLearner)
    {
        using var http = EtcdClient.Connect(Cluster.Nodes[0].Settings.Http);
        var client = new EtcdClient(http);
        var settings = TestCluster.NewSettings("new", Path.Combine(Cluster.Folder, "new"), []) with
        {
            Join = Cluster.Nodes[0].Settings.Http,
        };
        var request = new MemberAddRequest { PeerURLs = { $"http://{settings.Peer}" }, IsLearner = isLearner };

        var added = await client.CallAsync<MemberAddResponse>("Cluster/MemberAdd", request);
        Assert.Equal(
            new Member
            {
                ID = added.Member.ID,
                PeerURLs = { request.PeerURLs },
                IsLearner = isLearner,
            },
            added.Member
        );
        Assert.Contains(added.Member, added.Members);
        Assert.Equal(EtcdStatus.PeerUrlExists, await client.FailAsync("Cluster/MemberAdd", request));
        var promote = new MemberPromoteRequest { ID = added.Member.ID };
        Assert.Equal(EtcdStatus.LearnerBehind, await client.FailAsync("Cluster/MemberPromote", promote));

        await using var node = new NodeProcess(settings);
        node.Start();
        await node.ReadyAsync();
        if (isLearner)
        {
            await AnswersAsync(client, "Promote", promote, EtcdStatus.Ok);
        }

        await Eventually.HoldsAsync(
            "it has a vote under its own name",
            async () =>
                (await client.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())).Members
                    is [_, { Name: "new", IsLearner: false }]
        );
        await AnswersAsync(
            client,
            "Remove",
            new MemberRemoveRequest { ID = added.Member.ID },
            EtcdStatus.MemberNotFound
        );
    }

    private static Task AnswersAsync(EtcdClient client, string change, IMessage request, EtcdStatus expected)
    {
        EtcdStatus? last = null;
        return Eventually.HoldsAsync(
            $"{change} is answered with {expected}",
            async () => (last = (await client.AskAsync($"Cluster/Member{change}", request)).Status) == expected,
            () => $"{last}"
        );
    }
}
