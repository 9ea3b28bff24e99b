namespace RaftCluster.Tests.Replica;

/// <summary>What a device knows of its own earlier writes, and of the definition that it last saw.</summary>
public sealed class OwnWriteTests : DeviceTests
{
    [Fact]
    public async Task Second_write_from_one_read_goes_on_from_the_first()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea", 1));
        await ada.SyncAsync();
        var read = (await ada.Tasks.GetAsync("a"))!;

        await ada.Tasks.PatchAsync(read, read.Value with { Title = "jam", Hours = 2, Tags = ["x"] });
        await ada.Tasks.PatchAsync(read, read.Value with { Title = "rum", Hours = 3, Tags = ["y"] });
        await ada.Tasks.PatchAsync(read, read.Value with { Hours = 3 });
        await ada.SyncAsync();

        Assert.Equal(("a=rum/3", ""), (await ada.ShowAsync(), await ada.RefusedAsync()));
        Assert.Equal(["x", "y"], (await ada.Tasks.GetAsync("a"))!.Value.Tags);

        read = (await ada.Tasks.GetAsync("a"))!;
        await ada.Tasks.PatchAsync(read, read.Value with { Title = "gin" });
        await ada.Tasks.DeleteAsync(read);
        await ada.SyncAsync();
        Assert.Equal(("", ""), (await ada.ShowAsync(), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Rejected_write_says_whether_the_cluster_may_have_it()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea"));
        await ada.SyncAsync();
        var backup = Cluster.Backup;
        await ada.Tasks.InsertAsync("b", new Job("jam"));
        var copy = await DeviceAsync(copyOf: ada);
        await ada.Tasks.InsertAsync("c", new Job("rum"));
        await ada.SyncAsync();

        await copy.SyncAsync();
        await Cluster.RestoreAsync(backup);
        await ada.SyncAsync();

        Assert.True(Assert.Single(await copy.Replica.RefusedAsync()).MayBeApplied);
        Assert.Equal([false, false], (await ada.Replica.RefusedAsync()).Select(write => write.MayBeApplied));
    }

    [Fact]
    public async Task Device_forgotten_after_a_lost_first_response_adds_once()
    {
        await PutAsync("a", "tea");
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        await ada.ChangeAsync("a", job => job with { Hours = 1 });
        await ada.SyncAsync(Link.LosesUploadAnswers);
        var devices = (await Cluster.Node.GetAsync("/v1/tables/$devices/rows")).Json.GetProperty("items");
        await WriteAsync("DELETE", $"/v1/devices/{devices[0].GetProperty("key")}");

        await (await ada.OpenAsync()).SyncAsync();

        Assert.Equal(("a=tea/1", ""), (await ada.ShowAsync(), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Copies_with_the_same_first_writes_apply_them_once()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea", 1));
        var copy = await DeviceAsync(copyOf: ada);

        await ada.SyncAsync();
        await copy.SyncAsync();

        Assert.Equal(("a=tea/1", ""), (await copy.ShowAsync(), await copy.RefusedAsync()));
    }

    [Fact]
    public async Task Column_that_was_dropped_and_added_again_shows_as_in_a_read()
    {
        static string With(int byDefault) =>
            Device.Definition($$""",{"name":"n","type":"number","default":{{byDefault}}}""");
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("tea"));
        await ada.SyncAsync();
        await WriteAsync("PUT", "/v1/tables/tasks", With(1));
        await ada.SyncAsync();

        await WriteAsync("DELETE", "/v1/tables/tasks/columns/n");
        await WriteAsync("PUT", "/v1/tables/tasks", With(2));
        await WriteAsync("PUT", "/v1/tables/tasks", With(1));
        await ada.SyncAsync();

        var shown = await ada.Replica.Table("tasks", DeviceJson.Default.JsonObject).GetAsync("a");
        var read = await Cluster.Node.GetAsync("/v1/tables/tasks/rows/a");
        Assert.Equal((2, 2), (read.Json.GetProperty("n").GetInt32(), (int)shown!.Value["n"]!));
    }
}
