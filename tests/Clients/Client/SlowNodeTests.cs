using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>The first endpoint responds, and reports a slow disk.</summary>
public sealed class SlowNodeTests
{
    [Theory]
    [InlineData(1, "n1")]
    [InlineData(2, "n2")]
    public async Task Client_leaves_a_slow_node_if_it_knows_another(int endpoints, string last)
    {
        using var script = new Script();
        script.Afterwards(request =>
        {
            (string, string)[] slow = request.RequestUri!.Host == "n1" ? [("Raft-Slow", "true")] : [];
            return Task.FromResult(
                Script.Response(
                    200,
                    "1",
                    "text/plain",
                    [("ETag", "\"1\""), ("Raft-Version", "1"), ("Raft-Revision", "1"), .. slow]
                )
            );
        });
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = endpoints == 1 ? [Script.N1] : [Script.N1, Script.N2],
                Handler = script,
            }
        );

        await Eventually.HoldsAsync(
            $"reads go to {last}",
            async () =>
            {
                Assert.NotNull((await client.GetAsync("a", cancellation: TestContext.Current.CancellationToken)).Row);
                return script.Requests is [{ Host: "n1" }, .., var newest] && newest.Host == last;
            }
        );
    }
}
