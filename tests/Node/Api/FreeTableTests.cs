using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Api;

/// <summary>Tables whose rows are any JSON objects.</summary>
public sealed class FreeTableTests
{
    [Theory]
    [InlineData("'default':'d'")]
    [InlineData("'nullable':true")]
    public async Task Columns_are_rejected_as_a_conflict(string option)
    {
        await using var node = await StartAsync();
        await node.DoAsync("PUT /v1/tables/t {}");

        var response = await node.SendAsync(
            $"PUT /v1/tables/t {{'columns':[{{'name':'d','type':'string',{option}}}]}}"
        );

        Assert.Equal(409, response.Status);
    }
}
