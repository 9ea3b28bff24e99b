using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl conflict</c> and <c>client.Conflicts</c>, on a table without a leader.</summary>
public sealed class ConflictCommandTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private Prompt _prompt = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        // A lock is kept alive meanwhile: where waits jump ahead, it would be over at once.
        _prompt = new Prompt
        {
            Endpoints = _node.Self.Url.AbsoluteUri,
            Input = """{"items":["typed"]}""",
            Time = new RaftCluster.Tests.Client.VirtualTime(jumps: false),
        };
        await _node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{},"conflicts":"record"}""");
        foreach (var item in (string[])["tea", "jam"])
        {
            await _node.SendAsync("PUT", "/v1/tables/carts/rows/a%2F1", $$"""{"items":["{{item}}"]}""");
            await _node.SendAsync("PUT", "/v1/tables/carts/rows/b", $$"""{"items":["{{item}}"]}""");
        }
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Versions_are_listed_and_one_is_taken_by_the_beginning_of_its_id()
    {
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "list", "carts"));
        Assert.Equal(["a/1", "a/1", "b", "b"], _prompt.Out.TrimEnd().Split('\n').Select(line => line.Split('\t')[0]));
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "show", "carts/a/1", "--json"));
        var tea = JsonElement.Parse(_prompt.Out).GetProperty("versions")[1].GetProperty("id").GetString()!;

        Assert.Equal(
            ExitCodes.NotFound,
            await _prompt.RunAsync("conflict", "resolve", "carts/a/1", "--take", tea[..3])
        );
        Assert.Contains(tea, _prompt.Error, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "resolve", "carts/a/1", "--take", tea));
        Assert.Equal("""{"items":["tea"]}""", (await _node.GetAsync("/v1/tables/carts/rows/a%2F1")).Text);
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "resolve", "carts/b", "--value", "-"));
        Assert.Equal("""{"items":["typed"]}""", (await _node.GetAsync("/v1/tables/carts/rows/b")).Text);
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "list", "carts"));
        Assert.Empty(_prompt.Out);
    }

    [Fact]
    public async Task List_takes_a_prefix()
    {
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "list", "carts", "--prefix", "a/"));
        Assert.Equal(["a/1", "a/1"], _prompt.Out.TrimEnd().Split('\n').Select(line => line.Split('\t')[0]));
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("conflict", "watch", "carts", "--prefix", "b", "--once"));
        Assert.Equal(["b", "b"], _prompt.Out.TrimEnd().Split('\n').Select(line => line.Split('\t')[0]));
    }

    [Theory]
    [InlineData(ExitCodes.Usage, "resolve", "carts/b")]
    [InlineData(ExitCodes.Usage, "resolve", "carts", "--delete")]
    [InlineData(ExitCodes.NotFound, "show", "carts/nothing")]
    [InlineData(ExitCodes.NotFound, "list", "nowhere")]
    public async Task Impossible_conflict_command_is_explained(int code, params string[] words)
    {
        Assert.Equal(code, await _prompt.RunAsync(["conflict", .. words]));
        Assert.NotEmpty(_prompt.Error);
    }

    [Fact]
    public async Task A_program_decides_and_what_it_leaves_stays_open()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "needs a shell");
        const string decide =
            "[ \"$RAFT_TABLE/$RAFT_KEY\" = carts/b ] && exit 3; grep -c jam >/dev/null; echo '{\"items\":[\"both\"]}'";
        Assert.Equal(
            ExitCodes.Rejected,
            await _prompt.RunAsync("conflict", "watch", "carts", "--once", "--exec", decide)
        );
        Assert.Equal("a/1\twritten", _prompt.Out.TrimEnd());
        Assert.Contains(
            "carts/b was not resolved: the command ended with exit code 3",
            _prompt.Error,
            StringComparison.Ordinal
        );
        Assert.Equal("""{"items":["both"]}""", (await _node.GetAsync("/v1/tables/carts/rows/a%2F1")).Text);
        Assert.Equal("1", (await _node.GetAsync("/v1/tables/carts/rows/b"))["Raft-Conflicts"]);
    }

    [Theory]
    [InlineData(0, """{"items":["jam"],"note":2}""")]
    [InlineData(1, """{"items":["tea"],"note":1}""")]
    [InlineData(2, """{"items":[],"note":2}""")]
    public async Task The_client_keeps_the_columns_that_its_type_lacks(int taken, string row)
    {
        await _node.SendAsync("PUT", "/v1/tables/carts/rows/c", """{"items":["tea"],"note":1}""");
        await _node.SendAsync("PUT", "/v1/tables/carts/rows/c", """{"items":["jam"],"note":2}""");
        using var client = new RaftClusterClient(_node.Self.Url);

        await client.Conflicts.ResolveAsync(
            "carts",
            "c",
            ExampleJson.Default.Cart,
            carts => carts.ElementAtOrDefault(taken) ?? new Cart([]),
            TestContext.Current.CancellationToken
        );

        Assert.Equal(row, (await _node.GetAsync("/v1/tables/carts/rows/c")).Text);
    }

    [Fact]
    public async Task The_client_makes_one_row_of_all_versions()
    {
        using var client = new RaftClusterClient(_node.Self.Url);
        var stop = TestContext.Current.CancellationToken;
        var merged = await client.Conflicts.ResolveAsync(
            "carts",
            "b",
            ExampleJson.Default.Cart,
            carts => new Cart([.. carts.SelectMany(cart => cart.Items).Order()]),
            stop
        );
        Assert.True(merged);
        Assert.Equal("""{"items":["jam","tea"]}""", (await _node.GetAsync("/v1/tables/carts/rows/b")).Text);
        Assert.False(
            await client.Conflicts.ResolveAsync("carts", "b", ExampleJson.Default.Cart, carts => carts[0], stop)
        );
        Assert.Null(await client.Conflicts.GetAsync("carts", "nothing", stop));
        var open = Assert.Single(await client.Conflicts.ListAsync("carts", cancellation: stop).ToListAsync(stop));
        Assert.Equal(("a/1", true, 2), (open.Key, open.IsOpen, open.Versions.Count));
    }
}
