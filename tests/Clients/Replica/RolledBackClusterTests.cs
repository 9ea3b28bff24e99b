namespace RaftCluster.Tests.Replica;

/// <summary>A cluster starts on a snapshot of its disk, which is newer than the device's first contact.</summary>
public sealed class RolledBackClusterTests : DeviceTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task Devices_get_the_new_rows_and_report_their_lost_writes(int laterWrites)
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        await ada.Tasks.InsertAsync("kept", new Job("Tea"));
        await ada.SyncAsync();
        await bob.SyncAsync();
        var disk = Cluster.Node.Consensus.CopyLog();
        await ada.Tasks.InsertAsync("undone", new Job("Jam"));
        await ada.SyncAsync();
        await bob.SyncAsync();
        await ada.OpenAsync();
        await bob.OpenAsync();

        await Cluster.RollBackAsync(disk);
        for (var at = 0; at < laterWrites; at++)
        {
            await PutAsync($"n{at}", "Rum");
        }

        await ada.SyncAsync();
        await bob.SyncAsync();

        var rows = "kept=Tea/0" + string.Concat(Enumerable.Range(0, laterWrites).Select(at => $" n{at}=Rum/0"));
        Assert.Equal((rows, rows), (await ada.ShowAsync(), await bob.ShowAsync()));
        Assert.Equal(("out-of-step:undone", ""), (await ada.RefusedAsync(), await bob.RefusedAsync()));
    }
}
