using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Etcd;

/// <summary>The .NET client dotnet-etcd does with a cluster what it does with etcd.</summary>
[Long]
public sealed class DotnetEtcdTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task Rows_transactions_leases_and_watches_work()
    {
        using var client = new EtcdClient(
            Cluster.Endpoints,
            configureChannelOptions: static options => options.Credentials = ChannelCredentials.Insecure
        );
        await client.PutAsync("key", "one");
        Assert.Equal("one", await client.GetValAsync("key"));

        var lease = await client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 60 });
        var done = await client.TransactionAsync(
            new TxnRequest
            {
                Compare =
                {
                    new Compare
                    {
                        Key = Text("key"),
                        Target = Compare.Types.CompareTarget.Value,
                        Value = Text("one"),
                    },
                },
                Success =
                {
                    new RequestOp
                    {
                        RequestPut = new PutRequest
                        {
                            Key = Text("leased"),
                            Value = Text("1"),
                            Lease = lease.ID,
                        },
                    },
                },
            }
        );
        Assert.True(done.Succeeded);
        await client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID });
        Assert.Equal("", await client.GetValAsync("leased"));

        // From a revision on, so that nothing depends on when the watch begins.
        var seen = new TaskCompletionSource<Mvccpb.Event>(TaskCreationOptions.RunContinuationsAsynchronously);
        var watch = await client.WatchAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Text("watched"), StartRevision = done.Header.Revision },
            },
            (Action<WatchResponse>)(
                answer =>
                {
                    if (answer.Events.Count > 0)
                    {
                        seen.TrySetResult(answer.Events[0]);
                    }
                }
            )
        );
        await client.PutAsync("watched", "now");
        Assert.Equal(
            "now",
            (await seen.Task.WaitAsync(_bound, TestContext.Current.CancellationToken)).Kv.Value.ToStringUtf8()
        );
        client.CancelWatch(watch);
        Assert.Equal(1, (await client.DeleteAsync("watched")).Deleted);
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);
}
