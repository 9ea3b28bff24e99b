using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node whose next segment of the archive is an hour away.</summary>
[Long]
public sealed class LastSegmentTests : ClusterTests, IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private protected override int Count => 1;

    private protected override string[] Options => ["--backup-folder", Backups, "--archive-every", "1h"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string Backups => _folder.Sub("backups");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Stop_on_a_signal_archives_the_last_write()
    {
        var node = Cluster.Nodes[0];
        await Cluster.LeaderAsync();
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [node.Settings.Http], Patience = TestCluster.StartBound }
        );
        await Eventually.HoldsAsync(
            "the archive has begun",
            async () => (await client.GetStatusAsync(Cancellation)).Backup?.ArchivedRevision is not null
        );
        await client.PutAsync("last", "1"u8.ToArray(), cancellation: Cancellation);
        var revision = (await client.GetStatusAsync(Cancellation)).Revision;

        Assert.Equal(0, await node.StopAsync());

        string[] restore = ["restore", Backups, "--data", _folder.Sub("data"), "--node", "r1", "--json"];
        Assert.Equal(revision, (await ArchivingNode.RunAsync(restore)).Json.GetProperty("revision").GetInt64());
    }
}
