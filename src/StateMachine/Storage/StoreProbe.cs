using System.Buffers.Binary;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Reads at which entry a store's files stand, and changes none of them.</summary>
/// <remarks>
/// RocksDB takes a corrupt manifest record for a torn write, and opens an older state without an error. Opened for
/// writing, it then deletes all newer files. So only a comparison with the log or with memory shows that corruption.
/// </remarks>
public static unsafe class StoreProbe
{
    private const string MetaFamily = "meta";

    // A compaction of a store in use may delete a file between the reading of the manifest and that of the file.
    private const int Attempts = 3;

    internal static readonly RowStoreOptions Options = new() { BlockCacheBytes = 1 << 20, MaximumOpenFiles = 32 };

    /// <summary>The position of a <see cref="RowStore"/>; the default if it is missing or new.</summary>
    /// <exception cref="StorageException">The files are corrupt or unreadable.</exception>
    public static AppliedPosition PositionOfRows(string folder) => ReadApplied(folder, MetaRecords.ReadPosition);

    /// <summary>The last entry in a store of leaderless rows; 0 if it is missing or new.</summary>
    /// <exception cref="StorageException">The files are corrupt or unreadable.</exception>
    public static long IndexOfReplica(string folder) => ReadApplied(folder, BinaryPrimitives.ReadInt64LittleEndian);

    /// <summary>Whether a directory has no store yet. A new store would delete the table files that it finds.</summary>
    /// <exception cref="StorageException">It has table files, but no file CURRENT.</exception>
    internal static bool IsNew(string folder, bool mayBeNew = true)
    {
        if (File.Exists(Path.Combine(folder, "CURRENT")))
        {
            return false;
        }

        if (Directory.Exists(folder) && (!mayBeNew || Directory.EnumerateFiles(folder, "*.sst").Any()))
        {
            throw new StorageException(folder, StorageFault.Corrupt, "its file CURRENT is missing");
        }

        return mayBeNew ? true : throw new StorageException(folder, StorageFault.Disk, "the directory does not exist");
    }

    /// <summary>Throws unless the files of a store in use reach the entry that it has flushed.</summary>
    internal static void RequireFlushed(string folder, long flushed, Func<string, long> readIndex)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var found = readIndex(folder);
                if (found >= flushed)
                {
                    return;
                }

                throw new StorageException(
                    folder,
                    StorageFault.Corrupt,
                    $"its MANIFEST ends at entry {found}, although later entries were flushed"
                );
            }
            catch (StorageException) when (attempt < Attempts)
            {
                // The last attempt decides.
            }
        }
    }

    private static T ReadApplied<T>(string folder, Func<ReadOnlySpan<byte>, T> parse)
        where T : struct
    {
        try
        {
            if (IsNew(folder))
            {
                return default;
            }

            RocksLibrary.Initialize();
            using var tuning = new DatabaseTuning(Options, OpenMode.ReadOnly);
            if (!RocksFolder.FamiliesOf(folder, tuning.Store).Contains(MetaFamily))
            {
                return default;
            }

            using var rocks = RocksFolder.Open(
                folder,
                tuning.Store,
                [MetaFamily, RocksFolder.DefaultFamily],
                [tuning.For(Family.Meta), tuning.For(Family.Meta)],
                readOnly: true
            );
            using var format = Get(rocks, MetaRecords.FormatKey);
            if (format.Found && format.Bytes is [> StoreFormat.Current and not StoreFormat.Unfinished])
            {
                throw StoreFormat.NewerFormatError(folder, format.Bytes[0]);
            }

            using var applied = Get(rocks, MetaRecords.AppliedKey);
            return applied.Found ? parse(applied.Bytes) : default;
        }
        catch (RocksException failure)
        {
            throw StorageFailure.FromOpening(folder, failure);
        }
        catch (ExpectationException failure)
        {
            throw new StorageException(folder, StorageFault.Corrupt, failure.Message, failure);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(folder, failure);
        }
    }

    private static PinnedValue Get(RocksFolder rocks, ReadOnlySpan<byte> key)
    {
        var options = RocksApi.rocksdb_readoptions_create();
        nint error = 0;
        fixed (byte* start = key)
        {
            var slice = RocksApi.rocksdb_get_pinned_cf(
                rocks.Handle,
                options,
                rocks.Families[0],
                start,
                (nuint)key.Length,
                &error
            );
            RocksApi.rocksdb_readoptions_destroy(options);
            RocksException.ThrowOn(error);
            return new PinnedValue(slice);
        }
    }
}
