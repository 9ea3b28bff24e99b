using System.Globalization;
using System.Text;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>
/// Random requests go to a real etcd and to a node, and both give the same answers. <c>RAFT_ETCD_RUNS</c> states how
/// many runs of requests there are, <c>RAFT_ETCD_SEED</c> which ones.
/// </summary>
public sealed class ReferenceTests
{
    [Fact, Long]
    public async Task A_node_answers_random_requests_as_etcd_does()
    {
        await using var etcd = await RealEtcd.StartAsync("/opt/etcd35/usr/bin", data: null, "--unsafe-no-fsync");
        using var gateway = new HttpClient { BaseAddress = new Uri(etcd.Url) };
        await using var node = await TestNode.LeaderAsync();
        var comparison = new Comparison(
            new Server("etcd", gateway, etcd.Http),
            new Server("the node", node.Http, node.Http2)
        );
        var (runs, seed) = (Stated("RAFT_ETCD_RUNS", 400), Stated("RAFT_ETCD_SEED", 1));
        var differences = new Dictionary<string, (Difference Shortest, int Times)>(StringComparer.Ordinal);
        for (var run = 0; run < runs; run++)
        {
            var steps = new RandomSteps(new Random(seed + run)).Run();
            if (await comparison.PlayAsync(steps) is { } found)
            {
                var (shortest, times) = differences.GetValueOrDefault(found.Kind, (found, 0));
                differences[found.Kind] = (found.Steps < shortest.Steps ? found : shortest, times + 1);
            }
        }

        var report = new StringBuilder();
        foreach (var (kind, (shortest, times)) in differences.OrderByDescending(static found => found.Value.Times))
        {
            report.Append(CultureInfo.InvariantCulture, $"\n== {times} times: {kind}\n{shortest.Story}\n");
        }

        Assert.True(differences.Count == 0, report.ToString());
    }

    private static int Stated(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out var number)
            ? number
            : otherwise;
}
