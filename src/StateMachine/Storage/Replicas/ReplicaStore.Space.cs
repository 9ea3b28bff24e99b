using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage.Replicas;

/// <content>
/// The class stores this node's replica of the tables without a leader, in the column family <c>Rows</c> of a RocksDB
/// database (<c>_rocks</c>). This part measures, limits and reclaims its disk space. RocksDB frees the space of
/// replaced and removed records only when it rewrites their files, which needs free space itself. <c>_space</c> makes
/// RocksDB postpone the rewrites that would not fit.
/// </content>
public sealed unsafe partial class ReplicaStore
{
    /// <summary>
    /// From this many deleted keys on, rewriting a file is cheaper than letting scans skip their markers.
    /// </summary>
    public const int DenseRemovals = 2000;

    /// <summary>What RocksDB's "raw key size" counts for each entry beside its key.</summary>
    private const int KeySuffix = 8;

    /// <summary>
    /// The disk space that it needs beyond the reserve: for flushing the memtables, and for one rewrite, which is at
    /// most as large as all files after that flush.
    /// </summary>
    public long WorkingSpace =>
        WhileOpen(() =>
        {
            var memory = MemtableBytes();
            return Math.Min(_space.Files + memory, SpaceReclaim.MaxRewriteBytes) + memory;
        });

    /// <summary>
    /// About how long all keys and records are before compression, replaced and removed ones included.
    /// </summary>
    public long RawBytes =>
        WhileOpen(() =>
        {
            var files = Files();
            return files.KeyBytes + files.ValueBytes + MemtableBytes();
        });

    /// <summary>Sets the disk space that background rewrites may use.</summary>
    public void SetAvailableSpace(long freeSpace) =>
        WhileOpen(() =>
        {
            _space.Set(freeSpace);
            return true;
        });

    /// <summary>
    /// Whether there is enough free space for <see cref="Flush"/>. A flush that hits a full disk is fatal to the store.
    /// </summary>
    /// <param name="free">How many bytes the disk has left.</param>
    public bool CanFlush(long free) => WhileOpen(() => free > MemtableBytes());

    /// <summary>
    /// Reclaims the space of replaced and removed records by rewriting the files, if the gain is large enough. It scans
    /// all rows to find that out.
    /// </summary>
    /// <param name="free">Returns the current free disk space.</param>
    /// <param name="isLow">Whether the disk is low, so that even a small gain is worth the rewrite.</param>
    /// <param name="stop">Cancelled before the store is closed: it ends this rewrite, and all later ones.</param>
    /// <returns>False if there is too little free space for the rewrite.</returns>
    public bool ReclaimSpace(Func<long> free, bool isLow, CancellationToken stop) =>
        WhileOpen(() =>
        {
            var files = Files();
            var rawBytes = files.KeyBytes + files.ValueBytes;
            // Rewrite only if that frees more than an eighth of the data, or a 64th on a low disk.
            var maxLiveBytes = rawBytes - (rawBytes / (isLow ? 64 : 8));
            var (liveBytes, liveRows) = MeasureLiveData(maxLiveBytes, stop);
            if (liveBytes >= maxLiveBytes)
            {
                return true;
            }

            if (free() < SpaceForRewrite(files, liveBytes, liveRows))
            {
                return false;
            }

            Rewrite(isLow, stop);
            return true;
        });

    /// <summary>The free space that a rewrite needs, because it deletes the old files last.</summary>
    private static long SpaceForRewrite(in FamilyFiles files, long liveBytes, long liveRows)
    {
        // The new files hold the live rows, each with RocksDB's overhead, and the deletion markers. But they are no
        // larger than the old files, or than one step of a long rewrite.
        var newBytes = liveBytes + (liveRows * SpaceReclaim.EntryBytes) + SpaceReclaim.RemovalBytes(files);
        return Math.Min(newBytes, Math.Min(files.Bytes, SpaceReclaim.MaxRewriteBytes)) + SpaceReclaim.Margin;
    }

    private long MemtableBytes() => (long)_rocks.Number("rocksdb.cur-size-all-mem-tables", _rocks.Families[Rows]);

    private FamilyFiles Files() => FamilyFiles.Of(_rocks, _rocks.Families[Rows]);

    /// <summary>
    /// Measures the current rows. It stops at <paramref name="max"/> bytes, where a rewrite no longer pays.
    /// </summary>
    private (long Bytes, long Rows) MeasureLiveData(long max, CancellationToken stop)
    {
        var bytes = 0L;
        var rows = 0L;
        // Empty bounds cover all rows. A long scan does not take the lock that limits concurrent iterators.
        using var iterator = new ReplicaIterator(_folder, _rocks.Handle, _rocks.Families[Rows], [], [], isLong: true);
        for (var isValid = iterator.Start(atEnd: false); isValid && bytes < max; isValid = iterator.Move(back: false))
        {
            stop.ThrowIfCancellationRequested();
            bytes += iterator.Key.Length + KeySuffix + iterator.Value.Length;
            rows++;
        }

        return (bytes, rows);
    }

    /// <summary>
    /// Rewrites all files of the rows. The limit on space is lifted meanwhile, because the caller has checked it.
    /// </summary>
    private void Rewrite(bool isLow, CancellationToken stop)
    {
        using var ending = stop.Register(() => RocksApi.rocksdb_disable_manual_compaction(_rocks.Handle));
        _ = _space.RunUnlimited(() =>
        {
            // Unless the disk is low, allow other rewrites between the steps. Otherwise writes would stall behind a
            // long rewrite.
            _rocks.Rewrite(_rocks.Families[Rows], isExclusive: isLow);
            return true;
        });
    }

    /// <summary>Deletes the files that contain only rows of a dropped table. This needs no free space.</summary>
    private void DeleteFiles(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        nint error = 0;
        // RocksDB includes the end key. No row has that storage key, because row keys are never empty.
        fixed (
            byte* first = from,
                last = to
        )
        {
            RocksApi.rocksdb_delete_file_in_range_cf(
                _rocks.Handle,
                _rocks.Families[Rows],
                first,
                (nuint)from.Length,
                last,
                (nuint)to.Length,
                &error
            );
        }

        ThrowOn(error);
    }

    /// <summary>
    /// Runs a function while the native store can't be freed. It throws if the store is disposed already.
    /// </summary>
    private T WhileOpen<T>(Func<T> act)
    {
        Enter();
        try
        {
            return act();
        }
        finally
        {
            Leave();
        }
    }
}
