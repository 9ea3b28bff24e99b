using System.Security.Cryptography;
using System.Text;
using RaftCluster.StateMachine;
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
    [InlineData("PUT", "{}")]
    [InlineData("DELETE", null)]
    public async Task Key_reused_with_another_conflict_context_is_rejected(string verb, string? body)
    {
        await using var node = await TestSites.StartAsync("eu");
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
    [InlineData("%FF", "%FE", "leader")]
    [InlineData("%FF", "", "leader")]
    [InlineData("", "%FF", "leader")]
    [InlineData("%FF", "%FE", "quorum")]
    [InlineData("", "%FF", "quorum")]
    public async Task Key_reused_with_another_start_is_rejected(string bound, string other, string durability)
    {
        const string Range = "/v1/kv?prefix=a&start=";
        await using var node = await TestNode.LeaderAsync();
        var first = await node.SendAsync("DELETE", Range + bound, null, Key, $"Raft-Durability: {durability}");
        Assert.True(first.Status < 300, first.Text);

        await node.ExpectAsync(422, "DELETE", Range + other, null, Key);

        Assert.Equal("true", (await node.ExpectAsync(200, "DELETE", Range + bound, null, Key))["Raft-Replayed"]);
    }

    [Theory]
    [InlineData(true, "%FF", 200)]
    [InlineData(true, "%FE", 422)]
    [InlineData(true, "", 422)]
    [InlineData(false, "%FF", 200)]
    public async Task Outcome_that_was_stored_apart_from_its_variant_is_replayed(
        bool hasVariant,
        string retry,
        int status
    )
    {
        await using var node = await TestNode.LeaderAsync();
        var ofRequest = HashOf("DELETE", "/v1/kv", "prefix", "a", "start", "", $"{Precondition.None.Kind}", "", "");
        Store(
            "k",
            ofRequest,
            EntryCodec.EncodeTransaction(new Command.DeleteRange("kv", "a"u8.ToArray(), "b"u8.ToArray()))
        );
        if (hasVariant)
        {
            Store("\vk", HashOf("", "start", "\u00ff"), EntryCodec.EncodeTransaction(Transaction.Of()));
        }

        var response = await node.ExpectAsync(status, "DELETE", $"/v1/kv?prefix=a&start={retry}", null, Key);

        Assert.Equal(status == 200 ? "true" : null, response["Raft-Replayed"]);

        void Store(string key, Hash128 hash, byte[] transaction) =>
            node.Consensus.Apply(EntryCodec.EncodeInEnvelope(new(key, hash, 3_600_000, 1000), [], transaction));

        static Hash128 HashOf(params string[] parts)
        {
            var bytes = parts.SelectMany(static part =>
                BitConverter.GetBytes((long)part.Length).Concat(Encoding.Latin1.GetBytes(part))
            );
            return Hash128.Read(SHA256.HashData(bytes.ToArray()).AsSpan(0, Hash128.Length));
        }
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
