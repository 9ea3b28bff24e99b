using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Features.Etcd;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>
/// Rows whose deadline has passed by the cluster's time, as after an outage, while the leader's timers still wait.
/// </summary>
public sealed class ExpiredRowTests : IAsyncLifetime
{
    private TestNode _leader = null!;
    private TestNode _follower = null!;
    private long _lease;

    public async ValueTask InitializeAsync()
    {
        (_leader, _follower) = await TestNode.PairAsync();
        _lease = (await _leader.PutAsync("code?ttl=1h", "493817")).Json.GetProperty("lease").GetInt64();
        await _leader.PutAsync("later?ttl=3h", "v");
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory, InlineData("linearizable"), InlineData("local")]
    public async Task No_kind_of_read_returns_the_row(string level)
    {
        var header = $"Raft-Consistency: {level}";
        PassTwoHours();

        foreach (var node in new[] { _leader, _follower })
        {
            Assert.Equal(404, (await node.GetAsync("/v1/kv/code", header)).Status);
            Assert.Equal(["later"], Keys(await node.GetAsync("/v1/kv", header)));
            Assert.Equal(1, Count(await node.GetAsync("/v1/kv?count=true", header)));
            var read = await node.SendAsync(
                "POST",
                "/v1/txn",
                """{"if":[{"key":"code","exists":true}],"then":[{"op":"get","key":"code"}]}""",
                header
            );
            Assert.False(read.Json.GetProperty("succeeded").GetBoolean());

            var all = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8("a"),
                RangeEnd = ByteString.CopyFromUtf8("z"),
                Serializable = level == "local",
            };
            var range = await new EtcdClient(node).CallAsync<RangeResponse>("KV/Range", all);
            Assert.Equal((1, "later"), (range.Count, Assert.Single(range.Kvs).Key.ToStringUtf8()));
        }
    }

    [Fact]
    public async Task Node_without_a_leader_hides_the_row_at_its_deadline()
    {
        _follower.Consensus.IsCutOff = true;
        _follower.Consensus.LoseLeader();

        // Entries have the time 1.
        _follower.Consensus.UnixNow = TimeSpan.MicrosecondsPerHour;
        Assert.Equal(200, (await _follower.GetAsync("/v1/kv/code?consistency=local")).Status);
        _follower.Consensus.UnixNow++;
        Assert.Equal(404, (await _follower.GetAsync("/v1/kv/code?consistency=local")).Status);
    }

    [Fact]
    public async Task Index_neither_lists_the_row_nor_keeps_its_unique_value()
    {
        await using var builder = new IndexBuilder(_leader.Services);
        builder.Start();
        await _leader.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"u","type":"string"}]}""");
        await _leader.SendAsync("PUT", "/v1/tables/t/indexes/u", """{"columns":["u"],"unique":true}""");
        await _leader.SendAsync("PUT", "/v1/tables/t/rows/old?ttl=1h", """{"u":"ada"}""");
        await _leader.WhenResponseAsync(
            "the index is ready",
            "/v1/tables/t/rows?index=u",
            static list => list.Status == 200
        );
        PassTwoHours();

        Assert.Empty(Keys(await _leader.GetAsync("/v1/tables/t/rows?index=u")));
        Assert.Equal(0, Count(await _leader.GetAsync("/v1/tables/t/rows?index=u&count=true")));
        Assert.Equal(201, (await _leader.SendAsync("PUT", "/v1/tables/t/rows/new", """{"u":"ada"}""")).Status);
    }

    [Fact]
    public async Task Condition_of_a_write_does_not_see_the_row()
    {
        PassTwoHours();

        Assert.Equal(201, (await _follower.PutAsync("code", "new", "If-None-Match: *")).Status);
    }

    [Fact]
    public async Task Range_in_a_write_does_not_see_the_row()
    {
        PassTwoHours();

        var done = await _leader.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"put","key":"x","value":"1"},{"op":"range","prefix":"c"}]}"""
        );

        Assert.Equal(200, done.Status);
        Assert.DoesNotContain("493817", done.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Items_of_a_batch_do_not_see_the_row_and_keep_their_order()
    {
        PassTwoHours();

        var done = await _leader.SendAsync(
            "POST",
            "/v1/batch",
            """{"items":[{"op":"put","key":"code","value":"1"},{"op":"put","key":"code","value":"2"}]}"""
        );

        Assert.Equal(
            [201, 200],
            done.Json.GetProperty("items").EnumerateArray().Select(static item => item.GetProperty("status").GetInt32())
        );
        Assert.Equal("2", (await _leader.GetAsync("/v1/kv/code")).Text);
    }

    [Fact]
    public async Task Late_first_renewal_does_not_revive_the_row()
    {
        PassTwoHours();

        Assert.Equal(404, (await _leader.SendAsync("PUT", $"/v1/leases/{_lease}")).Status);
        Assert.Equal(404, (await _leader.GetAsync("/v1/kv/code")).Status);
    }

    [Fact]
    public async Task Renewed_row_is_left_to_the_leaders_timers()
    {
        Assert.Equal(200, (await _leader.SendAsync("PUT", $"/v1/leases/{_lease}")).Status);

        PassTwoHours();

        Assert.Equal(200, (await _follower.GetAsync("/v1/kv/code?consistency=local")).Status);
        Assert.Equal(412, (await _leader.PutAsync("code", "new", "If-None-Match: *")).Status);
    }

    private static IEnumerable<string?> Keys(Answer list) =>
        list.Json.GetProperty("items").EnumerateArray().Select(static item => item.GetProperty("key").GetString());

    private static int Count(Answer list) => list.Json.GetProperty("count").GetInt32();

    private void PassTwoHours() =>
        _leader.Consensus.UnixNow = _follower.Consensus.UnixNow = 2 * TimeSpan.MicrosecondsPerHour;
}
