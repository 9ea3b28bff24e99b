using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Http;

/// <summary>An idempotency key replays its own request, and rejects one that differs only in a detail.</summary>
public sealed class IdempotencyKeyReuseTests
{
    private const string Key = "Idempotency-Key: k";
    private const string Table = "/v1/tables/t";
    private const string Row = $"{Table}/rows/r";

    [Theory]
    [InlineData("PUT", "{}", 8)]
    [InlineData("PUT", "{}", 9)]
    [InlineData("DELETE", null, 8)]
    public async Task Key_reused_with_another_conflict_context_is_rejected(string verb, string? body, int version)
    {
        await using var node = await TestSites.StartAsync("eu");
        node.Consensus.StateVersion = version;
        await node.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"record"}""");
        var (earlier, context) = (await WriteAndReadContextAsync(), await WriteAndReadContextAsync());
        await node.ExpectAsync(200, verb, Row, body, Key, context);

        await node.ExpectAsync(422, verb, Row, body, Key);
        await node.ExpectAsync(422, verb, Row, body, Key, earlier);
        Assert.Equal("true", (await node.ExpectAsync(200, verb, Row, body, Key, context))["Raft-Replayed"]);
        context = await WriteAndReadContextAsync();
        await node.ExpectAsync(200, verb, Row, body, $"{Key}2");
        await node.ExpectAsync(422, verb, Row, body, $"{Key}2", context);

        async Task<string> WriteAndReadContextAsync()
        {
            await node.WriteAsync("PUT", Row, """{"a":1}""");
            return $"Raft-Resolve: {(await node.GetAsync($"{Row}?conflicts=true")).Json.Text("context")}";
        }
    }

    [Theory]
    [InlineData("prefix=")]
    [InlineData("prefix=a&end=a")]
    public async Task Key_reused_with_another_binary_bound_is_rejected(string bound)
    {
        await using var node = await TestNode.LeaderAsync();
        var first = await node.ExpectAsync(200, "DELETE", $"/v1/kv?{bound}%FF", null, Key);

        await node.ExpectAsync(422, "DELETE", $"/v1/kv?{bound}%FE", null, Key);

        var retry = await node.ExpectAsync(200, "DELETE", $"/v1/kv?{bound}%FF", null, Key);
        Assert.Equal(("true", first.Revision), (retry["Raft-Replayed"], node.Store.Applied.Revision));
    }

    [Theory]
    [InlineData(9, "%FF", "%FE", "leader")]
    [InlineData(9, "%FF", "", "leader")]
    [InlineData(9, "", "%FF", "leader")]
    [InlineData(9, "%FF", "%FE", "quorum")]
    [InlineData(8, "%FF", "%FE", "quorum")]
    [InlineData(8, "", "%FF", "quorum")]
    public async Task Key_reused_with_another_start_is_rejected_in_versions_8_and_9(
        int version,
        string bound,
        string other,
        string durability
    )
    {
        const string Range = "/v1/kv?prefix=a&start=";
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.StateVersion = version;
        var first = await node.SendAsync("DELETE", Range + bound, null, Key, $"Raft-Durability: {durability}");
        Assert.True(first.Status < 300, first.Text);
        node.Consensus.StateVersion = 9;

        await node.ExpectAsync(422, "DELETE", Range + other, null, Key);

        Assert.Equal("true", (await node.ExpectAsync(200, "DELETE", Range + bound, null, Key))["Raft-Replayed"]);
    }

    [Fact]
    public async Task Retry_is_replayed_if_the_fingerprint_of_its_bounds_was_not_stored()
    {
        await using var node = await TestNode.LeaderAsync();

        // Only the second proposal fails, which would store the fingerprint. Earlier releases never stored one.
        node.Consensus.Answer = bytes =>
            bytes.Span.IndexOf("\vk"u8) < 0 ? null : new RaftCluster.Node.Consensus.Proposal.NotLeader();
        await node.ExpectAsync(200, "DELETE", "/v1/kv?prefix=%FF", null, Key);

        var retry = await node.ExpectAsync(200, "DELETE", "/v1/kv?prefix=%FF", null, Key);

        Assert.Equal("true", retry["Raft-Replayed"]);
    }

    [Fact]
    public async Task Retried_index_definition_is_replayed()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.WriteAsync("PUT", $"{Table}/indexes/i", """{"columns":["n"]}""", Key);

        var retry = await node.SendAsync("PUT", $"{Table}/indexes/i", """{"columns":["n"]}""", Key);

        Assert.Equal("true", retry["Raft-Replayed"]);
    }
}
