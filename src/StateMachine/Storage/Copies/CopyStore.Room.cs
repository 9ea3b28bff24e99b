using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage.Copies;

/// <content>The room that the store takes, needs and gives back.</content>
public sealed unsafe partial class CopyStore
{
    /// <summary>From so many removed keys on, a walk over them is worth a rewrite.</summary>
    public const int DenseRemovals = 2000;

    /// <summary>What RocksDB's "raw key size" counts for each entry beside its key.</summary>
    private const int KeySuffix = 8;

    /// <summary>
    /// How many bytes it needs beside the reserve, to write out what is in memory and to rewrite files.
    /// </summary>
    public long WorkingRoom =>
        Use(() => InMemory() is var memory ? Math.Min(_space.Files + memory, SpaceReturn.MostAtOnce) + memory : 0);

    /// <summary>
    /// About how long all keys and records are before compression, replaced and removed ones included.
    /// </summary>
    public long RawBytes => Use(() => Files() is var files ? files.KeyBytes + files.ValueBytes + InMemory() : 0);

    /// <summary>Says how many bytes rewrites in the background may take.</summary>
    public void Limit(long room) => Use(() =>
    {
        _space.Set(room);
        return true;
    });

    /// <summary>
    /// Whether the disk has room for <see cref="Flush"/>, which ends the store when it meets a full disk.
    /// </summary>
    /// <param name="free">How many bytes the disk has left.</param>
    public bool CanFlush(long free) => Use(() => free > InMemory());

    /// <summary>
    /// Rewrites the files without what was replaced or removed, if that is worth it. It reads all rows to find out.
    /// </summary>
    /// <param name="free">How many bytes the disk has left, now.</param>
    /// <param name="isLow">Whether a small gain is worth it.</param>
    /// <param name="stop">Cancelled before the store is closed: it ends this rewrite, and all later ones.</param>
    /// <returns>False when there is too little room for it now.</returns>
    public bool GiveBack(Func<long> free, bool isLow, CancellationToken stop) => Use(() =>
    {
        var files = Files();
        var raw = files.KeyBytes + files.ValueBytes;
        var most = raw - (raw / (isLow ? 64 : 8));
        var (live, rows) = Measure(most, stop);
        if (live >= most)
        {
            return true;
        }

        var need = live + (rows * SpaceReturn.EntryBytes) + SpaceReturn.RemovalBytes(files);
        if (free() < Math.Min(need, Math.Min(files.Bytes, SpaceReturn.MostAtOnce)) + SpaceReturn.Margin)
        {
            return false;
        }

        Rewrite(isLow, stop);
        return true;
    });

    private long InMemory() => (long)_rocks.Number("rocksdb.cur-size-all-mem-tables", _rocks.Families[Rows]);

    private FamilyFiles Files() => FamilyFiles.Of(_rocks, _rocks.Families[Rows]);

    private (long Bytes, long Rows) Measure(long most, CancellationToken stop)
    {
        var (bytes, rows) = (0L, 0L);
        using var walk = new CopyWalk(_folder, _rocks.Handle, _rocks.Families[Rows], [], [], isLong: true);
        for (var stands = walk.Begin(atEnd: false); stands && bytes < most; stands = walk.Move(back: false))
        {
            stop.ThrowIfCancellationRequested();
            (bytes, rows) = (bytes + walk.Key.Length + KeySuffix + walk.Value.Length, rows + 1);
        }

        return (bytes, rows);
    }

    private void Rewrite(bool isLow, CancellationToken stop)
    {
        using var ending = stop.Register(() => RocksApi.rocksdb_disable_manual_compaction(_rocks.Handle));
        _ = _space.GiveBack(() =>
        {
            // With room to spare, other rewrites go on between its steps, or writes would stall behind a long one.
            _rocks.Rewrite(_rocks.Families[Rows], isExclusive: isLow);
            return true;
        });
    }

    /// <summary>Removes the files that hold nothing but rows of a dropped table. That needs no room.</summary>
    private void DeleteFiles(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        nint error = 0;
        // RocksDB includes the end, which is no place: keys are not empty.
        fixed (byte* first = from, last = to)
        {
            RocksApi.rocksdb_delete_file_in_range_cf(
                _rocks.Handle, _rocks.Families[Rows], first, (nuint)from.Length, last, (nuint)to.Length, &error);
        }

        ThrowOn(error);
    }

    private T Use<T>(Func<T> act)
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
