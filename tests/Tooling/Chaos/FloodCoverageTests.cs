using RaftCluster.Chaos.Flood;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Host;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Chaos;

/// <summary>Whatever can stay open has a case in <c>chaos flood</c>.</summary>
public sealed class FloodCoverageTests
{
    private static IEnumerable<string?> Covered => FloodCases.All.Select(static one => one.Covers);

    [Fact]
    public void Every_route_that_stays_open_has_a_case()
    {
        var open = NodeFeatures
            .AllRoutes.SelectMany(static route => route.Verbs, static (route, verb) => (route.Path, Verb: verb))
            .Where(static one => one.Verb is { StaysOpen: true, IsHead: false })
            .Select(static one => $"{one.Verb.Verb} {one.Path}")
            .ToList();

        Assert.NotEmpty(open);
        Assert.Empty(open.Except(Covered));
    }

    [Fact]
    public async Task Every_grpc_method_that_stays_open_has_a_case()
    {
        await using var node = await TestNode.LeaderAsync();
        var methods = new EtcdMethods(node.Services).Grpc;

        var open = methods.Where(static method => method.Value.StaysOpen).Select(static method => method.Key).ToList();

        Assert.NotEmpty(open);
        Assert.Empty(open.Except(Covered));
    }
}
