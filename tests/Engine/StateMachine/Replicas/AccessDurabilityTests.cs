using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine.Replicas;

/// <summary>
/// What decides requests without a leader survives a crash, though nobody says then what is committed.
/// </summary>
public sealed class AccessDurabilityTests
{
    [Fact]
    public void Leaderless_table_and_its_drop_are_on_disk_once_applied()
    {
        var (table, value) = (SystemTables.Tables, """{"key":"given","leaderless":{}}""");
        using var folder = new TemporaryFolder();
        var (key, path) = ("name"u8.ToArray(), folder.Sub("rows"));
        var put = new Operation.Put(table, key, System.Text.Encoding.UTF8.GetBytes(value), SystemTables.ContentType);
        foreach (var operation in new Operation[] { put, new Operation.Delete(table, key) })
        {
            var crashing = RowStore.Open(path);
            crashing.Do(operation);
            crashing.Abandon();

            using var store = RowStore.Open(path);
            using var rows = store.Read();
            Assert.Equal(operation is Operation.Put, rows.Get(table, key, rows.Position.Revision) is not null);
        }
    }

    [Fact]
    public void Tokens_are_flushed_only_when_their_journal_is_full()
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path);
        for (var token = 0; token < 6; token++)
        {
            store.Do(TokenOf(bytes: 300_000));
        }

        Assert.Equal(4, store.Persisted.Index);
        Assert.Equal(2, AccessJournal.ChangesAfter(default, [folder.Path]).Length);
    }

    [Fact]
    public void Token_behind_a_torn_record_is_flushed()
    {
        using var folder = new TemporaryFolder();
        var crashing = RowStore.Open(folder.Path);
        crashing.Do(TokenOf(bytes: 1));
        crashing.Abandon();
        File.AppendAllText(folder.Sub("access.journal"), "half of a record");

        using var store = RowStore.Open(folder.Path);
        Assert.True(store.LacksAccessChanges);
        store.Do(TokenOf(bytes: 1));
        Assert.False(store.LacksAccessChanges);
        store.Do(TokenOf(bytes: 2));

        Assert.Equal(2, store.Persisted.Index);
    }

    [Fact, Long]
    public async Task Small_files_of_many_flushes_are_merged()
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path);
        for (var flush = 0; flush < 60; flush++)
        {
            store.Do(Entries.Put("row", $"{flush}"));
            store.Flush();
        }

        Assert.False(store.Tidy(() => 0));
        Assert.InRange(FilesOfChanges(), 50, 60);

        await Eventually.HoldsAsync("they are merged", () => !store.Tidy(() => long.MaxValue) && FilesOfChanges() < 30);
        Assert.Equal("9", store.Value("row", revision: 10));

        int FilesOfChanges() => store.Rocks.ListFiles().Count(file => file.Family == "changes");
    }

    private static Operation.Put TokenOf(int bytes) =>
        new(SystemTables.Tokens, "name"u8.ToArray(), new byte[bytes], SystemTables.ContentType);
}
