using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Etcd.Snapshots;

/// <summary>The way back to etcd.</summary>
public sealed class SnapshotTests
{
    [Fact]
    public async Task Node_that_has_never_caught_up_sends_no_snapshot()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Shown = status => status with { IsNew = true };

        var status = await new EtcdClient(node).FailAsync("Maintenance/Snapshot", new SnapshotRequest());

        Assert.Equal(EtcdStatus.TryAnother, status);
    }

    [Fact]
    public async Task A_snapshot_has_each_row_under_its_revision_and_each_lease()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        var lease = await FillAsync(client);
        var expected = await RowsAsync(client);
        Assert.True(expected.Kvs.Count > 300);

        var file = await SaveAsync(client);

        var hash = file[^32..];
        Assert.Equal(SHA256.HashData(file.AsSpan(0, file.Length - 32)), hash);
        var buckets = new BoltReader(file[..^32]).Buckets;
        Assert.Equal(
            expected.Kvs.OrderBy(row => row.ModRevision).Select(row => row.ToString()),
            buckets["key"].Select(row => KeyValue.Parser.ParseFrom(row.Value).ToString())
        );
        Assert.All(
            buckets["key"],
            row =>
            {
                Assert.Equal((17, (byte)'_'), (row.Key.Length, row.Key[8]));
                Assert.Equal(
                    KeyValue.Parser.ParseFrom(row.Value).ModRevision,
                    BinaryPrimitives.ReadInt64BigEndian(row.Key)
                );
            }
        );
        var stored = StoredLease.Parser.ParseFrom(Assert.Single(buckets["lease"]).Value);
        Assert.Equal((lease, 60), (stored.ID, stored.TTL));
        Assert.Equal(
            expected.Header.Revision,
            BinaryPrimitives.ReadInt64BigEndian(
                buckets["meta"].Single(row => row.Key.AsSpan().SequenceEqual("finishedCompactRev"u8)).Value
            )
        );
    }

    [Theory]
    [MemberData(nameof(RealEtcd.Versions), MemberType = typeof(RealEtcd))]
    public async Task An_etcd_that_is_restored_from_a_snapshot_has_what_was_here(string programs)
    {
        RealEtcd.Need(programs);
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        await FillAsync(client);
        var expected = await RowsAsync(client);
        using var folder = new TemporaryFolder();
        var (file, data) = (folder.Sub("snapshot.db"), folder.Sub("data"));

        await RealEtcd.RunAsync(
            programs,
            "etcdctl",
            "--endpoints",
            node.Http.BaseAddress!.ToString().TrimEnd('/'),
            "snapshot",
            "save",
            file
        );
        var tool = File.Exists(Path.Combine(programs, "etcdutl")) ? "etcdutl" : "etcdctl";
        var status = JsonElement.Parse(
            await RealEtcd.RunAsync(programs, tool, "snapshot", "status", file, "-w", "json")
        );
        Assert.Equal(expected.Header.Revision, status.GetProperty("revision").GetInt64());
        await RealEtcd.RunAsync(programs, tool, "snapshot", "restore", file, "--data-dir", data);

        await using var etcd = await RealEtcd.StartAsync(programs, data);
        var there = new EtcdClient(etcd.Http);
        var rows = await RowsAsync(there);
        Assert.Equal(expected.Kvs, rows.Kvs);
        Assert.Equal(expected.Header.Revision, rows.Header.Revision);
        foreach (
            var leased in (
                await client.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest())
            ).Leases
        )
        {
            var question = new LeaseTimeToLiveRequest { ID = leased.ID, Keys = true };
            var (here, restored) = (
                await client.CallAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", question),
                await there.CallAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", question)
            );
            Assert.Equal((here.GrantedTTL, 2), (restored.GrantedTTL, restored.Keys.Count));
            Assert.Equal(here.Keys.Order(ByText), restored.Keys.Order(ByText));
        }

        var put = await there.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Text("new") });
        Assert.Equal(expected.Header.Revision + 1, put.Header.Revision);
        // What a client saw last here is where it goes on there; what is older was compacted.
        Assert.Equal(
            EtcdStatus.Compacted,
            await there.FailAsync(
                "KV/Range",
                new RangeRequest { Key = Text("new"), Revision = expected.Header.Revision - 1 }
            )
        );
    }

    [Fact]
    public async Task An_empty_cluster_has_a_snapshot_too()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Empty(new BoltReader((await SaveAsync(new EtcdClient(node)))[..^32]).Buckets["key"]);
    }

    private static Comparer<ByteString> ByText { get; } =
        Comparer<ByteString>.Create(static (one, other) => one.Span.SequenceCompareTo(other.Span));

    /// <summary>
    /// Writes rows that were changed, removed, made anew, put on a lease, and written together; the last revision is
    /// one of a row.
    /// </summary>
    private static async Task<long> FillAsync(EtcdClient client)
    {
        var lease = (
            await client.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 60 })
        ).ID;
        for (var at = 0; at < 3; at++)
        {
            var many = new TxnRequest();
            for (var key = 0; key < 100; key++)
            {
                many.Success.Add(
                    new RequestOp
                    {
                        RequestPut = new PutRequest
                        {
                            Key = Text($"many/{at}/{key}"),
                            Value = Text(new string('x', key)),
                        },
                    }
                );
            }

            await client.CallAsync<TxnResponse>("KV/Txn", many);
        }

        await client.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = Text("large"), Value = ByteString.CopyFrom(new byte[1_400_000]) }
        );
        foreach (var key in (string[])["a", "b", "a", "gone", "leased/1", "leased/2", "a"])
        {
            await client.CallAsync<PutResponse>(
                "KV/Put",
                new PutRequest
                {
                    Key = Text(key),
                    Value = Text(key),
                    Lease = key.StartsWith("leased", StringComparison.Ordinal) ? lease : 0,
                }
            );
        }

        foreach (var key in (string[])["gone", "b"])
        {
            await client.CallAsync<DeleteRangeResponse>("KV/DeleteRange", new DeleteRangeRequest { Key = Text(key) });
        }

        await client.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest { Key = ByteString.CopyFrom(0, 255, 1), Value = Text("again") }
        );
        await client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Text("b"), Value = Text("again") });
        return lease;
    }

    private static Task<RangeResponse> RowsAsync(EtcdClient client) =>
        client.CallAsync<RangeResponse>(
            "KV/Range",
            new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }
        );

    private static async Task<byte[]> SaveAsync(EtcdClient client)
    {
        await using var stream = await client.OpenAsync("Maintenance/Snapshot");
        await stream.SendAsync(new SnapshotRequest());
        stream.EndSending();
        var file = new MemoryStream();
        while (true)
        {
            var piece = await stream.ReadAsync<SnapshotResponse>();
            piece.Blob.WriteTo(file);
            if (piece.Blob.Length == SHA256.HashSizeInBytes)
            {
                return file.ToArray();
            }
        }
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);
}
