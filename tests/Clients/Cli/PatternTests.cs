using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>Who writes jobs/* where the beginning of keys is meant.</summary>
public sealed class PatternTests
{
    [Theory]
    [InlineData("write 'jobs/' instead of 'jobs/*'", "lock", "jobs", "--guard", "jobs/*", "--", "true")]
    [InlineData(
        "write 'kv/web/' instead of 'kv/web/*'",
        "token",
        "create",
        "web",
        "--role",
        "write",
        "--on",
        "kv/web/*"
    )]
    [InlineData(
        "write --on 'kv/web/' --on 'orders'",
        "token",
        "create",
        "web",
        "--role",
        "write",
        "--on",
        "kv/web/,orders"
    )]
    public async Task Pattern_that_would_guard_or_allow_nothing_is_rejected(string said, params string[] words)
    {
        await using var node = await FakeNode.StartAsync();
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(words));
        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(node.Requests, asked => asked.Line.StartsWith("PUT", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_list_that_finds_nothing_for_a_star_says_why()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/kv?prefix=jobs%2F%2A&count=true", 200, """{"revision":1,"count":0}""");
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("list", "--prefix", "jobs/*", "--count"));
        Assert.StartsWith(
            "raftctl: --prefix is a key prefix, not a pattern: write 'jobs/'.",
            prompt.Error,
            StringComparison.Ordinal
        );
    }
}
