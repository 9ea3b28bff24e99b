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

    [Theory]
    [InlineData(true, "a=tea/0 b=milk/0", "out-of-step:a")]
    [InlineData(false, "a=tea/1 b=milk/0", "")]
    public async Task Sum_is_not_resent_if_another_site_may_have_it(bool wasSent, string rows, string refused)
    {
        await AwaitNameAsync();
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea"));
        await ada.Tasks.InsertAsync("b", new Job("jam"));
        await ada.SyncAsync();
        var backup = Cluster.Backup;
        await ada.ChangeAsync("a", job => job with { Hours = 1 });
        await ada.ChangeAsync("b", job => job with { Title = "milk" });
        if (wasSent)
        {
            await ada.SyncAsync(Link.LosesUploadAnswers);
        }

        await Cluster.RestoreAsync(backup);
        await AwaitNameAsync();
        await ada.SyncAsync();

        Assert.Equal((rows, refused), (await ada.ShowAsync(), await ada.RefusedAsync()));
        Assert.All(await ada.Replica.RefusedAsync(), write => Assert.True(write.MayBeApplied));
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
