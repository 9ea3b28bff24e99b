using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Host;

/// <summary>Neither missing volumes nor a forgotten <c>--rebuild</c> cost a cluster of three its data.</summary>
public sealed class KeptDataTests : IAsyncDisposable
{
    private const string RebuildWaits = "--rebuild discards this node's data";

    private readonly TemporaryFolder _folder = new();
    private readonly ImmutableArray<Member> _members = TestNode.Members(3);
    private readonly Dictionary<int, HostedNode> _nodes = [];

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. _nodes.Keys]);
        _folder.Dispose();
    }

    [Fact]
    public void First_start_majority_is_rejected_with_the_remedy()
    {
        var read = OptionReader.Read(
            ["--node", "n1", "--data", "d", "--first-start", "majority"],
            new Dictionary<string, string>()
        );

        var error = Assert.Single(Assert.IsType<OptionsResult.Invalid>(read).Errors);
        Assert.Contains("a new cluster needs all its voters", error, StringComparison.Ordinal);
    }

    [Fact, Essential]
    public async Task Majority_without_its_volumes_waits_for_the_third_voter()
    {
        await FoundAsync();
        await StopAsync(1, 2, 3);
        Directory.Move(Data(1), _folder.Sub("unmounted"));
        Directory.Delete(Data(2), recursive: true);

        Start(1);
        await SaysAsync(Start(2), "only when all its voters are running");
        Assert.Equal(503, (await _nodes[1].UntilAsync("PUT /v1/kv/a?wait=4s lost", _ => true)).Status);

        await StopAsync(1);
        Directory.Delete(Data(1), recursive: true);
        Directory.Move(_folder.Sub("unmounted"), Data(1));
        Start(1);
        Start(3);
        Assert.Equal("kept", (await _nodes[2].DoAsync("GET /v1/kv/a")).Text);
    }

    [Fact, Essential]
    public async Task Second_start_with_rebuild_keeps_a_log_that_the_majority_needs()
    {
        await FoundAsync();
        await StopAsync(3);
        await Start(3, "--rebuild").DoAsync("GET /readyz");
        await StopAsync(2);
        await _nodes[1].DoAsync("PUT /v1/kv/a later");

        // n1 may still take itself for the leader.
        await StopAsync(3);
        await SaysAsync(Start(3, "--rebuild"), RebuildWaits);

        await StopAsync(1, 3);
        Start(2);
        Assert.Equal("later", (await Start(3).DoAsync("GET /v1/kv/a")).Text);
    }

    [Fact, Long]
    public async Task Rebuild_begins_once_the_other_voters_work()
    {
        await FoundAsync();
        await StopAsync(1, 2, 3);
        var rows = Path.Combine(Data(3), "store");
        await SaysAsync(Start(3, "--rebuild"), RebuildWaits);
        Assert.True(Directory.Exists(rows));

        Start(1);
        Start(2);

        await _nodes[3].DoAsync("GET /readyz");
        Assert.False(Directory.Exists(rows));
        Assert.Equal("kept", (await _nodes[3].DoAsync("GET /v1/kv/a")).Text);
    }

    private static Task<Answer> SaysAsync(HostedNode node, string reason) =>
        node.UntilAsync("GET /readyz", answer => answer.Text.Contains(reason, StringComparison.Ordinal));

    private string Data(int node) => _folder.Sub($"n{node}");

    private HostedNode Start(int node, string options = "")
    {
        var members = string.Join(',', _members.Select(Addresses.Format));
        return _nodes[node] = new HostedNode(
            faults: null,
            _members[node - 1],
            $"--members {members} {options}",
            Data(node)
        );
    }

    private async Task StopAsync(params int[] nodes)
    {
        await Task.WhenAll(nodes.Select(node => _nodes[node].DisposeAsync().AsTask()));
        Array.ForEach(nodes, node => _nodes.Remove(node));
    }

    private async Task FoundAsync()
    {
        HostedNode[] voters = [Start(1), Start(2), Start(3)];
        await Task.WhenAll(voters.Select(node => node.DoAsync("GET /readyz")));
        await voters[0].DoAsync("PUT /v1/kv/a?durability=all kept");
    }
}
