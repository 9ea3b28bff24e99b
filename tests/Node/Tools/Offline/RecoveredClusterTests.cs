using System.Collections.Immutable;
using RaftCluster.Chaos.Faults;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>Whole nodes before and after a recovery: which rows it keeps, and which cluster the others join.</summary>
[Long]
public sealed class RecoveredClusterTests : IAsyncLifetime
{
    private const string Rows = "/v1/tables/carts/rows";
    private const int Count = 20;

    private readonly TemporaryFolder _folder = new();
    private readonly ImmutableArray<Member> _members = TestNode.Members(4);
    private readonly Dictionary<int, HostedNode> _nodes = [];

    private string Members => $"--members {string.Join(',', _members[..3].Select(Addresses.Format))}";

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await StopAsync([.. _nodes.Keys]);
        _folder.Dispose();
    }

    [Theory]
    [InlineData("--promote never")]
    [InlineData("--replica")]
    public async Task Newest_log_without_leaderless_rows_gets_those_of_a_voter(string kind)
    {
        await StartClusterAsync("{}");
        await Start(4, $"{Join(1)} {kind}").DoAsync("GET /readyz");
        await FillAsync(1, "all");
        await StopAsync(3);
        await _nodes[1].DoAsync("PUT /v1/kv/late x");
        await _nodes[4].DoAsync("GET /v1/kv/late");
        await StopAsync(1, 2, 4);
        var before = FilesOf(3);

        await RecoverAsync(3, 4);

        Assert.Equal(before, FilesOf(3));
        Assert.Equal("x", (await Start(4).DoAsync("GET /v1/kv/late")).Text);
        Assert.Equal(Count, await CountAsync(4));
    }

    [Fact]
    public async Task Voter_that_missed_leaderless_writes_and_deletes_gets_them()
    {
        await StartClusterAsync("{}");
        await _nodes[1].DoAsync($"PUT {Rows}/gone?w=all {{}}");
        await StopAsync(3);
        await FillAsync(1, "2");
        await DeleteAsync("gone");
        await StopAsync(1, 2);

        // The log of n3 must not lose, so n1 contributes only its replica.
        File.Delete(Path.Combine(Data(1), "log", "vote"));
        await RecoverAsync(3, 1);

        Start(3);
        Assert.Equal(Count, await CountAsync(3));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Snapshot_from_before_a_sweep_brings_no_deleted_row_back(bool isChosen)
    {
        await StartClusterAsync("{}", "--compare-every 1s");
        await _nodes[1].DoAsync($"PUT {Rows}/gone?w=all {{}}");
        await StopAsync(3);
        var (replica, snapshot) = (Path.Combine(Data(3), "leaderless"), _folder.Sub("snapshot"));
        FolderCopy.Make(replica, snapshot);
        await Start(3, $"{Members} --compare-every 1s").DoAsync("GET /readyz");
        await DeleteAsync("gone");
        await _nodes[1].UntilAsync($"GET {Rows}/gone?r=all", answer => answer.Status == 404);
        await FillAsync(1, "all");
        await _nodes[1]
            .UntilAsync(
                "GET /v1/tables/carts/copies",
                answer =>
                    answer.Status == 200
                    && answer
                        .Json.GetProperty("copies")
                        .EnumerateArray()
                        .All(copy => copy.TryGetProperty("deleted", out var deleted) && deleted.GetInt64() == 0)
            );
        await StopAsync(1, 2, 3);
        Directory.Delete(replica, recursive: true);
        Directory.Move(snapshot, replica);
        var (chosen, other) = isChosen ? (3, 1) : (1, 3);
        File.Delete(Path.Combine(Data(other), "log", "vote"));

        Assert.Contains("1 of them are left out", await RecoverAsync(1, 3), StringComparison.Ordinal);

        Start(chosen);
        Assert.Equal(Count, await CountAsync(chosen));
    }

    [Fact]
    public async Task Rows_of_a_dropped_table_are_not_reported_as_merged()
    {
        await StartClusterAsync("{}");
        await FillAsync(1, "all");
        await StopAsync(3);
        await _nodes[1].UntilAsync("DELETE /v1/tables/carts", answer => answer.Status is 200 or 404);
        await StopAsync(1, 2);
        Directory.Delete(Path.Combine(Data(1), "leaderless"), recursive: true);

        Assert.Contains("leaderless 0 of its rows", await RecoverAsync(1, 3), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Corrupt_replica_of_the_chosen_directory_is_replaced()
    {
        await StartClusterAsync("{}");
        await FillAsync(1, "all");
        await StopAsync(1, 2, 3);
        Directory.Delete(Path.Combine(Data(1), "leaderless", "log"), recursive: true);
        File.Delete(Path.Combine(Data(2), "log", "vote"));

        await RecoverAsync(1, 2);

        Assert.Single(Directory.GetDirectories(Data(1), "leaderless.damaged-*"));
        Start(1);
        Assert.Equal(Count, await CountAsync(1));
    }

    [Fact]
    public async Task Sharded_rows_of_all_directories_survive_without_their_nodes()
    {
        await StartClusterAsync("{'n':1,'partitions':16}");
        await FillAsync(1, "all");
        await StopAsync(1, 2, 3);
        File.Delete(Path.Combine(Data(2), "log", "vote"));
        File.Delete(Path.Combine(Data(3), "log", "vote"));

        await RecoverAsync(1, 2, 3);

        await Start(1).DoAsync("POST /v1/tables/carts/copies?accept-loss=true");
        Assert.Equal(Count, await CountAsync(1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Empty_node_with_members_joins_the_recovered_cluster(bool hasWaited)
    {
        await LostClusterAsync();
        if (hasWaited)
        {
            await Start(2, Members).DoAsync("GET /livez");
            await StopAsync(2);
        }

        await Start(1).DoAsync("GET /v1/kv/a");

        Assert.Equal("kept", (await Start(2, Members).DoAsync("GET /v1/kv/a")).Text);
    }

    [Fact]
    public async Task Empty_node_that_is_waiting_joins_a_cluster_recovered_later()
    {
        await LostClusterAsync();
        await Start(2, Members).DoAsync("GET /livez");

        await Start(1).DoAsync("GET /v1/kv/a");

        Assert.Equal("kept", (await _nodes[2].DoAsync("GET /v1/kv/a")).Text);
    }

    [Fact]
    public async Task Old_member_does_not_start_beside_the_recovered_cluster()
    {
        await LostClusterAsync();
        await Start(3, Members).DoAsync("GET /livez");
        await Start(1).DoAsync("GET /v1/kv/a");
        Directory.Move(_folder.Sub("old"), Data(2));

        Assert.Equal(ExitCode.DataFolder, await Start(2, Join(1)).Exited);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Members_restart_although_the_node_to_join_has_lost_its_volume(bool isThirdUp)
    {
        await StartClusterAsync("{}");
        await _nodes[1].DoAsync("PUT /v1/kv/a?durability=all kept");
        await StopAsync(isThirdUp ? [1, 2] : [1, 2, 3]);
        Directory.Move(Data(1), _folder.Sub("unmounted"));
        await Start(1).DoAsync("GET /readyz");

        await Start(2, Join(1)).DoAsync("GET /livez");
        if (!isThirdUp)
        {
            Start(3, Join(1));
        }

        Assert.Equal("kept", (await _nodes[2].DoAsync("GET /v1/kv/a")).Text);
    }

    [Fact, NeedsRoot]
    public async Task Recovery_as_root_leaves_all_files_to_the_owner()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "needs root on Linux");
        await LostCluster.MakeAsync(Data(1), "n1", term: 3, entries: 9);
        await Tool.RunAsync("chown", "-R", "65534:65534", Data(1));

        await RecoverAsync(1);

        Assert.Empty((await Tool.ReadAsync("find", Data(1), "!", "-uid", "65534", "-o", "!", "-gid", "65534")).Trim());
    }

    private string Data(int node) => _folder.Sub($"n{node}");

    private string Join(int node) => $"--join {Addresses.Format(_members[node - 1].Url)}";

    private HostedNode Start(int node, string options = "") =>
        _nodes[node] = new HostedNode(faults: null, _members[node - 1], options, Data(node));

    private async Task StopAsync(params int[] nodes)
    {
        await Task.WhenAll(nodes.Select(node => _nodes[node].DisposeAsync().AsTask()));
        Array.ForEach(nodes, node => _nodes.Remove(node));
    }

    private async Task StartClusterAsync(string leaderless, string options = "")
    {
        List<HostedNode> voters = [.. Enumerable.Range(1, 3).Select(node => Start(node, $"{Members} {options}"))];
        await Task.WhenAll(voters.Select(node => node.DoAsync("GET /readyz")));
        await voters[0].DoAsync($"PUT /v1/tables/carts {{'leaderless':{leaderless}}}");
        await Task.WhenAll(voters.Select(node => node.DoAsync($"GET {Rows}")));
    }

    /// <summary>Leaves n1 recovered and stopped, n2 without a directory, and n3 with its old one.</summary>
    private async Task LostClusterAsync()
    {
        await StartClusterAsync("{}");
        await _nodes[1].DoAsync("PUT /v1/kv/a?durability=all kept");
        await StopAsync(1, 2, 3);
        Directory.Move(Data(2), _folder.Sub("old"));
        await RecoverAsync(1);
    }

    private Task<Answer[]> FillAsync(int node, string w) =>
        Task.WhenAll(Enumerable.Range(0, Count).Select(row => _nodes[node].DoAsync($"PUT {Rows}/k{row}?w={w} {{}}")));

    // An attempt that failed may have deleted the row.
    private async Task DeleteAsync(string key) =>
        await _nodes[1].UntilAsync($"DELETE {Rows}/{key}", answer => answer.Status is 200 or 404);

    private async Task<int> CountAsync(int node) =>
        (await _nodes[node].DoAsync($"GET {Rows}")).Json.GetProperty("items").GetArrayLength();

    private async Task<string> RecoverAsync(params int[] nodes)
    {
        using var output = new StringWriter();
        string[] words = ["--data", string.Join(',', nodes.Select(Data)), "--i-accept-data-loss"];
        Assert.True(await RecoverCommand.RunAsync(words, output, output) == ExitCode.Ok, output.ToString());
        return output.ToString();
    }

    private Dictionary<string, (long, DateTime)> FilesOf(int node) =>
        new DirectoryInfo(Data(node))
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .ToDictionary(file => file.FullName, file => (file.Length, file.LastWriteTimeUtc));
}
