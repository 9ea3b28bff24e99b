using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>A table file, with its first and last key.</summary>
internal sealed record TableFile(string Family, int Level, long Bytes, byte[] First, byte[] Last);

/// <summary>The native handles of an open RocksDB database and its column families.</summary>
internal sealed unsafe class RocksFolder : IDisposable
{
    /// <summary>The family that RocksDB always creates, and that must always be opened.</summary>
    public const string DefaultFamily = "default";

    // RocksDB's kForceOptimized: the lowest level's files are rewritten too, each once. Without it they stay as they
    // are.
    private const byte AllLevels = 3;

    // Its kSkip: of the lowest level, only the files that a newer one overlaps.
    private const byte UpperLevels = 0;

    private readonly nint[] _families;

    private RocksFolder(nint handle, nint[] families, PinnedDirectory? directory)
    {
        Directory = directory;
        Handle = handle;
        _families = families;
    }

    public nint Handle { get; }

    /// <summary>The directory into which it writes; null if it is read-only.</summary>
    public PinnedDirectory? Directory { get; }

    /// <summary>The handles of its families, in the order in which they were named.</summary>
    public ReadOnlySpan<nint> Families => _families;

    /// <summary>Opens a folder.</summary>
    /// <param name="options">The database options, which the caller still owns.</param>
    /// <param name="names">The families. To open a folder for writing, all of its families must be named.</param>
    /// <param name="familyOptions">The options of each family, which the caller still owns.</param>
    /// <exception cref="RocksException">It can't be opened.</exception>
    public static RocksFolder Open(
        string folder,
        nint options,
        IReadOnlyList<string> names,
        nint[] familyOptions,
        bool readOnly
    )
    {
        RocksApi.rocksdb_options_set_max_file_opening_threads(options, OpeningThreads(folder));
        var families = new nint[names.Count];
        var texts = new nint[names.Count];
        nint error = 0;
        var directory = readOnly ? null : new PinnedDirectory(folder);
        try
        {
            if (directory?.TryLock() == false)
            {
                throw new StorageException(folder, StorageFault.Locked, "another process or store holds its lock");
            }

            for (var at = 0; at < texts.Length; at++)
            {
                texts[at] = Marshal.StringToCoTaskMemUTF8(names[at]);
            }

            fixed (
                nint* name = texts,
                    optionsOfFamily = familyOptions,
                    family = families
            )
            {
                var handle = directory is null
                    ? RocksApi.rocksdb_open_for_read_only_column_families(
                        options,
                        folder,
                        texts.Length,
                        name,
                        optionsOfFamily,
                        family,
                        failOnLog: 0,
                        &error
                    )
                    : RocksApi.rocksdb_open_column_families(
                        options,
                        directory.Path,
                        texts.Length,
                        name,
                        optionsOfFamily,
                        family,
                        &error
                    );
                RocksException.ThrowOn(error);
                return new RocksFolder(handle, families, directory);
            }
        }
        catch
        {
            directory?.Dispose();
            throw;
        }
        finally
        {
            Array.ForEach(texts, Marshal.FreeCoTaskMem);
        }
    }

    /// <summary>The families that a folder has.</summary>
    /// <exception cref="RocksException">It can't be read.</exception>
    public static IReadOnlyList<string> FamiliesOf(string folder, nint options)
    {
        nuint count = 0;
        nint error = 0;
        var names = RocksApi.rocksdb_list_column_families(options, folder, &count, &error);
        RocksException.ThrowOn(error);
        try
        {
            var list = new string[(int)count];
            for (var at = 0; at < list.Length; at++)
            {
                list[at] = Marshal.PtrToStringUTF8(names[at])!;
            }

            return list;
        }
        finally
        {
            RocksApi.rocksdb_list_column_families_destroy(names, count);
        }
    }

    /// <summary>Reads a RocksDB property of the database, or of one family.</summary>
    /// <param name="family">The family's handle; 0 for all together.</param>
    public string Property(string property, nint family = 0)
    {
        var text =
            family == 0
                ? RocksApi.rocksdb_property_value(Handle, property)
                : RocksApi.rocksdb_property_value_cf(Handle, family, property);
        Expect.That(text != 0, "RocksDB must support the requested property");
        try
        {
            return Marshal.PtrToStringUTF8(text)!;
        }
        finally
        {
            RocksApi.rocksdb_free(text);
        }
    }

    /// <summary>Reads a numeric RocksDB property of one family, or of the database if the family is 0.</summary>
    public ulong Number(string property, nint family = 0)
    {
        ulong number;
        var status =
            family == 0
                ? RocksApi.rocksdb_property_int(Handle, property, &number)
                : RocksApi.rocksdb_property_int_cf(Handle, family, property, &number);
        Expect.That(status == 0, "RocksDB must support the requested property");
        return number;
    }

