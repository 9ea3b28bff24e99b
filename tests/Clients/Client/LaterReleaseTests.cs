using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>The client reads what a later release may send, and sends it back unchanged.</summary>
public sealed class LaterReleaseTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task Unknown_words_of_a_definition_are_read_and_written_back()
    {
        const string Table =
            """{"name":"t","columns":[{"name":"a","type":"timestamp","merge":"max"},{"name":"b","type":"string"}],"key":"ulid","conflicts":"oldest","leaderless":{"w":"zone"}}""";
        using var client = _script
            .Json(200, $$"""{"revision":9,"items":[{{Table}}]}""")
            .Json(200, """{"revision":10}""")
            .Client(_time);

        var table = Assert.Single(await client.Tables.ListAsync(cancellation: Cancellation));
        await client.Tables.ReplaceAsync("t", table, cancellation: Cancellation);

        var columns = table.Columns!.Value;
        Assert.False(Enum.IsDefined(columns[0].Type));
        Assert.Equal(("timestamp", ColumnType.Text), (WireWords.Of(columns[0].Type), columns[1].Type));
        foreach (var member in (string[])["type:timestamp", "merge:max", "key:ulid", "conflicts:oldest", "w:zone"])
        {
            Assert.Contains(
                member,
                _script.Requests[^1].Body.Replace("\"", "", StringComparison.Ordinal),
                StringComparison.Ordinal
            );
        }
    }

    [Fact]
    public async Task Unknown_role_and_a_limit_with_a_fraction_of_zero_are_read()
    {
        using var client = _script
            .Json(200, """{"items":[{"name":"a","role":"auditor","revision":3,"limits":{"requests":2000.0}}]}""")
            .Json(
                200,
                """{"items":[{"name":"a","issuer":"i","audience":"x","keyIds":[],"revision":3,"limits":{"requests":2e3}}]}"""
            )
            .Client(_time);

        var token = Assert.Single(await client.Tokens.ListAsync(cancellation: Cancellation));
        var issuer = Assert.Single(await client.Issuers.ListAsync(cancellation: Cancellation));

        Assert.Equal(("auditor", 2000L), (WireWords.Of(token.Role), token.Limits!["requests"]));
        Assert.Equal(2000, issuer.Limits!["requests"]);
    }

    [Theory]
    [InlineData("{}", "null", ChangeKind.Delete)]
    [InlineData("null", "{}", ChangeKind.Insert)]
    [InlineData("{}", "{}", ChangeKind.Update)]
    public void Unknown_change_is_known_by_its_effect(string before, string after, ChangeKind kind)
    {
        var line =
            $$"""{"revision":3,"term":1,"index":4,"at":"2030-01-31T18:00:00Z","changes":[{"op":"expire","table":"t","key":"a","before":{{before}},"after":{{after}} }]}""";

        var read = Assert.IsType<FeedLine.Event>(FeedLine.Parse(System.Text.Encoding.UTF8.GetBytes(line)));

        Assert.Equal(kind, Assert.Single(read.Change.Changes).Kind);
    }
}
