using RaftCluster.Node;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus.Snapshots;

/// <summary>A single node compares its files with each other, and with what it has written.</summary>
public sealed class StoredFileTests : IDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("raftcluster-test-").FullName;

    private string Pointer => Path.Combine(_data, StorePointer.FileName);

    private string Rows => Path.Combine(_data, "store.1");

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Fact]
    public async Task Start_without_the_pointer_deletes_no_rows()
    {
        await (await CreateAsync()).DisposeAsync();
        File.Move(Pointer, Pointer + ".away");

        Assert.Equal(ExitCode.Corrupt, (await Assert.ThrowsAsync<LogFailedException>(OpenAsync)).ExitCode);

        File.Move(Pointer + ".away", Pointer);
        await using var storage = await OpenAsync();
        Assert.Equal(1, storage.Rows.Applied.Index);
    }

    [Fact]
    public async Task Corrupt_pointer_is_restored_from_memory()
    {
        await using var storage = await CreateAsync();
        BitRot.Flip(Pointer, 14);
        var restored = new List<string>();

        storage.RestoreSmallFiles(restored.Add);

        Assert.Equal([StorePointer.FileName], restored);
        Assert.Equal(storage.Folders.Pointer, StorePointer.Read(LocalDisk.Instance, _data));
    }

    [Fact]
    public async Task Log_is_kept_while_the_manifest_lacks_the_last_flush()
    {
        await using var storage = await CreateAsync();
        var manifest = Directory.GetFiles(Rows, "MANIFEST-*").Single();
        var record = new FileInfo(manifest).Length;
        await ApplyAsync(storage);
        await using (var file = new FileStream(manifest, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            file.SetLength(record);
        }

        var failure = Assert.Throws<StorageException>(() => ((ILoggedStore)storage).DropLogThrough(2));

        Assert.Equal(
            $"store in {Rows}: its MANIFEST ends at entry 1, although later entries were flushed",
            failure.Message
        );
        Assert.Equal(2, storage.Log.FirstIndex);
    }

    [Fact]
    public async Task Rows_are_flushed_into_the_directory_that_was_opened()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux has a path to an open directory");
        await using (var storage = await CreateAsync())
        {
            Directory.Move(Rows, Rows + "-moved");
            Directory.CreateDirectory(Rows);
            await ApplyAsync(storage);
        }

        Assert.Empty(Directory.GetFileSystemEntries(Rows));
        Assert.Equal(2, RowStore.PositionOf(Rows + "-moved").Index);
    }

    private static async Task ApplyAsync(NodeStorage storage)
    {
        var index = storage.Log.Append(term: 1, LogEntryKind.Command, default);
        Assert.True(await storage.Log.SyncAsync(index));
        _ = storage.Rows.Apply(index, term: 1, default);
        storage.Rows.Flush();
        await ((ILoggedStore)storage).Log.RollAsync();
    }

    private Task<NodeStorage> OpenAsync() =>
        NodeStorage.OpenAsync(_data, [.. Members.Of(1)], segmentBytes: 1 << 20, stop: static (_, _) => { });

    /// <summary>A node whose first entry is only in its rows, which are not in the default directory.</summary>
    private async Task<NodeStorage> CreateAsync()
    {
        await using (var first = await OpenAsync())
        {
            await ApplyAsync(first);
            ((ILoggedStore)first).DropLogThrough(1);
        }

        Directory.Move(Path.Combine(_data, "store"), Rows);
        (StorePointer.First with { Folder = "store.1" }).Write(LocalDisk.Instance, _data);
        return await OpenAsync();
    }
}
