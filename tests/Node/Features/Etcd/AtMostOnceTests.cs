using System.Reflection;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>No write that may be applied ends with a status on which etcd's Go client sends it again.</summary>
public sealed class AtMostOnceTests
{
    [Fact]
    public async Task No_status_makes_a_client_send_a_started_write_again()
    {
        await using var node = await TestNode.LeaderAsync();
        var methods = new EtcdMethods(node.Services).Grpc.Values;
        var named = typeof(EtcdStatus)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .Select(static field => (EtcdStatus)field.GetValue(null)!);
        var statuses = named.Concat(Enum.GetValues<StatusCode>().Select(static code => new EtcdStatus(code, "any")));
        string[] reads = ["KV/Range", "Election/Leader"];

        // The node checks the token, the user's name and its own disk before a write starts.
        Assert.All(
            methods.Where(method => !method.IsStream && !reads.Contains(method.Name)),
            method =>
                Assert.Equal(
                    [EtcdStatus.UserEmpty, EtcdStatus.TryAnother, EtcdStatus.InvalidToken],
                    statuses.Select(method.AtMostOnce).Where(IsSentAgain).OrderBy(static status => status.Code)
                )
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_whose_commit_outlasts_the_deadline_times_out(bool isForwarded)
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            await leader.PutAsync("first", "v");
            leader.Consensus.Answer = _ => new Proposal.Unknown("the commit is slow");
            leader.Consensus.BeforeProposal = () =>
            {
                // The leader's time is up, and the follower's is not: it has passed on a shorter timeout.
                TestClock.Current.Advance(TimeSpan.FromSeconds(isForwarded ? 6.8 : 6));
                return Task.CompletedTask;
            };
            var client = new EtcdClient(isForwarded ? follower : leader, ("grpc-timeout", isForwarded ? "60S" : "6S"));

            Assert.Equal(EtcdStatus.TimedOut, await client.FailAsync("KV/Txn", Txn(Put("once"), Range("a", "b"))));
        }
    }

    /// <summary>The rules of the Go client's retry interceptor for a call that is not repeatable.</summary>
    private static bool IsSentAgain(EtcdStatus status) =>
        status.Code is StatusCode.DeadlineExceeded or StatusCode.Canceled
        || status.Text
            is "there is no address available"
                or "there is no connection available"
                or "etcdserver: invalid auth token"
                or "etcdserver: user name is empty"
                or "etcdserver: revision of auth store is old"
                or "etcdserver: rpc not supported for learner";
}
