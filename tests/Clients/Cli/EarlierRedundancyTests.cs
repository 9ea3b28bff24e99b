using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>Three scripted nodes of a release without <c>/v1/cluster/redundancy</c>, with a sharded table.</summary>
public sealed class EarlierRedundancyTests
{
    [Theory]
    [InlineData("node can-stop n2", 0, ExitCodes.Ok, "n2 can be stopped")]
    [InlineData("node can-stop n2", 5, ExitCodes.PreconditionFailed, "5 partitions of carts have lost a replica")]
    [InlineData("node can-stop n2", 1, ExitCodes.PreconditionFailed, "1 partition of carts has lost a replica, and is")]
    [InlineData("rolling-restart --yes", 5, ExitCodes.Rejected, "5 partitions of carts have lost a replica")]
    public async Task Placement_decides_where_the_nodes_give_no_answer(
        string command,
        int degraded,
        int exitCode,
        string said
    )
    {
        await using var n1 = await FakeNode.StartAsync();
        await using var n2 = await FakeNode.StartAsync();
        await using var n3 = await FakeNode.StartAsync();
        (string Id, FakeNode Node)[] nodes = [("n1", n1), ("n2", n2), ("n3", n3)];
        var members = string.Join(
            ',',
            nodes.Select(one => $"{{'id':'{one.Id}','role':'voter','url':'{one.Node.Url}','lag':0}}")
        );
        foreach (var (id, node) in nodes)
        {
            var role = id == "n1" ? "leader" : "follower";
            Script(
                "/v1/cluster",
                $"'id':'c','node':'{id}','role':'{role}','leader':{{'id':'n1'}},'members':[{members}]"
            );
            Script("/v1/members", $"'index':7,'committed':true,'members':[{members}]");
            Script("/v1/node", $"'node':'{id}','copies':{{'peers':[],'placed':[{{'table':'carts','warnings':[]}}]}}");
            Script(
                "/v1/tables/carts/placement",
                $"'n':3,'partitions':8,'degraded':{degraded},'members':[{{'node':'n1','partitions':24}}]"
            );
            _ = node.Problem("GET", "/v1/cluster/redundancy", 404, "not-found", "not-applied");

            void Script(string target, string fields) =>
                node.On("GET", target, 200, $"{{{fields}}}".Replace('\'', '"'));
        }

        var prompt = new Prompt { Endpoints = n1.Url };

        Assert.Equal(exitCode, await prompt.RunAsync(command.Split(' ')));
        Assert.Contains(said, prompt.Out + prompt.Error, StringComparison.Ordinal);
    }
}
