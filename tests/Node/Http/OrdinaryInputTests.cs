namespace RaftCluster.Tests.Node.Http;

/// <summary>JSON as other programs and people write it means what the clean form means.</summary>
public sealed class OrdinaryInputTests
{
    [Theory]
    [InlineData("PUT", "/v1/tables/t", """{"maxRows":1000.0}""", 201)]
    [InlineData("PUT", "/v1/tables/t", """{"maxRows":1000.5}""", 400)]
    [InlineData("PUT", "/v1/tables/t", """{"maxRows":1.00000000000000000000000000000001}""", 400)]
    [InlineData("PUT", "/v1/tables/t", """{"leaderless":{"w":1.0},"conflicts":"RECORD"}""", 201)]
    [InlineData("PUT", "/v1/subscriptions/s", """{"from":0.0}""", 201)]
    [InlineData("POST", "/v1/txn", """{"if":[{"key":"a","revision":0.00}],"then":[{"op":"get","key":"a"}]}""", 200)]
    public async Task Numbers_may_have_a_fraction_of_zeros_and_words_any_case(
        string verb,
        string target,
        string body,
        int status
    )
    {
        await using var node = await TestNode.LeaderAsync();

        Assert.Equal(status, (await node.SendAsync(verb, target, body, "Content-Type: application/json")).Status);
    }
}
