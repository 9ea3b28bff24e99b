using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Copies of a store: where they stand, what they consist of, and what is refused.</summary>
public sealed class RowStoreCopyTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Copy => _folder.Sub("copy");

    public void Dispose() => _folder.Dispose();

    [Fact, Long]
    public async Task Copy_made_while_applying_stands_at_an_entrys_end_and_goes_on()
    {
        const int entries = 3_000;
        var log = Enumerable.Range(1, entries).Select(Entry).ToArray();
        var hashes = new Hash128[entries + 1];
        using (var model = new ModelStore())
        {
            foreach (var entry in log)
            {
                Feed(model, entry);
                hashes[model.Applied.Index] = model.Applied.StateHash;
            }
        }

        using var store = Open("store");
        using var done = new CancellationTokenSource();
        var copying = Enumerable
            .Range(0, 2)
            .Select(copier =>
                Task.Run(
                    () =>
                    {
                        var copies = new List<(string Folder, AppliedPosition Position)>();
                        do
                        {
                            var folder = _folder.Sub($"copy {copier} {copies.Count}");
                            var applied = store.Applied.Index;
                            var position = store.Checkpoint(folder);
                            Assert.InRange(position.Index, applied, store.Applied.Index);
                            Assert.InRange(store.Persisted.Index, position.Index, entries);
                            copies.Add((folder, position));
                        } while (!done.IsCancellationRequested);

                        return copies;
                    },
                    TestContext.Current.CancellationToken
                )
            )
            .ToArray();
        foreach (var entry in log)
        {
            Feed(store, entry);
        }

        await done.CancelAsync();
        foreach (var (folder, position) in (await Task.WhenAll(copying)).SelectMany(copies => copies))
        {
            Assert.Equal(hashes[position.Index], position.StateHash);
            Assert.Equal(position, RowStore.PositionOf(folder));
            using var copy = Open(folder);
            Assert.Equal(position, copy.Applied);
            foreach (var entry in log.Skip((int)position.Index))
            {
                Feed(copy, entry);
            }

            Assert.Equal(store.Applied, copy.Applied);
            Assert.Equal(store.Keys(KeyRange.All), copy.Keys(KeyRange.All));
        }
    }

    [Fact]
    public void A_copy_is_a_few_files_in_one_folder_and_looking_at_it_leaves_none()
    {
        using var store = Open("store");
        store.Do(Put("a"));
        var position = store.Checkpoint(Copy);
        var before = Listing(Copy);
        Assert.Equal(position, RowStore.PositionOf(Copy));
        Assert.Equal(before, Listing(Copy));
        Assert.Empty(Directory.GetDirectories(Copy));
        Assert.All(
            Directory.GetFiles(Copy),
            file => Assert.Matches(@"^(CURRENT|MANIFEST-\d+|OPTIONS-\d+|\d+\.sst)$", Path.GetFileName(file))
        );
        Assert.False(Path.Exists(Copy + ".tmp"));
    }

    [Fact]
    public void A_copy_stays_what_it_was()
    {
        using var store = Open("store");
        store.Do(Put("a", "1"));
        var position = store.Checkpoint(Copy);
        store.Do(Put("a", "2"));
        store.Flush();
        using (var copy = Open("copy"))
        {
            Assert.Equal(position, copy.Applied);
            Assert.Equal("1", copy.Value("a"));
            copy.Do(Put("a", "another"));
        }

        Assert.Equal("2", store.Value("a"));
    }

    [Fact]
    public void A_copy_of_a_new_store_stands_at_the_beginning()
    {
        using var store = Open("store");
        Assert.Equal(default, store.Checkpoint(Copy));
        using var copy = Open("copy");
        Assert.Equal(default, copy.Applied);
    }

    [Fact]
    public void Copy_leaves_an_existing_target_untouched()
    {
        using var store = Open("store");
        store.Do(Put("a"));
        Directory.CreateDirectory(Copy);
        File.WriteAllText(Path.Combine(Copy, "mine"), "");
        Refused(store, Copy, "that path already exists");
        Assert.Equal([Path.Combine(Copy, "mine")], Directory.GetFileSystemEntries(Copy));
        Refused(store, Path.Combine(Copy, "mine"), "that path already exists");
    }

    [Fact]
    public void A_missing_parent_is_rejected_and_not_made()
    {
        using var store = Open("store");
        Refused(store, Path.Combine(Copy, "below"), "its parent directory is missing");
        Assert.False(Path.Exists(Copy));
    }

    [Fact]
    public void A_copy_that_fails_in_the_middle_leaves_nothing_and_the_store_goes_on()
    {
        Needs.UnlinkOfOpenFiles();
        using var store = Open("store");
        store.Do(Put("a"));
        store.Flush();
        // A file that is open but has no name any more can't be linked.
        File.Delete(Directory.GetFiles(_folder.Sub("store"), "*.sst").Order().Last());
        Assert.Equal(StorageFault.Corrupt, Assert.Throws<StorageException>(() => store.Checkpoint(Copy)).Fault);
        Refused(store, _folder.Sub(new string('x', 256)), OperatingSystem.IsWindows() ? "xxx" : "too long");
        Assert.Equal(["store"], Directory.GetFileSystemEntries(_folder.Path).Select(Path.GetFileName));
        store.Do(Put("a", "2"));
        store.Flush();
        Assert.Equal(2, store.Persisted.Index);
    }

    [Fact]
    public void A_copy_that_finds_the_stores_own_disk_failed_says_so_ever_after()
    {
        Needs.Unix("a way to delete an open store");
        var store = Open("store");
        store.Do(Put("a"));
        Directory.Delete(_folder.Sub("store"), recursive: true);
        Assert.Throws<StorageException>(() => store.Checkpoint(Copy));
        Assert.Empty(Directory.GetFileSystemEntries(_folder.Path));
        Assert.Contains(
            "after an earlier failure",
            Assert.Throws<StorageException>(() => store.Do(Put("b"))).Message,
            StringComparison.Ordinal
        );
        Assert.Throws<StorageException>(() => store.Checkpoint(Copy));
        store.Dispose();
    }

    [Fact]
    public void Files_are_copied_when_RocksDB_can_not_link_them()
    {
        using var store = Open("store");
        var value = new Random(1).GetHexString(300_000);
        store.Do(Put("a", value));
        store.Do(Put("unflushed"));

        // RocksDB links the files into a directory of this name.
        File.WriteAllText(Copy + ".tmp", "");
        Assert.Equal(store.Applied, store.Checkpoint(Copy));

        Assert.Equal(store.Applied, RowStore.Verify(Copy));
        using var copy = Open("copy");
        Assert.Equal(value, copy.Value("a"));
    }

    [Fact]
    public void Checkpoint_that_stands_before_the_applied_entry_is_corruption()
    {
        Needs.UnlinkOfOpenFiles();
        using var store = Open("store");
        store.Do(Put("a"));
        store.Flush();
        var path = Directory.GetFiles(_folder.Sub("store"), "MANIFEST-*").Single();
        using var manifest = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        var nextRecord = RandomAccess.GetLength(manifest);
        store.Do(Put("b"));
        store.Flush();

        // The high byte of the record's length.
        RandomAccess.Write(manifest, [0x40], nextRecord + 5);

        var failure = Assert.Throws<StorageException>(() => store.Checkpoint(Copy));
        Assert.Equal(StorageFault.Corrupt, failure.Fault);
        Assert.Contains("ends at entry 1, but entry 2 was flushed", failure.Message, StringComparison.Ordinal);
        Assert.False(Path.Exists(Copy));
    }

    private static void Refused(RowStore store, string folder, string because)
    {
        var failure = Assert.Throws<StorageException>(() => store.Checkpoint(folder));
        Assert.Equal(StorageFault.Disk, failure.Fault);
        Assert.Contains(folder, failure.Message, StringComparison.Ordinal);
        Assert.Contains(because, failure.Message, StringComparison.Ordinal);
    }

    private static string[] Listing(string folder) =>
        [
            .. Directory
                .GetFiles(folder)
                .Order()
                .Select(path => $"{path} {new FileInfo(path).Length} {File.GetLastWriteTimeUtc(path):O}"),
        ];

    private static byte[] Entry(int index) =>
        Entries.Entry(
            index,
            Put($"{index % 50}", $"{index}"),
            Put($"own {index}", new string('x', 100)),
            Delete($"own {index - 7}")
        );

    private static void Feed(IStateMachine store, byte[] entry) => store.Apply(store.Applied.Index + 1, 1, entry);

    private RowStore Open(string name) =>
        RowStore.Open(_folder.Sub(name), new RowStoreOptions { WriteBufferBytes = 64 << 10 });
}
