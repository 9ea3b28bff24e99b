using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node whose copy of the tables without a leader is an old one notices that.</summary>
[Long]
public sealed class SetBackCopyTests : ClusterTests
{
    private const string Rows = "/v1/tables/carts/rows";

    private protected override string[] Options => ["--compare-every", "1s", "--wait", "60s"];

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Old_copy_brings_no_row_back_whose_tombstone_is_forgotten(bool votes)
    {
        var other = Cluster.Nodes[0].Client;
        var node = votes ? Cluster.Nodes[2] : await Cluster.JoinAsync(Cluster.Nodes[0], "--promote", "never");
        await Cluster.ReadyAsync();
        var (folder, old) = (Path.Combine(node.Settings.Data, "leaderless"), Path.Combine(Cluster.Folder, "old"));
        // A member without a vote holds rows only of a placed table.
        var table = votes ? """{"leaderless":{}}""" : """{"leaderless":{"n":3,"partitions":256}}""";
        Assert.Equal(201, (await other.SendAsync(HttpMethod.Put, "/v1/tables/carts", table)).Status);
        await WriteAsync(HttpMethod.Put, "gone", "{}");
        for (var row = 0; row < 20; row++)
        {
            await WriteAsync(HttpMethod.Put, $"kept{row}", "{}");
        }

        await node.StopAsync();
        FolderCopy.Make(folder, old);
        node.Start();
        await WriteAsync(HttpMethod.Delete, "gone", null);
        await Eventually.HoldsAsync(
            "the tombstone is forgotten",
            async () =>
                (await other.SendAsync(HttpMethod.Get, "/v1/tables/carts/copies", null))
                    .Json.GetProperty("copies")
                    .EnumerateArray()
                    .All(static copy => copy.TryGetProperty("deleted", out var n) && n.GetInt64() == 0)
        );

        await node.StopAsync();
        Directory.Delete(folder, recursive: true);
        Directory.Move(old, folder);
        node.Start();

        Assert.Equal(7, await node.EndAsync());
        await node.SaysAsync("was rolled back");
        node.Start();
        await Cluster.ReadyAsync();
        await ShowsAsync("kept0", 200);
        await ShowsAsync("gone", 404);

        Task ShowsAsync(string key, int status) =>
            Eventually.HoldsAsync(
                $"all replicas respond {status} for {key}",
                async () => (await other.SendAsync(HttpMethod.Get, $"{Rows}/{key}?r=all", null)).Status == status
            );

        Task WriteAsync(HttpMethod method, string key, string? value) =>
            Eventually.HoldsAsync(
                "all replicas have the write",
                async () =>
                    (await other.SendAsync(method, $"{Rows}/{key}?w=all", value)).Status is 200 or 201 or 404
                    && (await other.SendAsync(HttpMethod.Get, $"{Rows}/{key}?r=all", null)).Status
                        == (value is null ? 404 : 200)
            );
    }
}
