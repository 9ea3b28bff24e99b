using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class PlacementCommandTests
{
    private const string Path = "/v1/tables/carts/placement";

    private const string Refusal = """
        {"title":"t","detail":"n4 still holds partitions","status":409,"code":"change-in-progress",
        "outcome":"unknown","retryable":false}
        """;

    private const string Unknown = """
        {"title":"t","detail":"d","status":504,"code":"timeout","outcome":"unknown","retryable":false}
        """;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_wait_for_moves_shows_progress_only_on_a_terminal(bool isInteractive)
    {
        await using var node = await FakeNode.StartAsync();
        var left = new Queue<int>([8, 4, 0]);
        _ = node.Respond("GET", Path, _ => (200, Placement(moving: left.Dequeue()), []));
        var prompt = new Prompt { Endpoints = node.Url, IsInteractive = isInteractive };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("table", "placement", "carts", "--wait"));
        Assert.Equal(isInteractive, prompt.Error.Contains("\r 50 %,    4 partitions move", StringComparison.Ordinal));
        Assert.Equal(!isInteractive, prompt.Out.StartsWith("n4\tn4\t0\t8\t0\n", StringComparison.Ordinal));
        Assert.Contains("16 partitions, settled", prompt.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, 8, true)]
    [InlineData(0, 0, true)] // It hands its last rows over.
    [InlineData(0, 8, false)]
    public async Task A_removal_is_asked_for_again_while_partitions_move(int moving, int held, bool isRemoved)
    {
        await using var node = await FakeNode.StartAsync();
        var asked = 0;
        _ = node.On("GET", "/v1/cluster", 200, """{"id":"c","node":"n1","role":"leader","leader":null,"members":[]}""")
            .On("GET", "/v1/tables", 200, """{"items":[{"name":"carts","leaderless":{"partitions":16}}]}""")
            .On("GET", Path, 200, Placement(moving, held))
            .Respond(
                "DELETE",
                "/v1/members/n4",
                _ =>
                    ++asked < 4
                        ? (409, Refusal, [("Content-Type", "application/problem+json")])
                        : (200, """{"index":9,"committed":true,"members":[]}""", [])
            );
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(isRemoved, await prompt.RunAsync("member", "remove", "n4") == ExitCodes.Ok);
        Assert.Equal(!isRemoved, prompt.Error.Contains("n4 still holds partitions", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Unanswered_removal_names_a_member_only_if_it_still_waits(bool stillWaits)
    {
        await using var node = await FakeNode.StartAsync();
        using var polls = new SemaphoreSlim(0);
        var waits = true;
        _ = node.On("GET", "/v1/cluster", 200, """{"id":"c","node":"n1","role":"leader","leader":null,"members":[]}""")
            .On("GET", "/v1/tables", 200, """{"items":[{"name":"carts","leaderless":{"partitions":16}}]}""")
            .Respond(
                "GET",
                Path,
                asked =>
                {
                    var placement = Placement(moving: 0, held: 0, Volatile.Read(ref waits) ? "\"n3\"" : "");
                    _ = polls.Release();
                    return (200, placement, []);
                }
            )
            .Respond(
                "DELETE",
                "/v1/members/n4",
                _ =>
                {
                    // The second poll shows that the command has the result of the first.
                    polls.Wait(CancellationToken.None);
                    polls.Wait(CancellationToken.None);
                    Volatile.Write(ref waits, stillWaits);
                    return (504, Unknown, [("Content-Type", "application/problem+json")]);
                }
            );
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(
            ExitCodes.OutcomeUnknown,
            await prompt.RunAsync("member", "remove", "n4", "--timeout", "1m", "--json")
        );
        Assert.Contains("\"outcome\":\"unknown\"", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(stillWaits, prompt.Error.Contains("waits for n3", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Client_repeats_a_removal_that_has_begun()
    {
        await using var node = await FakeNode.StartAsync();
        var asked = 0;
        var retryable = Refusal.Replace("false", "true", StringComparison.Ordinal);
        _ = node.On("GET", "/v1/cluster", 200, """{"id":"c","node":"n1","role":"leader","leader":null,"members":[]}""")
            .Respond(
                "DELETE",
                "/v1/members/n4",
                _ =>
                    ++asked < 3
                        ? (409, retryable, [("Content-Type", "application/problem+json")])
                        : (200, """{"index":9,"committed":true,"members":[]}""", [])
            );
        var prompt = new Prompt { Endpoints = node.Url };

        // With a timeout, the command itself repeats nothing.
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("member", "remove", "n4", "--timeout", "1m"));
        Assert.Equal(3, asked);
    }

    private static string Placement(int moving, int held = 8, string waitsFor = "") =>
        $$"""
            {"table":"carts","n":3,"partitions":16,"settled":{{(moving == 0 ? "true" : "false")}},"moving":{{moving}},
            "waiting":0,"degraded":0,"paused":false,"warnings":[],"waitsFor":[{{waitsFor}}],
            "members":[{"node":"n4","zone":"n4","weight":0,"partitions":{{held}},"incoming":0}]}
            """;
}
