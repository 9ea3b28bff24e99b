using System.Text.RegularExpressions;
using RaftCluster.Bench.Operations;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Host;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Bench;

/// <summary>Whatever can write has a line in <c>bench/Operations/operations.txt</c>.</summary>
public sealed class OperationCaseTests
{
    private readonly List<OperationStep> _steps = [.. OperationCase.ReadAll().SelectMany(static one => one.Steps)];

    [Fact]
    public void Every_writing_route_has_a_line()
    {
        var writing = NodeFeatures
            .AllRoutes.SelectMany(static route => route.Verbs, static (route, verb) => $"{verb.Verb} {route.Path}")
            .Where(static route => route.Split(' ')[0] is not ("GET" or "HEAD"))
            .ToList();

        Assert.NotEmpty(writing);
        Assert.All(writing, route => Assert.True(_steps.Exists(step => Matches(route, step)), "it has no line"));

        static bool Matches(string route, OperationStep step) =>
            Regex.IsMatch(
                $"{step.Method} {step.Path.Split('?')[0]}",
                $"^{string.Join('/', route.Split('/').Select(static part => part is ['{', ..] ? "[^/]+" : part))}$"
            );
    }

    [Fact]
    public async Task Every_writing_method_of_etcd_has_a_line()
    {
        await using var node = await TestNode.LeaderAsync();
        var methods = new EtcdMethods(node.Services);
        var named = _steps.Select(step =>
            step.Path.StartsWith("/v3/", StringComparison.Ordinal) ? methods.Json[step.Path[4..]].Name : step.Path
        );

        var writing = methods
            .Grpc.Values.Where(static method =>
                method.RequiredRight == Permissions.Write
                || method.RequiredRight == Permissions.Administer
                || method.Kind == RequestKind.Transaction
            )
            .Select(static method => method.Name)
            .ToList();

        Assert.NotEmpty(writing);
        Assert.Empty(writing.Except(named));
    }

    [Fact]
    public void Growth_in_both_halves_is_a_finding_and_a_warm_up_is_not()
    {
        var steady = new NodeUsage(Cpu: 10, Written: 1e9, Files: 0, Threads: 0, Resident: 0);
        var leaking = steady with { Files = 100 };

        Assert.Empty(steady.GrowthAfter(leaking));
        Assert.Equal(["open files grow"], leaking.GrowthAfter(leaking));
        Assert.Equal(["CPU time grows"], (steady with { Cpu = 30 }).GrowthAfter(steady));
    }
}
