namespace RaftCluster.Tests.Replica;

/// <summary>A device on a link that breaks in long transfers.</summary>
public sealed class BadLinkTests : DeviceTests
{
    private const int Count = 300;

    private static readonly string _title = new('x', 1000);

    [Fact]
    public async Task Long_upload_goes_in_smaller_pieces_and_each_write_once()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("sum", new Job(_title));
        await ada.SyncAsync();
        await AddHoursAsync(ada, 60);
        ada.Wire.LongestTransfer = 20_000;

        await SyncOverBreaksAsync(ada);

        // The uploads that broke off arrive after all.
        Assert.NotEmpty(ada.Wire.Late);
        foreach (var (body, headers) in ada.Wire.Late)
        {
            Assert.Equal(409, (await Cluster.SendAsync("POST", "/v1/uploads", body, headers)).Status);
        }

        Assert.Equal((60, ""), (await HoursAsync(), await ada.RefusedAsync()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lost_response_to_a_cancellation_loses_no_write(bool isRestored)
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("sum", new Job(_title));
        await ada.SyncAsync();
        await AddHoursAsync(ada, 10);
        await ada.SyncAsync(Link.LosesUploads);
        await ada.SyncAsync(Link.LosesUploadAnswers);
        Assert.Equal(0, await HoursAsync());
        await (isRestored ? Cluster.RestoreAsync(Cluster.Backup) : Task.CompletedTask);

        await ada.OpenAsync();
        await ada.SyncAsync();

        Assert.Equal((10, ""), (await HoursAsync(), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Long_upload_whose_response_was_lost_is_not_packed_anew()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("sum", new Job(_title));
        await ada.SyncAsync();
        await AddHoursAsync(ada, 10);

        await ada.SyncAsync(Link.LosesUploadAnswers);
        await ada.SyncAsync();

        Assert.Equal((10, ""), (await HoursAsync(), await ada.RefusedAsync()));
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Download_takes_smaller_pages_and_fetches_each_row_once(bool followsTheFeed)
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        await (followsTheFeed ? bob.SyncAsync() : Task.CompletedTask);
        await ada.Replica.WriteAsync(Enumerable.Range(0, Count).Select(at => ada.Tasks.Insert($"{at}", new(_title))));
        await ada.SyncAsync();
        bob.Wire.LongestTransfer = 30_000;

        await SyncOverBreaksAsync(bob);

        Assert.Equal(await ada.ShowAsync(), await bob.ShowAsync());
        Assert.InRange(bob.Wire.Seen.Sum(seen => seen.Bytes), Count * 1000, Count * 1400);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task First_download_goes_on_after_the_replica_was_closed(bool isCompacted)
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        await ada.Replica.WriteAsync(Enumerable.Range(0, Count).Select(at => ada.Tasks.Insert($"{at}", new(_title))));
        await ada.SyncAsync();
        bob.Wire.BreaksAt = target => target.Contains("after=", StringComparison.Ordinal);
        await Assert.ThrowsAsync<LinkDownException>(() => bob.SyncAsync());
        Assert.Equal("", await bob.ShowAsync());
        await ada.Tasks.DeleteAsync((await ada.Tasks.GetAsync("0"))!);
        await ada.SyncAsync();
        if (isCompacted)
        {
            var revision = (await Cluster.SendAsync("PUT", "/v1/kv/later", "1")).Json.GetProperty("revision");
            Assert.Equal(200, (await Cluster.SendAsync("POST", "/v1/compact", $"{{\"revision\":{revision}}}")).Status);
        }

        bob.Wire.BreaksAt = null;
        await bob.OpenAsync();
        await bob.SyncAsync();

        Assert.Equal(await ada.ShowAsync(), await bob.ShowAsync());
        Assert.Equal(isCompacted, bob.Wire.Seen.Sum(seen => seen.Bytes) > Count * 1400);
    }

    private static async Task AddHoursAsync(Device device, int hours)
    {
        for (var added = 0; added < hours; added++)
        {
            await device.ChangeAsync("sum", job => job with { Hours = job.Hours + 1 });
        }
    }

    private static async Task SyncOverBreaksAsync(Device device)
    {
        for (var breaks = 0; await Record.ExceptionAsync(() => device.SyncAsync()) is { } failure; breaks++)
        {
            Assert.IsType<LinkDownException>(failure);
            Assert.InRange(breaks, 0, 50);
        }
    }

    private async Task<int> HoursAsync() =>
        (await Cluster.Node.GetAsync("/v1/tables/tasks/rows/sum")).Json.GetProperty("hours").GetInt32();
}
