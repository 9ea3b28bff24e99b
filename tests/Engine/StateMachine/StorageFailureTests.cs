using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The kind of a storage error decides whether a node rebuilds itself, and its path must not.</summary>
public sealed class StorageFailureTests
{
    private static readonly string[] _directories =
    [
        "/data",
        "/technospace",
        "/a: No space left",
        "/Too many open files",
        "/While lock file",
    ];

    [Theory]
    [InlineData("control")]
    [InlineData("technospace")]
    [InlineData("Too many open files")]
    [InlineData("x: No space left")]
    [InlineData("x: While lock file")]
    public void Corrupt_file_is_corruption_under_any_path(string name)
    {
        if (name.Contains(':', StringComparison.Ordinal))
        {
            Needs.Unix("a colon in a name");
        }

        using var root = new TemporaryFolder();
        var directory = root.Sub(name);
        using (var store = RowStore.Open(directory))
        {
            store.Do(Put("a"));
        }

        foreach (var file in Directory.GetFiles(directory, "*.sst"))
        {
            File.WriteAllBytes(file, [.. File.ReadAllBytes(file)[..^8], .. new byte[8]]);
        }

        // A node opens its store through a pinned path.
        using var pinned = new PinnedDirectory(directory);
        Assert.All(
            [directory, pinned.Path],
            path => Assert.Equal(StorageFault.Corrupt, Assert.Throws<StorageException>(() => RowStore.Open(path)).Fault)
        );
    }

    [Theory]
    [InlineData(StorageFault.Corrupt, "Corruption: Bad table magic number: expected 1, found 0 in DIR/9.sst")]
    [InlineData(StorageFault.Disk, "IO error: While fsync: DIR/9.sst: Input/output error")]
    [InlineData(StorageFault.DiskFull, "IO error: No space left on device: Failed to WriteFile: DIR/9.sst: full")]
    [InlineData(StorageFault.DiskFull, "IO error: While appending to file: DIR/9.sst: Disk quota exceeded")]
    [InlineData(StorageFault.OpenFiles, "IO error: While open a file for appending: DIR/9.sst: Too many open files")]
    [InlineData(StorageFault.OpenFiles, "Corruption: IO error: While open: DIR/9.sst: Too many open files\n")]
    [InlineData(StorageFault.Locked, "IO error: While lock file: DIR/LOCK: Resource temporarily unavailable")]
    [InlineData(StorageFault.Locked, "IO error: Failed to create lock file: DIR/LOCK: in use")]
    public void Error_of_rocksdb_has_one_kind_under_any_path(StorageFault expected, string message) =>
        Assert.All(
            _directories,
            directory =>
                Assert.Equal(
                    expected,
                    StorageFailure.FaultOf(directory, message.Replace("DIR", directory, StringComparison.Ordinal))
                )
        );

    [Fact]
    public void Missing_file_is_not_a_full_disk_under_any_path()
    {
        using var root = new TemporaryFolder();
        var failure = Assert.Throws<StorageException>(() => new StoreFile(root.Sub("technospace"), "a", FileMode.Open));

        Assert.Equal(StorageFault.Disk, failure.Fault);
    }

    [Theory]
    [InlineData(28, StorageFault.DiskFull)]
    [InlineData(24, StorageFault.OpenFiles)]
    [InlineData(5, StorageFault.Disk)]
    public void Error_of_a_file_is_classified_by_its_errno(int errno, StorageFault expected)
    {
        Needs.Unix("errnos");

        Assert.Equal(expected, StorageFailure.FromFile("/data", new IOException("any words", errno)).Fault);
    }
}
