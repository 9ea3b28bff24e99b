using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>What <c>raftctl table share</c> asks and says about the rows that a table has.</summary>
public sealed class ShareCommandTests
{
    private const string Sum = """[{"name":"n","type":"number","merge":"sum"}]""";

    [Theory]
    [InlineData(Sum, 0, ExitCodes.Ok, null)]
    [InlineData(Sum, 3, ExitCodes.Rejected, "the column n is a sum")]
    [InlineData("[]", 0, ExitCodes.Ok, null)]
    [InlineData("[]", 3, ExitCodes.Ok, "the rows of t have no write timestamps yet")]
    public async Task One_list_of_tables_decides_rejection_and_warning(string columns, int rows, int code, string? said)
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/sites", 200, """{"name":"eu","items":[{"name":"us"}]}""")
            .On("GET", "/v1/tables/t", 200, $$"""{"name":"t","revision":4,"columns":{{columns}}}""", ("ETag", "\"4\""))
            .On("GET", "/v1/tables", 200, $$"""{"items":[{"name":"t","rows":{{rows}}}]}""")
            .On("PUT", "/v1/tables/t", 200, """{"revision":5,"version":2}""", ("ETag", "\"5\""));
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(code, await prompt.RunAsync("table", "share", "t", "--with", "us"));
        Assert.Equal(said is null, prompt.Error.Length == 0);
        Assert.Contains(said ?? "", prompt.Error, StringComparison.Ordinal);
        Assert.Single(node.Requests, asked => asked.Line == "GET /v1/tables");
        Assert.Equal(code == ExitCodes.Ok, node.Requests.Any(asked => asked.Line == "PUT /v1/tables/t"));
    }
}
