using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;

namespace RaftCluster.Tests.Node.Http.Forwarding;

/// <summary>Reads tell a row's lease and the time that is left, and an import keeps that time.</summary>
public sealed class TimeLeftTests : IAsyncLifetime
{
    private const long Hour = 3_600_000;

    private TestNode _leader = null!;
    private TestNode _follower = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => (_leader, _follower) = await TestNode.PairAsync();

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Get_list_and_transaction_tell_the_time_that_the_leader_counts(bool leads)
    {
        _ = await _leader.PutAsync("a", "stays");
        var lease = (await _leader.SendAsync("PUT", "/v1/kv/b?ttl=1h", "goes")).Json.GetProperty("lease").GetInt64();
        _ = await _leader.PutAsync("c", "stays");
        var node = leads ? _leader : _follower;
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [node.Self.Url], FollowLeader = false }
        );
        var most = await RemainingAsync(lease);

        // A follower leaves the time out if the machine stands still while it asks.
        var row = await UntilAsync(
            async () => (await client.GetAsync("b", cancellation: Cancellation)).Row!,
            row => row.TimeLeft is not null
        );
        var rows = await UntilAsync(
            async () => await client.ListAsync(new RangeQuery(), cancellation: Cancellation).ToListAsync(Cancellation),
            rows => rows[1].TimeLeft is not null
        );
        var read = await UntilAsync(
            async () =>
                (
                    await node.SendAsync(
                        "POST",
                        "/v1/txn",
                        """{"then":[{"op":"get","key":"b"},{"op":"range","prefix":"b"}]}"""
                    )
                ).Json,
            json => json.GetRawText().Contains("ttlMs", StringComparison.Ordinal)
        );

        var least = await RemainingAsync(lease);
        Assert.Equal(lease, row.Lease);
        Assert.Equal(
            [("a", null, false), ("b", lease, true), ("c", null, false)],
            rows.Select(each => (each.Key, each.Lease, each.TimeLeft is not null))
        );
        long[] told =
        [
            (long)row.TimeLeft!.Value.TotalMilliseconds,
            (long)rows[1].TimeLeft!.Value.TotalMilliseconds,
            read.GetProperty("results")[0].GetProperty("row").GetProperty("ttlMs").GetInt64(),
            read.GetProperty("results")[1].GetProperty("items")[0].GetProperty("ttlMs").GetInt64(),
        ];
        Assert.All(told, left => Assert.InRange(left, least, most));
        var plain = await node.GetAsync("/v1/kv/a");
        Assert.Equal((null, null), (plain["Raft-Lease"], plain["Raft-Ttl"]));
    }

    [Fact]
    public async Task Follower_without_a_leader_shows_the_row_and_its_lease_but_no_time()
    {
        _ = await _leader.SendAsync("PUT", "/v1/kv/b?ttl=1h", "goes");
        _ = await _follower.GetAsync("/v1/kv?count=true");
        await _leader.StopAsync();

        var row = await _follower.GetAsync("/v1/kv/b?consistency=local");

        Assert.Equal(("goes", "1", null), (row.Text, row["Raft-Lease"], row["Raft-Ttl"]));
    }

    [Fact]
    public async Task Long_list_and_list_of_leases_have_each_lease_once()
    {
        const int count = 1100;
        var puts = Enumerable
            .Range(0, count)
            .Select(at => $$"""{"op":"put","key":"k{{at:0000}}","value":"{{new string('v', 300)}}","ttl":"1h"}""");
        foreach (var some in puts.Chunk(100))
        {
            Assert.Equal(
                200,
                (await _leader.SendAsync("POST", "/v1/batch", $$"""{"items":[{{string.Join(',', some)}}]}""")).Status
            );
        }

        var rows = await UntilAsync(
            async () =>
                (await _follower.GetAsync("/v1/kv?limit=2000")).Json.GetProperty("items").EnumerateArray().ToList(),
            rows => rows.TrueForAll(row => row.TryGetProperty("ttlMs", out _))
        );
        var prompt = new Prompt { Endpoints = _follower.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("lease", "list"));

        Assert.Equal(
            Enumerable.Range(0, count).Select(at => $"k{at:0000}"),
            rows.Select(row => row.GetProperty("key").GetString())
        );
        Assert.Equal(
            rows.Select(row => row.GetProperty("lease").GetInt64()).Order().Select(id => $"{id} 1h -"),
            prompt.Lines[..^1].Select(line => line.Split('\t')).Select(cells => $"{cells[0]} {cells[2]} {cells[3]}")
        );
    }

    [Theory]
    [InlineData("{}", "{}", "", true)]
    [InlineData("{}", """{"leaderless":{}}""", "", true)]
    [InlineData("""{"leaderless":{}}""", """{"leaderless":{}}""", "", true)]
    [InlineData("""{"leaderless":{}}""", "{}", "--with-leased", true)]
    [InlineData("{}", "{}", "--with-leased", false)]
    public async Task Import_keeps_the_time_that_a_row_had_left(string from, string to, string option, bool expires)
    {
        await using var node = await TestNode.LeaderAsync();
        _ = await node.SendAsync("PUT", "/v1/tables/from", from);
        _ = await node.SendAsync("PUT", "/v1/tables/to", to);
        _ = await node.SendAsync("PUT", "/v1/tables/from/rows/a?ttl=1h", "{}");
        _ = await node.SendAsync("PUT", "/v1/tables/from/rows/b", "{}");
        var list = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await list.RunAsync("row", "list", "from", "--json"));
        var import = new Prompt
        {
            Endpoints = list.Endpoints,
            Input = list.Out + """{"key":"c","value":{},"ttlMs":3}""",
        };

        Assert.Equal(ExitCodes.Ok, await import.RunAsync($"import - --table to {option}".Trim().Split(' ')));

        using var client = new RaftClusterClient(node.Self.Url);
        var rows = await client
            .Table("to")
            .ListAsync(new RangeQuery(), cancellation: Cancellation)
            .ToListAsync(Cancellation);
        Assert.Equal([("a", expires), ("b", false)], rows.Select(row => (row.Key, row.TimeLeft is not null)));
        var had = JsonElement.Parse(list.Lines[0]).GetProperty("ttlMs").GetInt64();
        Assert.InRange(rows[0].TimeLeft?.TotalMilliseconds ?? had, Hour / 2, had);
        Assert.Contains("1 had expired", import.Out, StringComparison.Ordinal);
    }

    private static async Task<T> UntilAsync<T>(Func<Task<T>> read, Func<T, bool> isWhole)
    {
        for (var tries = 0; ; tries++)
        {
            var found = await read();
            if (isWhole(found))
            {
                return found;
            }

            Assert.True(tries < 20, "the time that is left is never told");
        }
    }

    private async Task<long> RemainingAsync(long lease) =>
        (await _leader.GetAsync($"/v1/leases/{lease}")).Json.GetProperty("remainingMs").GetInt64();
}
