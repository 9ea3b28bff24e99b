using RaftCluster.Node.Consensus;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Host;

/// <summary>Nodes that keep a mark outside their data, as those of the packages do, bootstrap only once.</summary>
public sealed class ClusterMarkTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly Member[] _members = [.. TestNode.Members(2)];

    private Member First => _members[0];

    private Member Second => _members[1];

    private string[] Both => ["--members", string.Join(',', _members.Select(Addresses.Format))];

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Single_node_without_its_volume_exits_until_the_mark_is_deleted()
    {
        await using (var node = Start(First))
        {
            await node.DoAsync("PUT /v1/kv/order paid");
            await MarkedAsync(First);
        }

        Unmount(First);
        await using (var empty = Start(First, "--first-start", "all"))
        {
            Assert.Equal(ExitCode.DataFolder, await empty.Exited);
        }

        using var said = new StringWriter();
        var read = Assert.IsType<OptionsResult.Valid>(OptionReader.Read(ArgumentsOf(First), VariablesOf(First)));
        Assert.Equal(ExitCode.DataFolder, ConfigurationCheck.Run(read.Options, said, said, TimeProvider.System));
        Assert.Contains(MarkOf(First), said.ToString(), StringComparison.Ordinal);
        Assert.Contains("delete the mark", said.ToString(), StringComparison.Ordinal);

        File.Delete(MarkOf(First));
        await using var anew = Start(First);
        Assert.Equal(201, (await anew.DoAsync("PUT /v1/kv/order open")).Status);
    }

    [Fact, Long]
    public async Task Cluster_that_had_no_mark_gets_one_and_keeps_its_data()
    {
        await using (var unmarked = new HostedNode(First, ArgumentsOf(First)))
        {
            await unmarked.DoAsync("PUT /v1/kv/order paid");
        }

        for (var start = 0; start < 2; start++)
        {
            await using var node = Start(First);
            await MarkedAsync(First);
            Assert.Equal("paid", (await node.DoAsync("GET /v1/kv/order")).Text);
        }
    }

    [Fact, Long]
    public async Task Cluster_that_has_never_had_a_leader_leaves_no_mark()
    {
        await using var alone = Start(First, Both);
        await alone.DoAsync("GET /livez");
        await alone.StopAsync();

        Assert.False(File.Exists(MarkOf(First)));
    }

    [Fact, Long]
    public async Task Members_that_all_lack_their_volumes_wait_to_join()
    {
        await using (var first = Start(First, Both))
        await using (var second = Start(Second, Both))
        {
            await Task.WhenAll(MarkedAsync(First), MarkedAsync(Second));
        }

        Array.ForEach(_members, Unmount);
        await using var one = Start(First, Both);
        await using var other = Start(Second, Both);

        foreach (var node in (HostedNode[])[one, other])
        {
            await node.UntilAsync(
                "GET /readyz",
                static answer => answer.Text.Contains("waiting to join", StringComparison.Ordinal)
            );
            Assert.False(File.Exists(Path.Combine(_folder.Sub(node.Self.Id), DataFolder.IdentityName)));
        }
    }

    [Fact, Long]
    public async Task Marked_node_on_a_new_volume_joins_through_the_other_members()
    {
        await using var first = Start(First);
        await first.DoAsync("PUT /v1/kv/order paid");
        await MarkedAsync(First);
        File.Copy(MarkOf(First), MarkOf(Second));

        await using var empty = Start(Second, Both);

        Assert.Equal("paid", (await empty.DoAsync("GET /v1/kv/order")).Text);
    }

    private HostedNode Start(Member self, params string[] more) =>
        new(self, [.. ArgumentsOf(self), .. more], environment: VariablesOf(self));

    private string[] ArgumentsOf(Member self) =>
        ["--node", self.Id, "--data", _folder.Sub(self.Id), "--http", $"{self.Url}", "--peer", $"{self.Peer}"];

    private Dictionary<string, string> VariablesOf(Member self) => new() { ["RAFTCLUSTER_MARK"] = MarkOf(self) };

    private string MarkOf(Member self) => Path.Combine(_folder.Sub("marks"), self.Id);

    private Task MarkedAsync(Member self) =>
        Eventually.HoldsAsync($"{self.Id} has made its mark", () => File.Exists(MarkOf(self)));

    private void Unmount(Member self) => Directory.Move(_folder.Sub(self.Id), _folder.Sub($"unmounted {self.Id}"));
}
