using System.Text.Json.Serialization;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Replica;

/// <summary>An app saves one read several times, after changes in place or in copies.</summary>
public sealed partial class RepeatedPatchTests : DeviceTests
{
    private const string Unchanged = """{"title":"tea","hours":1,"tags":[]}""";

    private Device _device = null!;

    private ReplicaTable<Chore> Chores => _device.Replica.Table("tasks", ChoreJson.Default.Chore);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Change_in_place_can_be_taken_back(bool isMadeBeforeTheFirstIsStored)
    {
        var read = await ReadAsync();
        (read.Value.Title, read.Value.Hours) = ("jam", 0);
        read.Value.Tags.Add("x");
        var first = Chores.Patch(read, read.Value);
        await (isMadeBeforeTheFirstIsStored ? Task.CompletedTask : _device.Replica.WriteAsync(first));
        (read.Value.Title, read.Value.Hours) = ("tea", 1);
        read.Value.Tags.Clear();
        var second = Chores.Patch(read, read.Value);
        await (isMadeBeforeTheFirstIsStored ? _device.Replica.WriteAsync(first) : Task.CompletedTask);

        await _device.Replica.WriteAsync(second);

        Assert.Equal("a=tea/1*", await _device.ShowAsync());
        await AssertSyncedAsync(Unchanged);
    }

    [Fact]
    public async Task Copies_and_changes_in_place_keep_each_others_columns()
    {
        var read = await ReadAsync();
        var early = Chores.Patch(read, read.Value with { Tags = ["x"] });
        await Chores.PatchAsync(read, read.Value with { Title = "jam" });
        read.Value.Hours = 0;
        await Chores.PatchAsync(read, read.Value);

        await _device.Replica.WriteAsync(early);

        await AssertSyncedAsync("""{"title":"jam","hours":0,"tags":["x"]}""");
    }

    [Fact]
    public async Task Unchanged_value_after_the_patch_of_a_copy_is_rejected()
    {
        var read = await ReadAsync();
        await Chores.PatchAsync(read, read.Value);
        await Chores.PatchAsync(read, read.Value);
        await Chores.PatchAsync(read, read.Value with { Title = "jam" });

        var failed = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            Chores.PatchAsync(read, read.Value with { Title = "tea" })
        );

        Assert.Contains("column 'title'", failed.Message, StringComparison.Ordinal);
        await AssertSyncedAsync("""{"title":"jam","hours":1,"tags":[]}""");
    }

    [Fact]
    public async Task Copy_from_before_a_change_in_place_is_rejected()
    {
        var read = await ReadAsync();
        var copy = read.Value with { Hours = 2 };
        read.Value.Title = "jam";
        await Chores.PatchAsync(read, read.Value);

        await Assert.ThrowsAsync<InvalidOperationException>(() => Chores.PatchAsync(read, copy));
        await Chores.PatchAsync(read, read.Value with { Hours = 2 });

        await AssertSyncedAsync("""{"title":"jam","hours":2,"tags":[]}""");
    }

    [Fact]
    public async Task Omitted_null_resets_a_column_that_forbids_it()
    {
        await WriteAsync("PUT", "/v1/tables/tasks/rows/a", """{"title":"tea","hours":1,"tags":["x"]}""");
        _device = await DeviceAsync();
        await _device.SyncAsync();
        var read = (await Chores.GetAsync("a"))!;

        await Chores.PatchAsync(read, read.Value with { Tags = null! });

        await AssertSyncedAsync(Unchanged);
    }

    private async Task<ReplicaRow<Chore>> ReadAsync()
    {
        await PutAsync("a", "tea", hours: 1);
        _device = await DeviceAsync();
        await _device.SyncAsync();
        return (await Chores.GetAsync("a"))!;
    }

    private async Task AssertSyncedAsync(string row)
    {
        await _device.SyncAsync();
        Assert.Equal((row, ""), (await RowAsync("a"), await _device.RefusedAsync()));
    }

    internal sealed record Chore
    {
        public string Title { get; set; } = "";

        public int Hours { get; set; }

        public List<string> Tags { get; set; } = [];
    }

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault
    )]
    [JsonSerializable(typeof(Chore))]
    internal sealed partial class ChoreJson : JsonSerializerContext;
}
