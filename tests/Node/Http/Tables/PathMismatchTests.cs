using RaftCluster.Tests.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Http.Tables;

public sealed class PathMismatchTests
{
    private const string Row = "/v1/tables/t/rows/1";
    private const string Stored = """{"Plan":1,"home":{"City":"Oslo"},"lines":[{"count":1}],"note":null}""";
    private const string Leaderless = """{"leaderless":{},"conflicts":"merge"}""";
    private const string Missing = """{"op":"set","path":["lines",1,"count"],"value":1}""";
    private const string MissingError = "lines[1].count: lines has no element 1";

    private static readonly (string Step, string Error)[] _cases =
    [
        (Missing, MissingError),
        ("""{"op":"set","path":["note",0],"value":1}""", "note[0]: note has no element 0"),
        ("""{"op":"set","path":["lines","a"],"value":1}""", "lines.a: lines is not an object"),
        ("""{"op":"remove","path":["lines",0,"count","a"]}""", "lines[0].count.a: lines[0].count is not an object"),
        ("""{"op":"set","path":["home",0],"value":1}""", "home[0]: home is not an array"),
        (
            """{"op":"set","path":["home","a","b"],"value":1,"requireParent":true}""",
            "home.a.b: home.a is missing or null, and the step has requireParent"
        ),
        (
            """{"op":"set","path":["home","city"],"value":1,"checkCase":[1]}""",
            "home.city: home has the field city in another letter case"
        ),
        (
            """{"op":"remove","path":["plan"],"checkCase":[0]}""",
            "plan: the row has the field plan in another letter case"
        ),
    ];

    [Theory, InlineData("{}"), InlineData(Leaderless)]
    public async Task Failed_patch_names_its_step_path_and_cause(string definition)
    {
        await using var node = await StartAsync(definition);
        foreach (var (step, error) in _cases)
        {
            var failed = await node.ExpectAsync(409, "PATCH", Row, PatchWith(step));

            Assert.Equal(("conflict", SentenceOf(error)), (failed.Code, DetailOf(failed)));
        }

        Assert.Equal(Stored, (await node.GetAsync(Row)).Text);
    }

    [Fact]
    public async Task Transaction_names_the_operation_and_its_step()
    {
        await using var node = await StartAsync("{}");
        var patch = $$"""{"op":"patch","table":"t","key":"1","value":{{PatchWith(Missing)}}}""";

        var failed = await node.ExpectAsync(
            409,
            "POST",
            "/v1/txn",
            $$"""{"then":[{"op":"get","table":"t","key":"1"},{{patch}}]}"""
        );

        Assert.Equal(("then[1]", SentenceOf(MissingError)), (failed.Field, DetailOf(failed)));
    }

    [Fact]
    public async Task Stored_outcome_gives_the_same_error_also_for_a_huge_name()
    {
        await using var node = await StartAsync("{}");
        var name = "a" + string.Concat(Enumerable.Repeat("😀", 40_000));
        var patch = PatchWith($$"""{"op":"set","path":["lines",7,"{{name}}"],"value":1}""");

        var first = await node.ExpectAsync(409, "PATCH", Row, patch, "Idempotency-Key: k");
        var replayed = await node.ExpectAsync(409, "PATCH", Row, patch, "Idempotency-Key: k");

        Assert.EndsWith("…: lines has no element 7; nothing changed", DetailOf(first), StringComparison.Ordinal);
        Assert.Equal(("true", DetailOf(first)), (replayed["Raft-Replayed"], DetailOf(replayed)));
    }

    [Fact]
    public async Task Entry_of_format_9_keeps_the_text_that_it_always_stored()
    {
        await using var node = await StartAsync("{}");
        node.Consensus.EntryFormat = 9;

        var failed = await node.ExpectAsync(409, "PATCH", Row, PatchWith(Missing));

        Assert.Equal(
            "a path of the patch does not match the row: a name needs an object, and an index an existing array element"
                + "; a name in checkCase must not be stored in another letter case"
                + "; with requireParent, no parent may be missing or null",
            DetailOf(failed)
        );
    }

    private static string PatchWith(string step) => $$"""[{"op":"set","path":["a"],"value":1},{{step}}]""";

    private static string SentenceOf(string error) => $"step [1] of the patch can't change {error}; nothing changed";

    private static string? DetailOf(Answer answer) => answer.Json.GetProperty("detail").GetString();

    private static async Task<TestNode> StartAsync(string definition)
    {
        var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", definition);
        var put = await node.SendAsync("PUT", Row, Stored);
        Assert.True(put.Status < 300, put.Text);
        return node;
    }
}
