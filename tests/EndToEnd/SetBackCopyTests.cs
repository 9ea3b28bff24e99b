using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node whose copy of the tables without a leader is an old one notices that.</summary>
public sealed class SetBackCopyTests : ClusterTests
{
    private const string Rows = "/v1/tables/carts/rows";

    private protected override string[] Options => ["--compare-every", "1s", "--wait", "60s"];

    [Fact]
    public async Task Old_copy_brings_no_row_back_whose_tombstone_is_forgotten()
    {
        var (other, node) = (Cluster.Nodes[0].Client, Cluster.Nodes[2]);
        var (folder, old) = (Path.Combine(node.Settings.Data, "leaderless"), Path.Combine(Cluster.Folder, "old"));
        Assert.Equal(201, (await other.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{}}""")).Status);
        await WriteAsync(HttpMethod.Put, "gone", "{}");
        await WriteAsync(HttpMethod.Put, "kept", "{}");
        await node.StopAsync();
        FolderCopy.Make(folder, old);
        node.Start();
        await WriteAsync(HttpMethod.Delete, "gone", null);
        await Eventually.HoldsAsync("the tombstone is forgotten", TestCluster.StartBound, async () =>
            (await other.SendAsync(HttpMethod.Get, "/v1/tables/carts/copies", null)).Json.GetProperty("copies")
                .EnumerateArray().All(static copy => copy.TryGetProperty("deleted", out var n) && n.GetInt64() == 0));

        await node.StopAsync();
        Directory.Delete(folder, recursive: true);
        Directory.Move(old, folder);
        node.Start();

        Assert.Equal(7, await node.EndAsync());
        await node.SaysAsync("was set back");
        node.Start();
        await Cluster.ReadyAsync();
        Assert.Equal(200, (await node.Client.SendAsync(HttpMethod.Get, $"{Rows}/kept?r=1", null)).Status);
        Assert.Equal(404, (await other.SendAsync(HttpMethod.Get, $"{Rows}/gone?r=all", null)).Status);

        Task WriteAsync(HttpMethod method, string key, string? value) => Eventually.HoldsAsync(
            "all copies have the write", TestCluster.StartBound,
            async () => (await other.SendAsync(method, $"{Rows}/{key}?w=all", value)).Status is 200 or 201 or 404
                && (await other.SendAsync(HttpMethod.Get, $"{Rows}/{key}?r=all", null)).Status
                    == (value is null ? 404 : 200));
    }
}
