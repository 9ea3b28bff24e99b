namespace RaftCluster.Tests.Node.Http.Transactions;

/// <summary>The wording of errors whose text is put together from several layers.</summary>
public sealed class TransactionErrorTests
{
    // The state machine's own words are stored, so they can't change. The API finds and replaces them.
    [Theory]
    [InlineData("""{"then":[{"op":"add","key":"k","by":1}]}""", "the row's value is not a number")]
    [InlineData("""{"then":[{"op":"patch","key":"k","value":{"n":1}}]}""", "the row's value is not a JSON object")]
    public async Task Stored_detail_is_reworded_for_the_response(string transaction, string expected)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("k", "text");

        var answer = await node.SendAsync("POST", "/v1/txn", transaction, "Content-Type: application/json");

        Assert.Contains(expected, answer.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Comparison_with_the_wrong_type_names_the_column()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"n","type":"number"}]}""");

        var answer = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"if":[{"table":"t","key":"r","column":"n","value":"1"}]}""",
            "Content-Type: application/json"
        );

        Assert.EndsWith(
            "but the column 'n' is of type number",
            answer.Json.GetProperty("detail").GetString(),
            StringComparison.Ordinal
        );
    }
}
