using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class ReplicasCommandTests
{
    private const string Same = """ "rows":2,"deleted":0,"hash":"a" """;
    private const string Other = """ "rows":2,"deleted":0,"hash":"b" """;
    private const string Shorter = """ "rows":1,"deleted":1,"hash":"c" """;
    private const string Unswept = """ "rows":2,"deleted":1,"hash":"d" """;
    private const string Placed = """ "rows":5,"deleted":0,"hash":"e","strays":0 """;

    [Theory]
    [InlineData(Same, Same, ExitCodes.Ok, "^$")]
    [InlineData(Other, Same, ExitCodes.Ok, "^$")]
    [InlineData(Placed, Placed, ExitCodes.Ok, "^$")]
    [InlineData(Other, Other, ExitCodes.ReplicasDiffer, "replicas differ, and none.*table compare carts")]
    [InlineData(Shorter, Shorter, ExitCodes.ReplicasDiffer, "replicas differ, and none")]
    [InlineData(Shorter, Other, ExitCodes.Ok, "replicas differ, but they are changing")]
    [InlineData(Unswept, Unswept, ExitCodes.Ok, "replicas differ, but tombstones")]
    public async Task Copies_that_differ_are_told_and_fail_if_that_lasts(
        string first,
        string second,
        int code,
        string said
    )
    {
        await using var node = await FakeNode.StartAsync();
        var states = new Queue<string>([first, second]);
        _ = node.Respond(
            "GET",
            "/v1/tables/carts/copies",
            _ =>
                (
                    200,
                    $$"""
                    {"table":"carts","copies":[
                    {"node":"n1","answers":true,{{Same}}},{"node":"n2","answers":true,{{states.Dequeue()}}}]}
                    """,
                    []
                )
        );
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(code, await prompt.RunAsync("table", "copies", "carts"));
        Assert.Matches(said, prompt.Error);
    }
}
