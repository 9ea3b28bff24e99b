using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

[Long]
public sealed class BlockedLogTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Node_whose_log_nobody_reads_serves_stops_and_leaves_its_last_line()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux can enlarge a pipe");
        await using var cluster = await TestCluster.StartAsync(1);
        var settings = cluster.Nodes[0].Settings;
        await cluster.Nodes[0].StopAsync();
        var start = NodeProcess.Program.With([
            .. settings.Arguments,
            "--log-level",
            "debug",
            "--log-format",
            "json",
            "--exit-with-parent",
        ]);
        (start.RedirectStandardInput, start.RedirectStandardError) = (true, true);
        NodeProcess.RemoveInheritedOptions(start);
        using var node = Process.Start(start)!;
        using var http = new HttpClient { BaseAddress = settings.Http };
        http.DefaultRequestHeaders.ConnectionClose = true;

        await Eventually.HoldsAsync(
            "lines are dropped",
            async () =>
            {
                try
                {
                    for (var request = 0; request < 100; request++)
                    {
                        _ = await http.GetStringAsync("/livez", Cancellation);
                    }

                    var metrics = await http.GetStringAsync("/metrics", Cancellation);
                    return !metrics.Contains("\nraftcluster_dropped_log_lines_total 0", StringComparison.Ordinal);
                }
                catch (HttpRequestException) when (!node.HasExited)
                {
                    return false;
                }
            }
        );
        using var put = await http.PutAsync("/v1/kv/a", new StringContent("1"), Cancellation);
        node.StandardInput.Close();
        await node.WaitForExitAsync(Cancellation);

        Assert.Equal((true, ExitCode.Ok), (put.IsSuccessStatusCode, node.ExitCode));
        var messages = (await node.StandardError.ReadToEndAsync(Cancellation))
            .TrimEnd()
            .Split('\n')
            .Select(line => JsonElement.Parse(line).GetProperty("message").GetString()!)
            .ToList();
        Assert.Contains(messages, message => message.Contains("lines are missing", StringComparison.Ordinal));
        Assert.Contains($"node {settings.Id} stopped", messages);
    }
}
