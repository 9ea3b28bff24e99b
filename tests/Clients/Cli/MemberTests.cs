using System.Text;
using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class MemberTests
{
    private const string Members = """
        {"cluster":"c","clusterId":"000000000000004d","epoch":1,"index":7,"term":2,"committed":true,"members":[
        {"id":"n1","role":"voter","promote":"auto","url":"http://127.0.0.1:1","peer":"127.0.0.1:2","matchIndex":50,"lag":0,"lastContactMs":0},
        {"id":"n2","role":"learner","promote":"manual","url":"http://127.0.0.1:3","peer":"127.0.0.1:4","matchIndex":41,"lag":9}]}
        """;

    [Fact]
    public async Task The_members_are_listed_for_people_and_for_programs()
    {
        await using var node = await NodeAsync();
        _ = node.On("GET", "/v1/members", 200, Members);
        var (table, json) = (new Prompt { Endpoints = node.Url }, new Prompt { Endpoints = node.Url });

        Assert.Equal(ExitCodes.Ok, await table.RunAsync("member", "list"));
        Assert.Contains("learner", table.Out, StringComparison.Ordinal);
        Assert.Contains("never", table.Out, StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Ok, await json.RunAsync("member", "list", "--json"));
        using var said = JsonDocument.Parse(json.Out);
        Assert.Equal(7, said.RootElement.GetProperty("index").GetInt64());
        Assert.Equal(9, said.RootElement.GetProperty("members")[1].GetProperty("lag").GetInt64());
    }

    [Theory]
    [InlineData(
        "POST /v1/members",
        """{"id":"n2","url":"http://127.0.0.1:3","peer":"127.0.0.1:4"}""",
        "add",
        "n2",
        "http://127.0.0.1:3",
        "127.0.0.1:4"
    )]
    [InlineData(
        "POST /v1/members",
        """{"id":"n2","url":"u","peer":"p","promote":"never"}""",
        "add",
        "n2",
        "u",
        "p",
        "--promote",
        "never"
    )]
    [InlineData("PATCH /v1/members/n2", """{"role":"voter"}""", "promote", "n2")]
    [InlineData("PATCH /v1/members/n2", """{"role":"learner"}""", "demote", "n2")]
    [InlineData("PATCH /v1/members/n2", """{"peer":"127.0.0.1:9"}""", "move", "n2", "--peer", "127.0.0.1:9")]
    [InlineData("PATCH /v1/members/n2", """{"peer":"h:9","force":true}""", "move", "n2", "--peer", "h:9", "--force")]
    [InlineData("PATCH /v1/members/n2", """{"priority":0}""", "set", "n2", "--priority", "0")]
    [InlineData("DELETE /v1/members/n2", "", "remove", "n2")]
    public async Task A_change_is_one_request(string request, string body, params string[] words)
    {
        await using var node = await NodeAsync();
        var parts = request.Split(' ');
        _ = node.On(parts[0], parts[1], 200, Members);
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync(["member", .. words]));
        var asked = Assert.Single(node.Requests, asked => asked.Line == request);
        Assert.Equal(body, Encoding.UTF8.GetString(asked.Body));
    }

    [Theory]
    [InlineData(409, "would-lose-quorum", ExitCodes.Rejected)]
    [InlineData(409, "member-exists", ExitCodes.Rejected)]
    [InlineData(409, "address-taken", ExitCodes.Rejected)]
    [InlineData(409, "too-many-members", ExitCodes.Rejected)]
    [InlineData(400, "malformed", ExitCodes.Rejected)]
    [InlineData(404, "no-such-member", ExitCodes.NotFound)]
    public async Task A_rejection_has_its_name_and_its_exit_code(int status, string code, int exitCode)
    {
        await using var node = await NodeAsync();
        _ = node.Problem("DELETE", "/v1/members/n2", status, code, "not-applied");
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(exitCode, await prompt.RunAsync("member", "remove", "n2", "--json"));
        using var said = JsonDocument.Parse(prompt.Error);
        Assert.Equal(
            (code, "not-applied"),
            (said.RootElement.GetProperty("error").GetString(), said.RootElement.GetProperty("outcome").GetString())
        );
    }

    [Fact]
    public async Task A_replacement_adds_waits_for_the_vote_and_removes()
    {
        await using var node = await NodeAsync();
        _ = node.On("GET", "/v1/members", 200, Members.Replace("learner", "voter", StringComparison.Ordinal));
        _ = node.On("POST", "/v1/members", 201, Members);
        _ = node.On("DELETE", "/v1/members/n1", 200, Members);
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(
            ExitCodes.Ok,
            await prompt.RunAsync("member", "replace", "n1", "n2", "http://127.0.0.1:3", "127.0.0.1:4")
        );
        Assert.Equal(
            ["GET /v1/members", "POST /v1/members", "GET /v1/members", "DELETE /v1/members/n1"],
            node.Requests.Select(asked => asked.Line)
                .Where(line => line.Contains("/v1/members", StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData(false, "not-applied", ExitCodes.Unavailable)]
    [InlineData(true, "partly-applied", ExitCodes.OutcomeUnknown)]
    public async Task Outcome_includes_the_steps_before_the_failure(bool isAdded, string outcome, int exitCode)
    {
        const string NoLeader = """{"status":503,"code":"no-leader","outcome":"not-applied","retryable":true}""";
        await using var node = await NodeAsync();
        _ = node.On("POST", "/v1/members", 201, Members);
        _ = node.Respond(
            "GET",
            "/v1/members",
            _ =>
                isAdded && !node.Requests.Any(static asked => asked.Line == "POST /v1/members")
                    ? (200, Members, [])
                    : (503, NoLeader, [("Content-Type", "application/problem+json")])
        );
        var prompt = new Prompt { Endpoints = node.Url };

        var code = await prompt.RunAsync(
            "member",
            "replace",
            "n1",
            "n2",
            "http://127.0.0.1:3",
            "127.0.0.1:4",
            "--json"
        );

        var said = JsonElement.Parse(prompt.Error.Trim().Split('\n')[^1]);
        Assert.Equal((exitCode, outcome), (code, said.GetProperty("outcome").GetString()));
    }

    [Fact]
    public async Task A_replacement_that_does_not_catch_up_removes_nothing()
    {
        await using var node = await NodeAsync();
        _ = node.On("GET", "/v1/members", 200, Members);
        _ = node.On("POST", "/v1/members", 201, Members).On("PATCH", "/v1/members/n2", 200, Members);
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(
            ExitCodes.Rejected,
            await prompt.RunAsync(
                "member",
                "replace",
                "n1",
                "n2",
                "http://127.0.0.1:3",
                "127.0.0.1:4",
                "--within",
                "1ms"
            )
        );
        Assert.Contains("nothing was removed", prompt.Error, StringComparison.Ordinal);
        foreach (var line in (string[])["POST /v1/members", "PATCH /v1/members/n2"])
        {
            var body = node.Requests.First(asked => asked.Line == line).Body;
            Assert.Equal("auto", JsonElement.Parse(body).GetProperty("promote").GetString());
        }

        Assert.DoesNotContain(node.Requests, asked => asked.Line.StartsWith("DELETE", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("n2", "n2", "n2 can't replace itself")]
    [InlineData("n1", "n2", "n2 is already a voter")]
    [InlineData("n9", "n4", "There is no member n9")]
    public async Task Replacing_a_member_by_another_member_is_rejected_and_changes_nothing(
        string old,
        string replacement,
        string why
    )
    {
        await using var node = await NodeAsync();
        _ = node.On(
            "GET",
            "/v1/members",
            200,
            """
            {"index":7,"committed":true,"members":[{"id":"n1","role":"voter"},{"id":"n2","role":"voter"},{"id":"n3","role":"voter"}]}
            """
        );
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(
            ExitCodes.Usage,
            await prompt.RunAsync("member", "replace", old, replacement, "http://127.0.0.1:3", "127.0.0.1:4")
        );
        Assert.Contains(why, prompt.Error, StringComparison.Ordinal);
        Assert.All(node.Requests, asked => Assert.StartsWith("GET", asked.Line, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_replacement_that_was_interrupted_is_gone_on_with()
    {
        await using var node = await NodeAsync();
        _ = node.On(
            "GET",
            "/v1/members",
            200,
            """
            {"index":7,"committed":true,"members":[{"id":"n1","role":"voter"},{"id":"n2","role":"voter"},{"id":"n3","role":"voter"},{"id":"n4","role":"voter"}]}
            """
        );
        _ = node.On("POST", "/v1/members", 200, Members).On("DELETE", "/v1/members/n2", 200, Members);

        Assert.Equal(
            ExitCodes.Ok,
            await new Prompt { Endpoints = node.Url }.RunAsync(
                "member",
                "replace",
                "n2",
                "n4",
                "http://127.0.0.1:3",
                "127.0.0.1:4"
            )
        );
    }

    [Fact]
    public async Task The_members_can_be_read_in_80_columns()
    {
        await using var node = await NodeAsync();
        _ = node.On(
            "GET",
            "/v1/members",
            200,
            Members.Replace("127.0.0.1:1\"", "10.20.30.40:8001\"", StringComparison.Ordinal)
        );
        var prompt = new Prompt { Endpoints = node.Url, IsInteractive = true };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("member", "list"));
        Assert.Contains("http://10.20.30.40:8001", prompt.Out, StringComparison.Ordinal);
        Assert.All(prompt.Lines, line => Assert.InRange(line.Length, 0, 80));
    }

    [Theory]
    [InlineData("member", "add", "n2")]
    [InlineData("member", "move", "n2")]
    [InlineData("member", "add", "n2", "u", "p", "--promote", "soon")]
    public async Task A_command_that_lacks_something_is_2_and_points_to_its_help(params string[] words)
    {
        var prompt = new Prompt { Endpoints = "http://127.0.0.1:1" };
        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(words));
        Assert.Contains($"See 'raftctl member {words[1]} --help'.", prompt.Error, StringComparison.Ordinal);
    }

    private static async Task<FakeNode> NodeAsync()
    {
        var node = await FakeNode.StartAsync();
        return node.On(
            "GET",
            "/v1/cluster",
            200,
            """{"id":"c","node":"n1","role":"leader","leader":null,"members":[]}"""
        );
    }
}
