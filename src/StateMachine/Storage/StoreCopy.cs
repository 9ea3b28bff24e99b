using System.Runtime.InteropServices;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Creates a checkpoint by copying an open store's files, for file systems without hard links.</summary>
internal static unsafe class StoreCopy
{
    private const int BufferBytes = 64 << 10;

    /// <summary>Whether a copy takes at most half of the free space. A full disk would crash the node.</summary>
    public static bool Fits(Database database) =>
        database.HasSpaceToFlush(
            more: 2
                * (Enum.GetValues<Family>().Sum(family => database.FilesOf(family).Bytes) + database.MemtableBytes())
        );

    /// <summary>Flushes the store and copies its files. Writes continue meanwhile.</summary>
    public static void Write(Database database, string folder)
    {
        if (!Fits(database))
        {
            throw new StorageException(
                folder,
                StorageFault.DiskFull,
                "without hard links, a checkpoint needs free space of twice the store's size"
            );
        }

        nint error = 0;
        RocksApi.rocksdb_disable_file_deletions(database.Rocks.Handle, &error);
        database.ThrowOn(error);
        try
        {
            var files = FlushAndList(database);
            Directory.CreateDirectory(folder);
            foreach (var (name, length) in files.Where(file => file.Name != "CURRENT" && file.Length > 0))
            {
                CopyStart(Path.Combine(database.Rocks.Directory!.Path, name), Path.Combine(folder, name), length);
            }

            // The store's own CURRENT may name a newer manifest by now.
            var manifest = files.Single(file => file.Name.StartsWith("MANIFEST-", StringComparison.Ordinal));
            File.WriteAllText(Path.Combine(folder, "CURRENT"), manifest.Name + "\n");
        }
        catch (Exception lost) when (lost is FileNotFoundException or EndOfStreamException)
        {
            throw new StorageException(
                folder,
                StorageFault.Corrupt,
                $"a file is missing or truncated: {lost.Message}",
                lost
            );
        }
        finally
        {
            RocksApi.rocksdb_enable_file_deletions(database.Rocks.Handle, &error);
            RocksApi.rocksdb_free(error);
        }
    }

    private static List<(string Name, long Length)> FlushAndList(Database database)
    {
        nint error = 0;
        nint list;
        var options = RocksApi.rocksdb_livefiles_storage_info_options_create();
        lock (database.WritingInSteps)
        {
            list = RocksApi.rocksdb_get_livefiles_storage_info(database.Rocks.Handle, options, &error);
        }

        RocksApi.rocksdb_livefiles_storage_info_options_destroy(options);
        database.ThrowOn(error);
        var files = new List<(string, long)>();
        for (nuint at = 0; at < RocksApi.rocksdb_livefiles_storage_info_count(list); at++)
        {
            var name = Marshal.PtrToStringUTF8(RocksApi.rocksdb_livefiles_storage_info_relative_filename(list, at))!;
            files.Add((name, (long)RocksApi.rocksdb_livefiles_storage_info_size(list, at)));
        }

        RocksApi.rocksdb_livefiles_storage_info_destroy(list);
        return files;
    }

    // The manifest grows meanwhile, and its later records name files that the copy lacks.
    private static void CopyStart(string from, string to, long length)
    {
        using var source = new FileStream(from, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using var target = File.OpenHandle(to, FileMode.CreateNew, FileAccess.Write, FileShare.Read);
        var buffer = new byte[BufferBytes];
        for (var offset = 0L; offset < length; offset += BufferBytes)
        {
            var part = buffer.AsSpan(0, (int)Math.Min(BufferBytes, length - offset));
            source.ReadExactly(part);
            RandomAccess.Write(target, part, offset);
        }

        // A whole store of dirty pages would delay the log's next fsync.
        FileSync.Sync(target, to);
    }
}
