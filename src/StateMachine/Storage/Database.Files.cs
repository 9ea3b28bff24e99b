using System.Globalization;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class is one open RocksDB database: <c>_rocks</c>, with the handles of its column families in <c>_families</c>.
/// This part measures and rewrites the families' files, for freeing disk space. RocksDB buffers writes in memtables,
/// flushes those to files of level 0, and merges files into ever lower levels. A removal is only a deletion marker
/// until such a rewrite drops the data. <c>Number</c> reads one of RocksDB's numeric properties.
/// </content>
internal sealed unsafe partial class Database
{
    /// <summary>Adds up a family's files.</summary>
    public FamilyFiles FilesOf(Family family) => FamilyFiles.Of(_rocks, _families[(int)family]);

    /// <summary>Adds up a family's files and its memtables.</summary>
    public FamilyFiles FilesAndMemoryOf(Family family)
    {
        var files = FilesOf(family);
        return files with
        {
            Entries =
                files.Entries
                + Number("rocksdb.num-entries-active-mem-table", family)
                + Number("rocksdb.num-entries-imm-mem-tables", family),
            Removals =
                files.Removals
                + Number("rocksdb.num-deletes-active-mem-table", family)
                + Number("rocksdb.num-deletes-imm-mem-tables", family),
        };
    }

    /// <summary>
    /// A family that does not fit into the free space is rewritten in steps, each of which frees its old files. This is
    /// the space that the first step needs: the bytes of the newest files (level 0), and of the level that they are
    /// merged into (the base level).
    /// </summary>
    public long BytesOfFirstStep(Family family)
    {
        // The text has two lines of heading, and then a line for each level: its number, its files and their MiB.
        var levels = _rocks.Property("rocksdb.levelstats", _families[(int)family]).Split('\n')[2..];
        return (MebibytesOf(0) + MebibytesOf(BaseLevelOf(family))) << 20;

        // RocksDB reports whole MiB, so add one to be safe.
        long MebibytesOf(long level) =>
            1 + long.Parse(levels[level].AsSpan(levels[level].LastIndexOf(' ')), CultureInfo.InvariantCulture);
    }

    /// <summary>The level into which a family's level 0 is merged.</summary>
    public long BaseLevelOf(Family family) => Math.Max(1, Number("rocksdb.base-level", family));

    public long FileBytesOf(Family family) => Number("rocksdb.live-sst-files-size", family);

    public long MemtableBytesOf(Family family) => Number("rocksdb.cur-size-all-mem-tables", family);

    public long KeysOf(Family family)
    {
        // A deletion marker is an entry itself, and cancels another one.
        var all = FilesAndMemoryOf(family);
        return Math.Max(0, all.Entries - (2 * all.Removals));
    }

    /// <summary>The size of the memtables, which is about what <see cref="Flush"/> writes.</summary>
    public long MemtableBytes()
    {
        var sum = 0UL;
        foreach (var family in _families)
        {
            sum += _rocks.Number("rocksdb.cur-size-all-mem-tables", family);
        }

        return (long)sum;
    }

    /// <summary>
    /// Whether the disk has enough free space to flush the memtables. True if the free space is unknown.
    /// </summary>
    /// <param name="more">How many bytes are about to be written.</param>
    public bool HasSpaceToFlush(long more = 0)
    {
        const long margin = 1 << 20;
        return SpaceLimit.FreeIn(Folder) > MemtableBytes() + more + margin;
    }

    /// <summary>Reads every block of every file, and compares it with the checksum it was written with.</summary>
    /// <exception cref="StorageException">One differs, or can't be read.</exception>
    public void VerifyChecksums()
    {
        nint error = 0;
        RocksApi.rocksdb_verify_checksum(_handle, &error);
        ThrowOn(error);
    }

    /// <summary>RocksDB's sequence number, which increases with every write.</summary>
    public ulong LatestSequence => RocksApi.rocksdb_get_latest_sequence_number(_handle);

    /// <summary>
    /// Whether an open snapshot is older than a write. If so, a rewrite must keep what was removed since.
    /// </summary>
    /// <param name="sequence">The <see cref="LatestSequence"/> at that write.</param>
    public bool HasSnapshotBefore(ulong sequence) =>
        _rocks.Number("rocksdb.num-snapshots") > 0 && _rocks.Number("rocksdb.oldest-snapshot-sequence") < sequence;

    /// <summary>
    /// Rewrites a whole family without its removed data, and waits for that. Writes continue meanwhile. If RocksDB
    /// rejects the rewrite, it reports no error and leaves the files unchanged.
    /// </summary>
    /// <param name="skipLowestLevel">Whether to skip files of the lowest level that no newer file overlaps.</param>
    public void Rewrite(Family family, bool skipLowestLevel = false)
    {
        // Exclusive, so that no other rewrite uses the free space that this one needs.
        _rocks.Rewrite(_families[(int)family], isExclusive: true, skipLowestLevel: skipLowestLevel);
        ThrowOnBackgroundErrors();
    }

    /// <summary>Rewrites the files that overlap a key range, without their removed data, and waits for that.</summary>
    public void Rewrite(Family family, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        _rocks.Rewrite(_families[(int)family], isExclusive: false, first, last);
        ThrowOnBackgroundErrors();
    }

    /// <summary>About how many bytes of a family's files lie between two keys.</summary>
    public long BytesBetween(Family family, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        var fromLength = (nuint)first.Length;
        var toLength = (nuint)last.Length;
        var bytes = 0UL;
        nint error = 0;
        fixed (
            byte* firstStart = first,
                lastStart = last
        )
        {
            var from = firstStart;
            var to = lastStart;
            RocksApi.rocksdb_approximate_sizes_cf(
                _handle,
                _families[(int)family],
                1, // The number of ranges.
                &from,
                &fromLength,
                &to,
                &toLength,
                &bytes,
                &error
            );
        }

        ThrowOn(error);
        return (long)bytes;
    }
}
