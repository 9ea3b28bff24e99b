using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Replica;

public sealed class ReplicaTests : DeviceTests
{
    [Fact]
    public async Task Offline_writes_show_at_once_and_reach_another_device()
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        await ada.Tasks.InsertAsync("ada/7", new Job("Tea"));
        await ada.Tasks.InsertAsync("ada/ü ?", new Job("Jam"));
        await ada.Tasks.InsertAsync("ada/9", new Job("Gone"));
        await ada.ChangeAsync("ada/7", job => job with { Hours = 2 });
        await ada.Tasks.DeleteAsync((await ada.Tasks.GetAsync("ada/9"))!);
        await ada.SyncAsync(Link.Down);
        Assert.Equal("the link is down", ada.Replica.Status.WaitReason);
        await ada.OpenAsync();
        Assert.Equal("ada/7=Tea/2* ada/ü ?=Jam/0*", await ada.ShowAsync());
        Assert.Equal(new ReplicaStatus(5, null, null), ada.Replica.Status);

        await ada.SyncAsync();
        await bob.SyncAsync();

        Assert.Equal("ada/7=Tea/2 ada/ü ?=Jam/0", await ada.ShowAsync());
        Assert.Equal(await ada.ShowAsync(), await bob.ShowAsync());
        Assert.True((await ada.OpenAsync()).Replica.Status is { PendingWrites: 0, LastSync: not null, Error: null });
    }

    [Fact]
    public async Task Conflict_stays_with_its_author_and_blocks_no_later_write()
    {
        await PutAsync("a", "Tea", 10);
        await PutAsync("b", "Jam");
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        var (a, b) = ((await ada.Tasks.GetAsync("a"))!, (await ada.Tasks.GetAsync("b"))!);
        await ada.Replica.WriteAsync(ada.Tasks.Delete(b), ada.Tasks.Patch(a, a.Value with { Title = "Milk" }));
        await ada.ChangeAsync("a", job => job with { Hours = 11 });
        await PutAsync("a", "Rum", 15);

        await ada.SyncAsync();

        Assert.Equal("a=Rum/16 b=Jam/0", await ada.ShowAsync());
        var refused = Assert.Single(await (await ada.OpenAsync()).Replica.RefusedAsync());
        Assert.Equal(("conflict", "title"), (refused.Code, Assert.Single(refused.Rows[1].Columns)));
        Assert.Equal("Milk", refused.Rows[1].Value!.Value.GetProperty("title").GetString());
        await refused.RetryAsync(wins: true);
        await refused.RetryAsync(wins: true);
        Assert.Equal(1, ada.Replica.Status.PendingWrites);
        await ada.SyncAsync();
        Assert.Equal(("a=Milk/16", ""), (await ada.ShowAsync(), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Lost_answer_and_a_restart_apply_once_while_downloads_go_on()
    {
        await PutAsync("a", "Tea");
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        await ada.ChangeAsync("a", job => job with { Tags = ["sent"] });
        await ada.SyncAsync();
        await ada.ChangeAsync("a", job => job with { Hours = 1 });
        await PutAsync("b", "Jam");
        await ada.SyncAsync(Link.LosesUploadAnswers);
        Assert.Equal("a=Tea/1* b=Jam/0", await ada.ShowAsync());
        await (await ada.OpenAsync()).ChangeAsync("a", job => job with { Hours = 3 });

        await ada.SyncAsync();

        Assert.Equal(("a=Tea/3 b=Jam/0", ""), (await ada.ShowAsync(), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Compacted_history_fetches_only_the_rows_that_differ()
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        var title = new string('x', 2000);
        await bob.Replica.WriteAsync(
            Enumerable.Range(100, 700).Select(at => bob.Tasks.Insert($"{at}", new Job(title)))
        );
        await bob.SyncAsync();
        await ada.SyncAsync();
        await ada.Tasks.InsertAsync("own", new Job("Mine"));
        await PutAsync("150", "Changed");
        await PutAsync("900", "New");
        await WriteAsync("DELETE", "/v1/tables/tasks/rows/400");
        await CompactAsync();
        var changed = new List<string>();
        ada.Replica.Changed += (_, told) => changed.AddRange(told.Keys.Select(row => row.Key));
        ada.Wire.Seen.Clear();

        await ada.SyncAsync();
        await bob.SyncAsync();

        Assert.Equal(["150", "400", "900", "own"], changed.Distinct().Order());
        Assert.InRange(ada.Wire.Seen.Sum(request => request.Bytes), 1, 100_000);
        Assert.Equal(701, await ada.Tasks.ListAsync().CountAsync());
        Assert.Equal(await bob.ShowAsync(), await ada.ShowAsync());
    }

    [Fact]
    public async Task Restore_rejects_exactly_the_writes_that_it_undid()
    {
        var (ada, bob) = (await DeviceAsync(), await DeviceAsync());
        await ada.Tasks.InsertAsync("kept", new Job("Tea"));
        await bob.Tasks.InsertAsync("bob", new Job("Rum"));
        await ada.SyncAsync();
        await bob.SyncAsync();
        var backup = Cluster.Backup;
        await ada.Tasks.InsertAsync("undone", new Job("Jam"));
        await ada.SyncAsync();
        await bob.SyncAsync();
        await bob.ChangeAsync("bob", job => job with { Hours = 1 });
        await Cluster.RestoreAsync(backup);

        await bob.SyncAsync();
        await ada.SyncAsync();

        Assert.Equal(("out-of-step:undone", ""), (await ada.RefusedAsync(), await bob.RefusedAsync()));
        Assert.Equal("bob=Rum/1 kept=Tea/0", await bob.ShowAsync());
        await (await ada.Replica.RefusedAsync())[0].RetryAsync();
        await ada.SyncAsync();
        Assert.Equal("bob=Rum/1 kept=Tea/0 undone=Jam/0", await ada.ShowAsync());
    }

    [Fact]
    public async Task Copied_file_takes_a_new_id_and_keeps_its_writes()
    {
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("a", new Job("Tea", 1));
        var copy = await DeviceAsync(copyOf: ada);
        await ada.SyncAsync();
        await copy.SyncAsync();
        await ada.Tasks.InsertAsync("b", new Job("Jam"));
        await copy.Tasks.InsertAsync("c", new Job("Rum"));
        await ada.SyncAsync();

        await copy.SyncAsync();

        Assert.Equal("out-of-step:c", await copy.RefusedAsync());
        await (await copy.Replica.RefusedAsync())[0].RetryAsync();
        await copy.SyncAsync();
        Assert.Equal("a=Tea/1 b=Jam/0 c=Rum/0", await copy.ShowAsync());
    }

    [Fact]
    public async Task Rows_follow_a_new_definition_and_old_apps_keep_its_columns()
    {
        await PutAsync("a", "Tea");
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        await WriteAsync(
            "PUT",
            "/v1/tables/tasks",
            Device.Definition(""",{"name":"rank","type":"number","default":5}""")
        );
        await WriteAsync(
            "PUT",
            "/v1/tables/tasks",
            Device.Definition(""",{"name":"rank","type":"number","default":6}""")
        );
        await ada.SyncAsync();
        await WriteAsync("PATCH", "/v1/tables/tasks/rows/a", """{"title":"Jam"}""");
        await ada.SyncAsync();
        var whole = await ada.Replica.Table("tasks", DeviceJson.Default.JsonObject).GetAsync("a");
        Assert.Equal(await RowAsync("a"), whole!.Value.ToJsonString());

        await ada.ChangeAsync("a", job => job with { Title = "Milk" });
        await WriteAsync("PATCH", "/v1/tables/tasks/rows/a", """{"rank":9}""");
        await ada.SyncAsync();

        Assert.Equal("""{"title":"Milk","hours":0,"tags":[],"rank":9}""", await RowAsync("a"));
        await ada.Tasks.DeleteAsync((await ada.Tasks.GetAsync("a"))!);
        await ada.SyncAsync();
        Assert.Equal(("none", ""), (await RowAsync("a"), await ada.RefusedAsync()));
    }

    [Fact]
    public async Task Dropped_table_empties_its_scope_and_rejects_writes()
    {
        await PutAsync("a", "Tea");
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        await ada.Tasks.InsertAsync("b", new Job("Jam"));
        await WriteAsync("DELETE", "/v1/tables/tasks");

        await ada.SyncAsync();

        Assert.Equal(("", "table-absent:b"), (await ada.ShowAsync(), await ada.RefusedAsync()));
        await (await ada.Replica.RefusedAsync())[0].DiscardAsync();
        Assert.Equal("", await ada.RefusedAsync());
    }

    [Fact]
    public async Task Scope_that_is_not_asked_for_leaves_but_its_writes_stay()
    {
        await PutAsync("ada/1", "Tea");
        await PutAsync("bob/1", "Jam");
        var device = await DeviceAsync();
        await device.SyncAsync();
        await device.Tasks.InsertAsync("bob/2", new Job("Rum"));
        device.Options = device.Options with { Scopes = ["tasks/ada/", "tasks/ada/1"] };

        Assert.Equal("ada/1=Tea/0 bob/2=Rum/0*", await (await device.OpenAsync()).ShowAsync());
        await device.SyncAsync();

        Assert.Equal("ada/1=Tea/0", await device.ShowAsync());
        Assert.NotEqual("none", await RowAsync("bob/2"));
    }

    [Fact]
    public async Task Write_that_no_node_or_proxy_takes_blocks_no_other()
    {
        await WriteAsync("PUT", "/v1/tables/notes", "{}");
        var ada = await DeviceAsync();
        var deep = JsonNode.Parse(string.Concat(Enumerable.Repeat("""{"a":""", 50)) + "1" + new string('}', 50))!;
        ada.Wire.LongestBody = 100_000;
        await ada.Tasks.InsertAsync("a", new Job("Tea"));
        await ada.Replica.Table("notes", DeviceJson.Default.JsonObject).InsertAsync("deep", deep.AsObject());
        await ada.Tasks.InsertAsync("long", new Job(new string('x', 70_000)));
        await ada.Tasks.InsertAsync("longer", new Job(new string('x', 170_000)));
        await ada.Tasks.InsertAsync("b", new Job("Jam"));

        await ada.SyncAsync();

        Assert.Equal("malformed:deep too-large:long too-large:longer", await ada.RefusedAsync());
        Assert.Equal("a=Tea/0 b=Jam/0", await ada.ShowAsync());
    }

    [Fact]
    public async Task Full_quota_makes_the_upload_wait()
    {
        await WriteAsync("PUT", "/v1/tables/tasks", $$"""{"maxRows":1,{{Device.Definition()[1..]}}""");
        await PutAsync("a", "Tea");
        var ada = await DeviceAsync();
        await ada.Tasks.InsertAsync("b", new Job("Jam"));

        Assert.Equal("quota-exceeded", (await Assert.ThrowsAsync<RaftClusterException>(() => ada.SyncAsync())).Code);
        await WriteAsync("DELETE", "/v1/tables/tasks/rows/a");
        await ada.SyncAsync();

        Assert.Equal("b=Jam/0", await ada.ShowAsync());
    }

    [Fact]
    public async Task Replicas_sync_by_themselves_whatever_a_handler_throws()
    {
        var options = new ReplicaOptions { Scopes = ["tasks"] };
        var (ada, bob) = (await DeviceAsync(options), await DeviceAsync(options));
        var told = 0;
        bob.Replica.Changed += (_, _) => throw new InvalidOperationException("of the app");
        bob.Replica.Changed += (_, changed) => Interlocked.Add(ref told, changed.Keys.Count);

        await ada.Tasks.InsertAsync("a", new Job("Tea"));
        await Eventually.HoldsAsync("the first row is told", () => Volatile.Read(ref told) == 1);
        await ada.Tasks.InsertAsync("b", new Job("Jam"));
        await Eventually.HoldsAsync("the second row is told", () => Volatile.Read(ref told) == 2);

        Assert.Equal("a=Tea/0 b=Jam/0", await bob.ShowAsync());
    }

    [Fact]
    public async Task Writes_and_scopes_beyond_the_limits_are_rejected_at_once()
    {
        var ada = await DeviceAsync();
        var (tasks, job) = (ada.Tasks, new Job("Tea"));
        Func<Task>[] wrong =
        [
            () => tasks.InsertAsync("", job),
            () => tasks.InsertAsync("a\0", job),
            () => tasks.InsertAsync("\ud800", job),
            () => tasks.InsertAsync(new string('ü', 513), job),
            () => tasks.InsertAsync("a", new(new('x', 4 << 20))),
            () => ada.Replica.WriteAsync(tasks.Insert("a", job), tasks.Insert("a", job)),
            () => ada.Replica.WriteAsync(Enumerable.Range(0, 1001).Select(at => tasks.Insert($"{at}", job))),
            () => DeviceAsync(new() { Scopes = ["kv/app/"] }),
            () => DeviceAsync(new() { Scopes = ["/ada"] }),
            () => DeviceAsync(new() { Scopes = [.. Enumerable.Range(0, 17).Select(at => $"t{at}")] }),
        ];

        foreach (var call in wrong)
        {
            await Assert.ThrowsAnyAsync<ArgumentException>(call);
        }

        Assert.Equal(0, ada.Replica.Status.PendingWrites);
    }

    [Fact]
    public async Task Feed_cursor_goes_on_in_its_history_and_is_rejected_in_another()
    {
        await PutAsync("a", "Tea");
        await PutAsync("b", "Jam");
        using var client = new RaftClusterClient(Cluster.Node.Self.Url);
        var feed = client.Follow(new FeedQuery { From = 1, Table = "tasks" });
        await feed.FirstAsync();
        var query = new FeedQuery { Table = "tasks", Cursor = FeedCursor.Parse($"{feed.Cursor}\r\n") };
        Assert.Equal("b", (await client.Follow(query).FirstAsync()).Changes[0].Key);

        await Cluster.RestoreAsync(Cluster.Backup);
        using var later = new RaftClusterClient(Cluster.Node.Self.Url);

        var refused = await Assert.ThrowsAsync<RaftClusterException>(async () =>
            await later.Follow(query).FirstAsync()
        );
        Assert.Contains("another history", refused.Message, StringComparison.Ordinal);
        Assert.False(FeedCursor.TryParse("12", out _));
    }
}