    /// <summary>Changes an option of all families.</summary>
    public void SetOption(string name, string value)
    {
        var nameText = Marshal.StringToCoTaskMemUTF8(name);
        var valueText = Marshal.StringToCoTaskMemUTF8(value);
        foreach (var family in _families)
        {
            // Ignore errors. On a full disk RocksDB can't write its options file, which is never read, but the option
            // still takes effect.
            nint error = 0;
            RocksApi.rocksdb_set_options_cf(Handle, family, 1, &nameText, &valueText, &error);
            RocksApi.rocksdb_free(error);
        }

        Marshal.FreeCoTaskMem(nameText);
        Marshal.FreeCoTaskMem(valueText);
    }

    /// <summary>The total length of the first and last keys of all files, which RocksDB keeps in memory.</summary>
    public long BytesOfBounds()
    {
        var files = RocksApi.rocksdb_livefiles(Handle);
        var sum = 0L;
        for (var at = RocksApi.rocksdb_livefiles_count(files) - 1; at >= 0; at--)
        {
            nuint first,
                last;
            _ = RocksApi.rocksdb_livefiles_smallestkey(files, at, &first);
            _ = RocksApi.rocksdb_livefiles_largestkey(files, at, &last);
            sum += (long)(first + last);
        }

        RocksApi.rocksdb_livefiles_destroy(files);
        return sum;
    }

    /// <summary>Lists the table files. Those of one level, other than 0, are in key order.</summary>
    public TableFile[] ListFiles()
    {
        var files = RocksApi.rocksdb_livefiles(Handle);
        var list = new TableFile[RocksApi.rocksdb_livefiles_count(files)];
        for (var at = 0; at < list.Length; at++)
        {
            nuint length;
            var key = RocksApi.rocksdb_livefiles_smallestkey(files, at, &length);
            var first = new ReadOnlySpan<byte>(key, (int)length).ToArray();
            key = RocksApi.rocksdb_livefiles_largestkey(files, at, &length);
            list[at] = new TableFile(
                Marshal.PtrToStringUTF8(RocksApi.rocksdb_livefiles_column_family_name(files, at))!,
                RocksApi.rocksdb_livefiles_level(files, at),
                (long)RocksApi.rocksdb_livefiles_size(files, at),
                first,
                new ReadOnlySpan<byte>(key, (int)length).ToArray()
            );
        }

        RocksApi.rocksdb_livefiles_destroy(files);
        return list;
    }

    /// <summary>Rewrites the files of a family, and waits for that.</summary>
    /// <param name="isExclusive">Whether no other rewrite runs meanwhile.</param>
    /// <param name="first">The first key of the range to rewrite; empty for no bound.</param>
    /// <param name="last">The last one; empty for no bound.</param>
    /// <param name="skipLowestLevel">Whether to skip files of the lowest level that no newer file overlaps.</param>
    public void Rewrite(
        nint family,
        bool isExclusive,
        ReadOnlySpan<byte> first = default,
        ReadOnlySpan<byte> last = default,
        bool skipLowestLevel = false
    )
    {
        var options = RocksApi.rocksdb_compactoptions_create();
        RocksApi.rocksdb_compactoptions_set_bottommost_level_compaction(
            options,
            skipLowestLevel ? UpperLevels : AllLevels
        );
        RocksApi.rocksdb_compactoptions_set_exclusive_manual_compaction(options, isExclusive ? (byte)1 : (byte)0);
        fixed (
            byte* from = first,
                to = last
        )
        {
            RocksApi.rocksdb_compact_range_cf_opt(
                Handle,
                family,
                options,
                from,
                (nuint)first.Length,
                to,
                (nuint)last.Length
            );
        }

        RocksApi.rocksdb_compactoptions_destroy(options);
    }

    /// <summary>Closes it. Called once, when nobody uses it any more.</summary>
    public void Dispose()
    {
        Array.ForEach(_families, RocksApi.rocksdb_column_family_handle_destroy);
        RocksApi.rocksdb_close(Handle);
        Directory?.Dispose();
    }

    /// <summary>By default RocksDB uses 16 threads to open each column family, even one that has no files.</summary>
    private static int OpeningThreads(string folder)
    {
        try
        {
            return Math.Clamp(System.IO.Directory.GetFiles(folder, "*.sst").Length / 8, 1, 16);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // RocksDB reports what is wrong with the directory.
            return 1;
        }
    }
}
