using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>
/// The keys of <c>kv</c> that programs for etcd write: any bytes, of any length. Here each looks like itself and no
/// other.
/// </summary>
public sealed class AnyKeyTests
{
    private const string Json = "Content-Type: application/json";

    [Fact]
    public async Task Keys_that_are_no_text_are_base64_under_a_name_that_says_so()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        byte[][] keys =
        [
            [0],
            [0x61],
            [0x61, 0],
            [0xfe],
            [0xff],
            [0xff, 0x61],
        ];
        foreach (var key in keys)
        {
            await client.CallAsync<PutResponse>(
                "KV/Put",
                new PutRequest { Key = ByteString.CopyFrom(key), Value = ByteString.CopyFromUtf8("v") }
            );
        }

        var list = await node.GetAsync("/v1/kv");
        Assert.Equal(["\0", "a", "a\0", "/g==", "/w==", "/2E="], KeysOf(list.Text, "items"));
        Assert.Equal(["/w==", "/2E="], KeysOf((await node.GetAsync("/v1/kv?prefix=%FF")).Text, "items"));
        Assert.Equal(["/g==", "/w=="], KeysOf((await node.GetAsync("/v1/kv?start=b&end=%FFa")).Text, "items"));
        Assert.Equal("v", (await node.GetAsync("/v1/kv/%FF")).Text);

        var page = JsonElement.Parse((await node.GetAsync("/v1/kv?limit=4")).Text).GetProperty("next").GetString();
        Assert.Equal(["/w==", "/2E="], KeysOf((await node.GetAsync($"/v1/kv?after={page}")).Text, "items"));

        var transaction = await node.SendAsync(
            "POST",
            "/v1/txn",
            """
            {"if":[{"key64":"/w==","exists":true}],
             "then":[{"op":"get","key64":"/w=="},{"op":"range","prefix64":"/w=="},{"op":"put","key64":"/wA=","value":"w"},{"op":"delete","key64":"/g=="}]}
            """,
            Json
        );
        var results = JsonElement.Parse(transaction.Text).GetProperty("results");
        Assert.Equal("/w==", results[0].GetProperty("row").GetProperty("key64").GetString());
        Assert.Equal("\uFFFD", results[0].GetProperty("row").GetProperty("key").GetString());
        Assert.Equal(["/w==", "/2E="], KeysOf(results[1].GetRawText(), "items"));
        var batch = await node.SendAsync(
            "POST",
            "/v1/batch",
            """{"items":[{"op":"put","key64":"/wE=","value":"x"}]}""",
            Json
        );
        Assert.Equal(200, batch.Status);
        Assert.Equal("x", (await node.GetAsync("/v1/kv/%FF%01")).Text);
        Assert.Equal(404, (await node.GetAsync("/v1/kv/%FE")).Status);

        var both = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"get","key":"a","key64":"/w=="}]}""",
            Json
        );
        Assert.Equal(
            (400, "then[0].key64"),
            (both.Status, JsonElement.Parse(both.Text).GetProperty("field").GetString())
        );
        Assert.Equal(400, (await node.GetAsync("/v1/tables/t/rows/%FF")).Status);
    }

    [Fact]
    public async Task Long_keys_go_by_address_while_they_fit_and_pages_go_on_behind_them()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        var keys = Enumerable
            .Range(0, 5)
            .Select(number => new string('k', 100_000) + number)
            .Append(new string('k', 2_000))
            .Order(StringComparer.Ordinal)
            .ToList();
        foreach (var key in keys)
        {
            await client.CallAsync<PutResponse>(
                "KV/Put",
                new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8("v") }
            );
        }

        Assert.Equal("v", (await node.GetAsync($"/v1/kv/{keys[0]}")).Text);
        foreach (var order in (string[])["", "&order=desc"])
        {
            var (read, next) = (new List<string>(), "");
            do
            {
                var page = JsonElement.Parse((await node.GetAsync($"/v1/kv?limit=2&keys=true{order}{next}")).Text);
                read.AddRange(
                    page.GetProperty("items").EnumerateArray().Select(item => item.GetProperty("key").GetString()!)
                );
                next = page.GetProperty("next").GetString() is { } token ? $"&after={token}" : "";
            } while (next.Length > 0);

            Assert.Equal(order.Length == 0 ? keys : Enumerable.Reverse(keys), read);
        }

        var got = await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{"op":"get","key":"{{keys[^1]}}"}]}""", Json);
        Assert.Equal(
            keys[^1],
            JsonElement.Parse(got.Text).GetProperty("results")[0].GetProperty("row").GetProperty("key").GetString()
        );
    }

    [Fact]
    public async Task The_feed_tells_such_keys_and_large_ids_exactly()
    {
        await using var node = await TestNode.LeaderAsync();
        var client = new EtcdClient(node);
        await client.CallAsync<LeaseGrantResponse>(
            "Lease/LeaseGrant",
            new LeaseGrantRequest { ID = long.MaxValue, TTL = 60 }
        );
        await client.CallAsync<PutResponse>(
            "KV/Put",
            new PutRequest
            {
                Key = ByteString.CopyFrom(0xff),
                Value = ByteString.CopyFromUtf8("v"),
                Lease = long.MaxValue,
            }
        );

        var row = JsonElement.Parse((await node.GetAsync("/v1/kv")).Text).GetProperty("items")[0];
        Assert.Equal("9223372036854775807", row.GetProperty("leaseText").GetString());
        var lease = JsonElement.Parse((await node.GetAsync($"/v1/leases/{long.MaxValue}")).Text);
        Assert.Equal(
            ("9223372036854775807", "/w=="),
            (lease.GetProperty("idText").GetString(), lease.GetProperty("rows")[0].GetProperty("key64").GetString())
        );
        var put = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"put","key":"b","value":"v","lease":"9223372036854775807"}]}""",
            Json
        );
        Assert.Equal(200, put.Status);

        using var feed = await FeedReader.OpenAsync(node.Http, $"?from={node.Store.Applied.Revision - 1}&table=kv");
        var change = (await feed.NextChangeAsync())!.Data.GetProperty("changes")[0];
        Assert.Equal(
            ("/w==", "9223372036854775807"),
            (change.GetProperty("key64").GetString(), change.GetProperty("leaseText").GetString())
        );
    }

    private static IEnumerable<string?> KeysOf(string json, string list) =>
        JsonElement
            .Parse(json)
            .GetProperty(list)
            .EnumerateArray()
            .Select(item =>
                (item.TryGetProperty("key64", out var bytes) ? bytes : item.GetProperty("key")).GetString()
            );
}
