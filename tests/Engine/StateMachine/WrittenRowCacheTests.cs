using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The cache of written rows saves searches in RocksDB, and never changes what a reader gets.</summary>
public sealed class WrittenRowCacheTests : IDisposable
{
    private const int MiB = 1 << 20;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Flushed_rows_are_written_and_read_without_their_files()
    {
        using var store = Open(cacheBytes: 4 * MiB);
        WriteRows(store, "a", count: 2_000, length: 300);
        store.Flush();
        var blocksBefore = store.Statistics.BlockCacheBytes;

        Assert.All(Enumerable.Range(0, 2_000), row => Assert.Equal(1, store.Row($"a{row}")!.Version));
        WriteRows(store, "a", count: 2_000, length: 300);

        // A search in the files would have loaded their 600 kB into RocksDB's cache.
        Assert.InRange(store.Statistics.BlockCacheBytes - blocksBefore, 0, 64 << 10);
        Assert.Equal(2, store.Row("a1999")!.Version);
    }

    [Fact]
    public void Open_reader_keeps_its_rows_through_later_changes()
    {
        using var store = Open(cacheBytes: MiB);
        store.Do(Put("changed", "old"), Put("deleted", "old"), Put("made again", "old"));
        using var reader = store.Read();

        store.Do(Put("changed", "new"), Delete("deleted"), Delete("made again"), Put("added", "new"));
        store.Do(Put("made again", "new"));

        string[] keys = ["changed", "deleted", "made again", "added"];
        Assert.Equal(["old", "old", "old", null], keys.Select(key => ValueIn(reader, key)));
        Assert.Equal(["new", null, "new", "new"], keys.Select(key => store.Value(key)));
    }

    [Fact]
    public void Memory_stops_at_its_maximum_and_evicted_rows_are_still_read()
    {
        using var store = Open(cacheBytes: 2 * MiB);
        WriteRows(store, "a", count: 5_000, length: 1_000);

        Assert.Equal(2 * MiB, store.Statistics.WrittenRowBytes);
        Assert.All(Enumerable.Range(0, 5_000), row => Assert.Equal(1_000, store.Value($"a{row}")!.Length));
    }

    [Fact]
    public void Rows_that_come_and_go_do_not_fill_the_memory()
    {
        using var store = Open(cacheBytes: 64 * MiB);
        for (var round = 0; round < 100; round++)
        {
            WriteRows(store, $"{round}/", count: 100, length: 1_000);
            store.Do(DeleteRange($"{round}/", $"{round}0"));
        }

        Assert.InRange(store.Statistics.WrittenRowBytes, 1, MiB);
    }

    [Theory]
    [InlineData(100)]
    [InlineData(WrittenRowCache.MaxRowLength)]
    public void Replayed_start_finds_a_subscription_of_any_length(int length)
    {
        Open(cacheBytes: MiB).Dispose();
        using (var replay = HistoryReplay.Open(_folder.Path))
        {
            replay.Begin(new RecordedTransaction(Revision: 1, Term: 1, Index: 1, Time: 1));
            Insert(replay, SystemTables.Subscriptions, Bytes("s"), new byte[length]);
            var start = new SubscriptionStart(From: 1);
            Insert(replay, SystemTables.SubscriptionInfo, SubscriptionStart.KeyOf("s"), start.ToArray());
            replay.Complete();
            replay.Flush();
        }

        using var store = Open(cacheBytes: MiB);
        using var reader = store.Read();
        Assert.Equal(1, reader.ProgressOf("s", ProgressPart.Position)!.Created);

        static void Insert(HistoryReplay replay, string table, byte[] key, byte[] value) =>
            replay.Write(ChangeOperation.Insert, Bytes(table), key, new(Created: 1, Version: 1, Lease: 0), [], value);
    }

    [Fact]
    public void Store_with_a_small_cache_returns_what_was_written() =>
        Gen
            .Int.Seeded()
            .Sample(
                seed =>
                {
                    using var folder = new TemporaryFolder();
                    using var store = RowStore.Open(folder.Path, new RowStoreOptions { WrittenRowBytes = 256 << 10 });
                    var (random, expected) = (new Random(seed), new Dictionary<string, string>());
                    for (var step = 0; step < 1_000; step++)
                    {
                        var key = $"{random.Next(200)}";
                        ChangeRow(store, expected, key, random);
                        var other = $"{random.Next(200)}";
                        Assert.Equal(expected.GetValueOrDefault(key), store.Value(key));
                        Assert.Equal(expected.GetValueOrDefault(other), store.Value(other));
                    }
                },
                iter: 5
            );

    [Fact]
    public async Task Reader_beside_the_writer_gets_whole_rows_of_its_revision()
    {
        using var store = Open(cacheBytes: 256 << 10);
        store.Do(Put("row", ValueAt(revision: 1)));
        var writing = Task.Run(
            () =>
            {
                for (var revision = 2; revision <= 5_000; revision++)
                {
                    store.Do(Put("row", ValueAt(revision)));
                }
            },
            TestContext.Current.CancellationToken
        );

        try
        {
            do
            {
                using var reader = store.Read();
                Assert.Equal(ValueAt(reader.Position.Revision), ValueIn(reader, "row"));
            } while (!writing.IsCompleted);
        }
        finally
        {
            await writing;
        }

        // The lengths make the row move in the cache, and leave it while it is too long.
        static string ValueAt(long revision) => new((char)('a' + (revision % 26)), (int)(revision % 40) * 500);
    }

    private static void ChangeRow(RowStore store, Dictionary<string, string> expected, string key, Random random)
    {
        if (random.Next(8) == 0)
        {
            store.Do(Delete(key));
            expected.Remove(key);
            return;
        }

        // Some rows are just below the longest that is cached, and some just above.
        var length = random.Next(4) == 0 ? WrittenRowCache.MaxRowLength - random.Next(80) : random.Next(200);
        expected[key] = new string((char)('a' + random.Next(26)), length);
        store.Do(Put(key, expected[key]));
    }

    private static void WriteRows(RowStore store, string prefix, int count, int length)
    {
        foreach (var rows in Enumerable.Range(0, count).Chunk(500))
        {
            store.Do([.. rows.Select(row => Put($"{prefix}{row}", new string('v', length)))]);
        }
    }

    private static string? ValueIn(IRowReader reader, string key) =>
        reader.Get(Table, Bytes(key), reader.Position.Revision) is { } row ? Text(row.Value) : null;

    // The count index would read files too.
    private RowStore Open(long cacheBytes) =>
        RowStore.Open(_folder.Path, new RowStoreOptions { WrittenRowBytes = cacheBytes, IndexesInBackground = false });
}
