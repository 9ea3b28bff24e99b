using Google.Protobuf;
using RaftCluster.Node.Etcd;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Etcd;

namespace RaftCluster.Tests.EndToEnd.Etcd;

public sealed class MemberChangeTests : ClusterTests
{
    private protected override int Count => 1;

    [Fact]
    public async Task A_learner_is_promoted_and_removed_by_a_client_of_etcd()
    {
        var learner = await Cluster.JoinAsync(Cluster.Nodes[0], "--promote", "manual");
        using HttpClient toFirst = EtcdClient.Connect(Cluster.Nodes[0].Settings.Http), toLearner = EtcdClient.Connect(learner.Settings.Http);
        var (first, second, id) = (new EtcdClient(toFirst), new EtcdClient(toLearner), EtcdHeaders.IdOf(learner.Id));
        var members = (await first.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())).Members;

        await AnswersAsync(second, "Remove", new MemberRemoveRequest { ID = 7 }, EtcdStatus.MemberNotFound);
        await AnswersAsync(second, "Promote", new MemberPromoteRequest { ID = members[0].ID }, EtcdStatus.NotLearner);
        await AnswersAsync(second, "Update", new MemberUpdateRequest { ID = id, PeerURLs = { "127.0.0.1" } }, EtcdStatus.BadMemberUrls);
        await AnswersAsync(second, "Update", new MemberUpdateRequest { ID = id, PeerURLs = { members[0].PeerURLs } }, EtcdStatus.PeerUrlExists);
        await AnswersAsync(second, "Update", new MemberUpdateRequest { ID = id, PeerURLs = { members[1].PeerURLs } }, EtcdStatus.Ok);

        // Each is asked until the answer says that it has happened.
        await AnswersAsync(second, "Promote", new MemberPromoteRequest { ID = id }, EtcdStatus.NotLearner);
        await AnswersAsync(first, "Remove", new MemberRemoveRequest { ID = id }, EtcdStatus.MemberNotFound);

        Assert.True(members[1].IsLearner);
        Assert.Equal([members[0]], (await first.CallAsync<MemberListResponse>("Cluster/MemberList", new MemberListRequest())).Members);
        Cluster.Forget(learner);
    }

    private static Task AnswersAsync(EtcdClient client, string change, IMessage request, EtcdStatus expected)
    {
        EtcdStatus? last = null;
        return Eventually.HoldsAsync(
            $"{change} is answered with {expected}",
            TimeSpan.FromMinutes(1),
            async () => (last = (await client.AskAsync($"Cluster/Member{change}", request)).Status) == expected,
            () => $"{last}");
    }
}
