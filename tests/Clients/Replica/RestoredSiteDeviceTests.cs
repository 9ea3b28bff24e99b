using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;

namespace RaftCluster.Tests.Replica;

/// <summary>A device's site is restored, and may get its lost writes back from other sites.</summary>
public sealed class RestoredSiteDeviceTests : DeviceTests
{
    [Fact]
    public async Task Write_that_a_site_has_lost_may_still_be_applied()
    {
        await AwaitNameAsync();
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea"));
        await ada.SyncAsync();
        var backup = Cluster.Backup;
        await ada.Tasks.InsertAsync("b", new Job("jam"));
        await ada.SyncAsync();

        await Cluster.RestoreAsync(backup);
        await AwaitNameAsync();
        await ada.SyncAsync();

        Assert.True(Assert.Single(await ada.Replica.RefusedAsync()).MayBeApplied);
    }

    private protected override NodeOptions Configure(NodeOptions options) => options with { Site = "eu" };

    private async Task AwaitNameAsync()
    {
        await Cluster.Node.GetAsync("/v1/sites");
        await Cluster.Node.WhenRowsAsync(
            "the site has its name",
            () => Cluster.Node.RowsOf(SystemTables.Sites).Count > 0
        );
    }
}
