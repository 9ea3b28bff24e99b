using System.Diagnostics;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node with 512 MiB applies short requests that name more bytes of rows than it has memory.</summary>
[Long]
public sealed class SmallMemoryTests : ClusterTests
{
    private const int Rows = 130;
    private const long Memory = 512 << 20;

    private protected override int Count => 1;

    // One entry rewrites half a gigabyte, which takes minutes on a busy machine. These tests judge only memory.
    private protected override string[] Options => ["--max-value", "4MiB", "--wait", "10m"];

    [Fact]
    public async Task Requests_on_the_largest_rows_stay_within_the_memory()
    {
        await LimitMemoryAsync(Cluster);
        var lease = (await SendAsync(HttpMethod.Post, "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id");
        var value = new string('v', (4 << 20) - 1);
        for (var row = 0; row < Rows; row++)
        {
            await SendAsync(HttpMethod.Put, $"/v1/kv/{row}?lease={lease}", value);
        }

        var appends = Enumerable.Range(0, Rows).Select(row => $$"""{"op":"append","key":"{{row}}","value":"!"}""");
        var appended = await SendAsync(HttpMethod.Post, "/v1/txn", $$"""{"then":[{{string.Join(',', appends)}}]}""");
        await SendAsync(HttpMethod.Delete, $"/v1/leases/{lease}");

        Assert.Equal(0, (await SendAsync(HttpMethod.Get, "/v1/kv?count=true")).Json.GetProperty("count").GetInt32());
        var last = await SendAsync(HttpMethod.Get, $"/v1/kv/{Rows - 1}?rev={appended.Json.GetProperty("revision")}");
        Assert.True(last.Text == value + "!");
        AssertWithinMemory(Cluster);
    }

    [Fact]
    public async Task Transaction_on_the_largest_shared_rows_reaches_the_other_site()
    {
        await using var other = await TestCluster.StartAsync(Count, Options);
        await Task.WhenAll(LimitMemoryAsync(Cluster), LimitMemoryAsync(other));
        await SendAsync(HttpMethod.Put, "/v1/sites/eu", """{"own":true}""");
        await SendAsync(HttpMethod.Put, "/v1/sites/us", """{"own":true}""", other);
        await SendAsync(HttpMethod.Put, "/v1/sites/us", UrlsOf(other));
        await SendAsync(HttpMethod.Put, "/v1/sites/eu", UrlsOf(Cluster), other);
        await SendAsync(HttpMethod.Put, "/v1/tables/t", """{"sites":["eu","us"]}""");
        var (text, rows) = (new string('v', (4 << 20) - 100), Enumerable.Range(0, Rows / 2).ToList());
        foreach (var row in rows)
        {
            await SendAsync(HttpMethod.Put, $"/v1/tables/t/rows/{row}", $$"""{"text":"{{text}}"}""");
        }

        var puts = rows.Select(row => $$$"""{"op":"put","table":"t","key":"{{{row}}}","value":{"n":1}}""");
        await SendAsync(HttpMethod.Post, "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        await SendAsync(HttpMethod.Put, "/v1/tables/t/rows/behind", "{}");

        await Eventually.HoldsAsync(
            "the other site has the next write",
            async () =>
                (await other.Nodes[0].Client.SendAsync(HttpMethod.Get, "/v1/tables/t/rows/behind", null)).Status == 200,
            limit: TimeSpan.FromMinutes(10)
        );
        var last = await SendAsync(HttpMethod.Get, $"/v1/tables/t/rows/{rows[^1]}", at: other);
        Assert.True(last.Text == """{"n":1}""");
        AssertWithinMemory(Cluster);
        AssertWithinMemory(other);

        static string UrlsOf(TestCluster site) => $$"""{"urls":["{{site.Nodes[0].Settings.Url}}"]}""";
    }

    [Fact]
    public async Task List_of_a_placed_table_stays_within_the_memory()
    {
        await LimitMemoryAsync(Cluster);
        await SendAsync(HttpMethod.Put, "/v1/tables/t", """{"leaderless":{"n":1}}""");
        var value = $$"""{"a":"{{new string('v', (4 << 20) - 8)}}"}""";
        for (var row = 0; row < Rows; row++)
        {
            await SendAsync(HttpMethod.Put, $"/v1/tables/t/rows/{row}", value);
        }

        var list = await SendAsync(HttpMethod.Get, "/v1/tables/t/rows?limit=2");

        Assert.Equal(
            ["0", "1"],
            list.Json.GetProperty("items").EnumerateArray().Select(row => $"{row.GetProperty("key")}")
        );
        AssertWithinMemory(Cluster);
    }

    [Fact]
    public async Task Burst_of_small_puts_on_one_connection_waits()
    {
        await LimitMemoryAsync(Cluster);
        using var http = EtcdClient.Connect(new Uri($"{Cluster.Nodes[0].Settings.Url}"));
        var client = new EtcdClient(http);
        var put = new PutRequest { Key = ByteString.CopyFrom(1), Value = ByteString.CopyFrom(new byte[100]) };

        // Like Node.js, this client opens thousands of streams before it sends the first message.
        var opened = await Task.WhenAll(Enumerable.Range(0, 5000).Select(_ => client.OpenAsync("KV/Put")));
        var further = Task.WhenAll(Enumerable.Range(0, 7000).Select(_ => client.FailAsync("KV/Put", put)));
        await Task.WhenAll(
            opened.Select(async stream =>
            {
                await using var _ = stream;
                await stream.SendAsync(put);
                stream.EndSending();
                await stream.ReadAsync<PutResponse>();
            })
        );

        Assert.Equal([EtcdStatus.Ok], (await further).Distinct());
        AssertWithinMemory(Cluster);
    }

    private static async Task LimitMemoryAsync(TestCluster cluster)
    {
        await cluster.Nodes[0].StopAsync();

        // In a container, the runtime takes three quarters of the limit for its heap.
        cluster.Nodes[0].Start(new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{Memory / 4 * 3:x}" });
        await cluster.ReadyAsync();
    }

    private static void AssertWithinMemory(TestCluster cluster)
    {
        using var process = Process.GetProcessById(cluster.Nodes[0].ProcessId);
        Assert.InRange(process.PeakWorkingSet64, 1, Memory);
    }

    private async Task<Answer> SendAsync(HttpMethod method, string target, string? body = null, TestCluster? at = null)
    {
        var answer = await (at ?? Cluster).Nodes[0].Client.SendAsync(method, target, body);
        Assert.InRange(answer.Status, 200, 201);
        return answer;
    }
}
