using RaftCluster.Client;
using RaftCluster.Tests.Integrations;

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

    [Fact]
    public async Task Node_that_failed_its_last_probe_does_not_replace_a_slow_one()
    {
        var time = new VirtualTime(jumps: false);
        var probesOfN2 = 0;
        using var script = new Script();
        using var http = new HttpMessageInvoker(
            new Interceptor(request =>
                request.RequestUri!.Host == "n2" && Interlocked.Increment(ref probesOfN2) > 1
                    ? throw new HttpRequestException("Connection refused")
                    : Task.CompletedTask
            )
            {
                InnerHandler = script,
            }
        );
        var monitor = new NodeMonitor(new() { Endpoints = [Script.N1, Script.N2], Time = time }, http);
        monitor.Check(Script.N2);
        await Eventually.HoldsAsync("n2 responds", () => monitor.LastReceivedAt(Script.N2) != long.MinValue);

        // The third probe starts only after the failure of the second was recorded.
        await Eventually.HoldsAsync(
            "n2 has failed a probe",
            () =>
            {
                time.Advance(monitor.Interval);
                monitor.Check(Script.N2);
                return Volatile.Read(ref probesOfN2) >= 3;
            }
        );

        Assert.Null(monitor.FindBetter(Script.N1));
    }
}
