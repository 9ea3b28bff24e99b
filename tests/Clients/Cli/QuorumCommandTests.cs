using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl row</c>, and with it the client, on a table without a leader.</summary>
public sealed class QuorumCommandTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private Prompt _prompt = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _prompt = new Prompt
        {
            Endpoints = _node.Self.Url.AbsoluteUri,
            Time = new RaftCluster.Tests.Client.VirtualTime(jumps: false),
        };
        await _node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{"n":1},"conflicts":"record"}""");
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_write_states_its_quorum_and_replaces_the_version_that_was_read()
    {
        Assert.Equal(
            ExitCodes.Ok,
            await _prompt.RunAsync("row", "put", "carts", "42", """{"a":1}""", "--w", "all", "--sloppy", "--ttl", "30d")
        );
        Assert.Contains("on 1 of 1 disks", _prompt.Out, StringComparison.Ordinal);
        var context = (await GetAsync()).GetProperty("context").GetString()!;
        Assert.Equal(
            ExitCodes.Ok,
            await _prompt.RunAsync("row", "put", "carts", "42", """{"a":2}""", "--resolve", context)
        );
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("row", "put", "carts", "42", """{"a":3}"""));
        Assert.Equal(1, (await GetAsync()).GetProperty("conflicts").GetInt32());
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("table", "compare", "carts", "--accept-loss"));
    }

    [Fact]
    public async Task Copies_that_the_cluster_does_not_have_are_rejected_with_the_reason()
    {
        Assert.NotEqual(ExitCodes.Ok, await _prompt.RunAsync("row", "list", "carts", "--r", "2"));
        Assert.Contains("r requests more replicas than there are", _prompt.Error, StringComparison.Ordinal);
        Assert.NotEqual(ExitCodes.Ok, await _prompt.RunAsync("row", "delete", "carts", "42", "--w", "0"));
        Assert.Contains("is not a number of replicas", _prompt.Error, StringComparison.Ordinal);
        Assert.Contains(
            "n must be 1",
            (await _node.GetAsync("/v1/tables/carts/rows/42?n=2")).Text,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "n must be at most 1",
            (await _node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{"n":2}}""")).Text,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "must be at most 1",
            (await _node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{"w":2}}""")).Text,
            StringComparison.Ordinal
        );
    }

    private async Task<JsonElement> GetAsync()
    {
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("row", "get", "carts", "42", "--r", "1", "--json"));
        return JsonElement.Parse(_prompt.Out);
    }
}
