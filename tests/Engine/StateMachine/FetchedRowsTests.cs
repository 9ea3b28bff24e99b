using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine;

public sealed class FetchedRowsTests
{
    /// <summary>The lengths fit the memory for recent rows, only that for fetched rows, and neither.</summary>
    [Theory]
    [InlineData(10)]
    [InlineData(1_000)]
    [InlineData(30_000)]
    public void Stored_and_new_rows_that_one_entry_writes_twice_count_every_version(int length)
    {
        using var folder = new TemporaryFolder();
        Command[] puts = [.. Enumerable.Range(0, 70).Select(row => Entries.Put($"{row:00}", new string('v', length)))];
        using (var before = RowStore.Open(folder.Path))
        {
            before.Do(puts[..50]);
        }

        using var store = RowStore.Open(folder.Path);
        store.Do([.. puts, .. puts]);
        store.Do(puts);

        using var rows = store.Read();
        Assert.Equal(
            Enumerable.Range(0, 70).Select(row => row < 50 ? 4L : 3L),
            rows.Range("kv", KeyRange.All, rows.Position.Revision).Select(row => row.Version)
        );
    }
}
