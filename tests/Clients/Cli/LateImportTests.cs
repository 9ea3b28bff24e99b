using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl</c> where a write's confirmation is late: from its home, or from its copies.</summary>
public sealed class LateImportTests
{
    private const string Row = "/v1/tables/t/rows/a";
    private const string Input = """{"key":"a","value":{"n":1}}""";
    private const string Written = """{"revision":7,"version":1}""";
    private const string FewCopies = """{"code":"copies-timeout","outcome":"unknown","detail":"too late"}""";

    [Fact]
    public async Task Import_waits_under_one_key_until_a_row_is_back_from_its_home()
    {
        await using var node = await StartAsync((504, AtHome("true")), (504, AtHome("true")), (201, Written));
        var prompt = new Prompt { Endpoints = node.Url, Input = Input };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("import", "-", "--table", "t", "--timeout", "5m"));
        Assert.Equal("1 rows written", prompt.Out.Trim());
        Assert.Single(
            node.Requests.Where(asked => asked.Line == $"PUT {Row}")
                .Select(asked => asked.Headers["Idempotency-Key"])
                .Distinct()
        );
    }

    [Fact]
    public async Task Row_that_is_only_at_its_home_counts_as_written()
    {
        await using var node = await StartAsync((504, AtHome("false")));
        var prompt = new Prompt { Endpoints = node.Url, Input = Input };

        Assert.Equal(ExitCodes.NotOnEveryDisk, await prompt.RunAsync("import", "-", "--table", "t"));
        Assert.Equal("1 rows written", prompt.Out.Trim());
        Assert.DoesNotContain("not written", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Put_that_is_only_at_its_home_blames_no_voter()
    {
        await using var node = await StartAsync((504, AtHome("false")));
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.NotOnEveryDisk, await prompt.RunAsync("row", "put", "t", "a", "{}"));
        Assert.Contains("how far this site lags", prompt.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("newest", 201, Written, ExitCodes.Ok)]
    [InlineData("newest", 409, """{"code":"conflict","outcome":"not-applied"}""", ExitCodes.OutcomeUnknown)]
    [InlineData("sum", 201, Written, ExitCodes.OutcomeUnknown)]
    public async Task Row_with_too_few_copies_is_written_again_if_that_is_safe(
        string merge,
        int status,
        string second,
        int exitCode
    )
    {
        await using var node = await StartAsync((504, FewCopies), (status, second));
        _ = node.On(
            "GET",
            "/v1/tables/t",
            200,
            $$"""
            {"name":"t","leaderless":{},"conflicts":"merge",
            "columns":[{"name":"n","type":"number","merge":"{{merge}}"}]}
            """
        );
        var prompt = new Prompt { Endpoints = node.Url, Input = Input };

        Assert.Equal(exitCode, await prompt.RunAsync("import", "-", "--table", "t", "--timeout", "5m"));
    }

    [Fact]
    public async Task Row_that_is_written_again_states_the_age_of_its_first_attempt()
    {
        await using var node = await StartAsync((504, FewCopies), (201, Written));
        _ = node.On("GET", "/v1/tables/t", 200, """{"name":"t","leaderless":{}}""");
        var prompt = new Prompt { Endpoints = node.Url, Input = Input };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("import", "-", "--table", "t", "--timeout", "5m"));
        Assert.Matches(
            "^true; age=[0-9]+$",
            node.Requests.Last(asked => asked.Line == $"PUT {Row}").Headers["Idempotency-Repeat"]
        );
    }

    private static string AtHome(string retryable) =>
        $$"""
            {"code":"durability-timeout","outcome":"applied","retryable":{{retryable}},
            "detail":"the write is applied at the site eu, and has not come here yet"}
            """;

    private static async Task<FakeNode> StartAsync(params (int Status, string Body)[] answers)
    {
        var next = 0;
        var node = (await FakeNode.StartAsync()).On("GET", "/v1/tables/t", 200, """{"name":"t"}""");
        return node.Respond(
            "PUT",
            Row,
            _ =>
            {
                var (status, body) = answers[Math.Min(next++, answers.Length - 1)];
                return (
                    status,
                    body,
                    [("Content-Type", status < 400 ? "application/json" : "application/problem+json")]
                );
            }
        );
    }
}
