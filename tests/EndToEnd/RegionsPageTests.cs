using RaftCluster.Tests.Documentation;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Types the page on failovers at two sites of three nodes, and loses one where the page says so.</summary>
[Long]
public sealed class RegionsPageTests
{
    [Fact]
    public async Task Region_fails_over_and_back_as_its_page_says()
    {
        await using var eu = await TestCluster.StartAsync(3, "--site", "eu", "--election-timeout", "5s");
        await using var us = await TestCluster.StartAsync(3, "--site", "us", "--election-timeout", "5s");
        await using var shell = new PageShell(eu);
        var lines = Page.Read("docs/replicate/regions.md")
            .Blocks()
            .Where(block => block.Runner == nameof(RegionsPageTests))
            .SelectMany(block => block.Lines())
            .ToList();
        Assert.Contains(lines, line => Has(line.Command, "--force"));

        foreach (var (shown, comment, output) in lines)
        {
            var command = shown.Replace("127.0.0.1:9001", us.Authorities[0], StringComparison.Ordinal);
            if (Has(command, "--force"))
            {
                await TestCluster.KillAsync(eu.Nodes);
            }
            else if (Has(command, "failback"))
            {
                eu.StartAll();
                await eu.ReadyAsync();
            }
            else if (Has(command, "site check"))
            {
                await AllRespondAsync(us, "/v1/tables/orders", 200);
            }
            else if (Has(command, "readyz"))
            {
                await AllRespondAsync(eu, "/readyz", 200);
                await AllRespondAsync(eu, "/readyz?sites=true", 503);
                await AllRespondAsync(us, "/readyz?sites=true", 200);
            }

            var fault = await shell.TypeAsync(command, comment) ?? shell.FindMissing(output);
            Assert.True(fault is null, $"{command}\n{fault}");
        }

        await AllRespondAsync(eu, "/readyz?sites=true", 200);
    }

    private static bool Has(string command, string text) => command.Contains(text, StringComparison.Ordinal);

    private static Task AllRespondAsync(TestCluster site, string target, int status) =>
        Task.WhenAll(
            site.Nodes.Select(node =>
                Eventually.HoldsAsync(
                    $"{target} gets {status} at {node.Id}",
                    async () => (await node.Client.SendAsync(HttpMethod.Get, target, body: null)).Status == status
                )
            )
        );
}
