using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.EndToEnd.Etcd;

[Long]
public sealed class FollowerTests(SharedCluster shared) : SharedClusterTests(shared)
{
    [Fact]
    public async Task A_local_read_on_a_follower_shows_the_write_that_it_acknowledged()
    {
        using var http = EtcdClient.Connect(Cluster.Others(await Cluster.LeaderAsync()).First().Settings.Http);
        var (client, key) = (new EtcdClient(http), ByteString.CopyFromUtf8("own"));
        for (var time = 0; time < 5; time++)
        {
            var put = await client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = key });
            var read = await client.CallAsync<RangeResponse>(
                "KV/Range",
                new RangeRequest { Key = key, Serializable = true }
            );

            Assert.Equal(put.Header.Revision, Assert.Single(read.Kvs).ModRevision);
        }
    }
}
