using System.Text.Json;
using Microsoft.Data.Sqlite;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Replica;

public sealed class ReplicaFileTests : DeviceTests
{
    // The files of released devices have only this text to say that a write is certainly lost.
    [Fact]
    public void Stored_text_of_an_undone_write_keeps_its_meaning()
    {
        using var stored = JsonDocument.Parse(
            """{"code":"out-of-step","detail":"the cluster was restored to a time before this write"}"""
        );

        Assert.False(Rejection.Read(stored.RootElement).MayBeApplied);
    }

    [Theory]
    [InlineData(null, "is in use")]
    [InlineData("PRAGMA user_version = 2", "has format 2")]
    [InlineData("PRAGMA application_id = 7", "another program's database")]
    [InlineData("", "can't be opened as a replica")]
    public async Task File_that_is_no_free_replica_is_rejected_with_the_cause(string? change, string cause)
    {
        var ada = await DeviceAsync();
        if (change is not null)
        {
            await ada.Replica.DisposeAsync();
            Run(ada.Path, change);
        }

        if (change is "")
        {
            await File.WriteAllTextAsync(ada.Path, new string('x', 5000));
        }

        await using var second = new Device(Cluster, ada.Path);
        var refused = await Assert.ThrowsAsync<IOException>(() => second.OpenAsync());

        Assert.Contains(cause, refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("UPDATE ON scopes")]
    [InlineData("INSERT ON rows WHEN new.key = 'b'")]
    public async Task Rows_and_cursor_are_stored_together_or_not_at_all(string failing)
    {
        var ada = await DeviceAsync();
        await ada.SyncAsync();
        await ada.Replica.DisposeAsync();
        Run(ada.Path, $"CREATE TRIGGER fault BEFORE {failing} BEGIN SELECT RAISE(ABORT, 'a full disk'); END");
        await PutAsync("a", "Tea");
        await PutAsync("b", "Jam");
        await ada.OpenAsync();

        await Assert.ThrowsAsync<SqliteException>(() => ada.SyncAsync());

        Assert.Equal("", await ada.ShowAsync());
        await ada.Replica.DisposeAsync();
        Run(ada.Path, "DROP TRIGGER fault");
        await (await ada.OpenAsync()).SyncAsync();
        Assert.Equal("a=Tea/0 b=Jam/0", await ada.ShowAsync());
    }

    [Fact]
    public async Task Long_list_shows_one_moment_while_rows_change()
    {
        var ada = await DeviceAsync();
        var job = new Job(new string('x', 30_000));
        await ada.Replica.WriteAsync(Enumerable.Range(100, 100).Select(at => ada.Tasks.Insert($"{at}", job)));
        var last = (await ada.Tasks.GetAsync("199"))!;
        var keys = new List<string>();

        await foreach (var row in ada.Tasks.ListAsync("1"))
        {
            keys.Add(row.Key);
            await (keys.Count == 1 ? ada.Tasks.DeleteAsync(last) : Task.CompletedTask);
        }

        Assert.Equal(Enumerable.Range(100, 100).Select(at => $"{at}"), keys);
        Assert.Equal(99, await ada.Tasks.ListAsync().CountAsync());
    }

    private static void Run(string path, string sql)
    {
        using var connection = new SqliteConnection($"Data Source={path};Pooling=false");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql.Length > 0 ? sql : "SELECT 1";
        command.ExecuteNonQuery();
    }
}
