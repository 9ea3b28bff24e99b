using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Host;

/// <summary>A node starts although its log ends at, or its rows are at, a list of members of long ago.</summary>
public sealed class CatchUpStartTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly Member[] _members = [.. TestNode.Members(3)];

    private Member Self => _members[0];

    private string Data => _folder.Sub("data");

    public void Dispose() => _folder.Dispose();

    [Fact, Long]
    public async Task New_node_does_not_listen_at_an_address_from_before_a_move()
    {
        await RunAsync($"--members {string.Join(',', _members[..2].Select(Addresses.Format))}", "GET /livez");
        await AppendAsync(isApplied: true, _members[2] with { Id = Self.Id }, _members[1]);

        await using var node = new HostedNode(Self, ["--data", Data, "--node", Self.Id]);

        Assert.Equal(200, (await node.DoAsync("GET /livez")).Status);
    }

    [Fact, Long]
    public async Task Removal_that_the_log_has_undone_does_not_stop_the_start()
    {
        await RunAsync("", "PUT /v1/kv/a 1");
        await AppendAsync(isApplied: true, _members[1]);
        await AppendAsync(isApplied: false, Self, _members[1]);

        await using var node = new HostedNode(faults: null, Self, "", Data);

        Assert.Equal(200, (await node.DoAsync("GET /livez")).Status);
    }

    private async Task RunAsync(string options, string request)
    {
        await using var node = new HostedNode(faults: null, Self, options, Data);
        await node.DoAsync(request);
        await node.StopAsync();
    }

    private async Task AppendAsync(bool isApplied, params Member[] voters)
    {
        await using var storage = await NodeStorage.OpenAsync(Data, [.. _members]);
        var (index, term) = (storage.Log.LastIndex + 1, storage.Votes.Term + 1);
        var former = storage.Newest.Configuration;
        var list = new ClusterConfiguration(ClusterConfiguration.Initial(voters).Members, former.StateVersion)
        {
            Nonce = former.Nonce,
        };
        storage.Votes.Save(term, votedFor: []);
        storage.Configurations.StorePending(new(index, term, list));
        _ = storage.Log.Append(term, LogEntryKind.Configuration, ConfigurationCodec.Encode(list));
        Assert.True(await storage.Log.SyncAsync(index));
        if (isApplied)
        {
            _ = storage.Rows.Apply(index, term, default);
        }
    }
}
