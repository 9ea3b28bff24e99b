using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl</c> and the client change rows without a leader, and never count twice.</summary>
public sealed class RowChangeCommandTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private Prompt _prompt = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _prompt = new Prompt
        {
            Endpoints = _node.Self.Url.AbsoluteUri,
            Time = new RaftCluster.Tests.Client.VirtualTime(jumps: false),
        };
        await _node.SendAsync(
            "PUT",
            "/v1/tables/items",
            """
            {"leaderless":{},"conflicts":"merge","columns":[
            {"name":"stock","type":"number","merge":"sum"},{"name":"tags","type":"array","merge":"set"}]}
            """
        );
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Addition_with_a_leader_sends_only_a_request_that_can_be_retried()
    {
        await RunAsync("table", "create", "plain");

        Assert.Equal("2", await RunAsync("row", "add", "plain", "a", "n", "2"));

        Assert.DoesNotContain("code=\"400\"", (await _node.GetAsync("/metrics")).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Sums_and_sets_are_changed_at_a_prompt()
    {
        Assert.Equal("5", await RunAsync("row", "add", "items", "a", "stock", "5"));
        Assert.Equal("3", await RunAsync("add", "a", "-2", "--table", "items", "--column", "stock"));
        await RunAsync("row", "add-element", "items", "a", "tags", "on sale");
        await RunAsync("row", "add-element", "items", "a", "tags", "7");
        await RunAsync("row", "add-element", "items", "a", "tags", "old");
        await RunAsync("row", "remove-element", "items", "a", "tags", "old");

        Assert.Equal("""{"stock":3,"tags":["on sale",7]}""", await RunAsync("row", "get", "items", "a"));
    }

    [Fact]
    public async Task Default_ttl_is_defined_and_a_row_is_touched()
    {
        await RunAsync("table", "create", "sessions", "--leaderless", "ttl=1h");
        await RunAsync("row", "put", "sessions", "a", "{}");
        Assert.NotNull((await _node.GetAsync("/v1/tables/sessions/rows/a"))["Raft-Ttl"]);

        Assert.StartsWith(
            "touched",
            await RunAsync("row", "touch", "sessions", "a", "--ttl", "never"),
            StringComparison.Ordinal
        );
        Assert.Null((await _node.GetAsync("/v1/tables/sessions/rows/a"))["Raft-Ttl"]);
        Assert.Equal(ExitCodes.NotFound, await _prompt.RunAsync("row", "touch", "sessions", "b"));
    }

    [Fact]
    public async Task Second_version_of_a_row_is_mentioned()
    {
        await RunAsync("table", "create", "carts", "--leaderless", "--conflicts", "record");
        await RunAsync("row", "put", "carts", "a", """{"v":1}""");

        Assert.StartsWith("added", await RunAsync("row", "put", "carts", "a", """{"v":2}"""), StringComparison.Ordinal);
        await RunAsync("row", "get", "carts", "a");
        Assert.Contains("2 versions", _prompt.Error, StringComparison.Ordinal);
        Assert.Equal(
            1,
            JsonElement.Parse(await RunAsync("row", "list", "carts", "--json")).GetProperty("conflicts").GetInt32()
        );
    }

    [Theory]
    [InlineData("change")]
    [InlineData("transaction")]
    [InlineData("put")]
    public async Task Write_whose_answer_is_lost_counts_once(string how)
    {
        await RunAsync("row", "add", "items", "a", "stock", "10");
        using var losing = new LosesFirstAnswer();
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [_node.Self.Url], Handler = losing }
        );
        var rows = client.Table("items");
        var read = await rows.GetAsync("a", cancellation: Cancellation);

        await Assert.ThrowsAsync<OutcomeUnknownException>(() =>
            how switch
            {
                "change" => rows.ChangeAsync("a", [RowChange.Add("stock")], cancellation: Cancellation),
                "put" => rows.PutAsync(
                    "a",
                    """{"stock":11,"tags":[]}"""u8.ToArray(),
                    new() { Resolve = read.Context },
                    Cancellation
                ),
                _ => (Task)client.Transaction().Then(rows["a"].Add(1, "stock")).CommitAsync(cancellation: Cancellation),
            }
        );
        Assert.Equal("""{"stock":11,"tags":[]}""", await RunAsync("row", "get", "items", "a"));
    }

    private async Task<string> RunAsync(params string[] arguments)
    {
        Assert.True(await _prompt.RunAsync(arguments) == ExitCodes.Ok, _prompt.Error);
        return _prompt.Out.TrimEnd();
    }

    private sealed class LosesFirstAnswer() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
    {
        private bool _hasLost;

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var answer = await base.SendAsync(request, cancellationToken);
            if (request.Method == HttpMethod.Get || _hasLost)
            {
                return answer;
            }

            _hasLost = true;
            answer.Dispose();
            throw new HttpRequestException(HttpRequestError.ResponseEnded, "the answer was lost");
        }
    }
}
