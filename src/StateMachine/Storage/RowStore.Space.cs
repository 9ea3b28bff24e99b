namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class stores the replicated rows in RocksDB. This part has the cleanup that the node runs in the background:
/// <list type="number">
/// <item>Settling. A large range delete only marks its range as cleared. Its rows move to the history later.</item>
/// <item>Sweeping deletes the history below the floor, which is the oldest readable revision.</item>
/// <item>Reclaiming has RocksDB rewrite its files, which frees the disk space of what was deleted.</item>
/// </list>
/// <para>
/// A view is a RocksDB snapshot, and new readers share the newest one, <c>_view</c>. A rewrite keeps whatever an open
/// view shows. <c>_instance</c> is the open database with its state, and is replaced when the node installs a
/// snapshot from another node. <c>_filesLock</c> keeps that from happening while files are being created.
/// <c>OnDatabase</c> runs a function while the current database can't close. <c>_applyLock</c> is held while an entry
/// is applied, and <c>_indexing</c> while the index for counting rows is written.
/// </para>
/// </content>
public sealed partial class RowStore
{
    /// <summary>How long a settling step yields to an entry that waits for the lock.</summary>
    private static readonly TimeSpan _yieldToEntries = TimeSpan.FromMilliseconds(20);

    private HistorySweep? _sweep;

    // RocksDB's sequence number when HasLongReader last renewed the view; the maximum before its first call.
    private ulong _renewedAt = ulong.MaxValue;

    /// <summary>Whether no cleared range has rows left to move into the history.</summary>
    public bool IsSettled => !_instance.Cleared.Any;

    public bool HasCompactionDebt => OnDatabase(static database => database.Debt.IsHigh);

    /// <inheritdoc cref="Database.Rocks"/>
    internal Rocks.RocksFolder Rocks => _instance.Database.Rocks;

    /// <summary>
    /// Moves about <paramref name="max"/> rows of cleared ranges into the history, if that fits into
    /// <paramref name="freeSpace"/> bytes. Returns how many it has moved.
    /// </summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public long Settle(long max, long freeSpace, CancellationToken stop)
    {
        ThrowIfBroken();
        var settled = 0L;
        while (
            settled < max
            && !stop.IsCancellationRequested
            && TrySettle(keepsVersionsAtFloor: true, freeSpace, max - settled, out var rows)
        )
        {
            settled += rows.Count;
            OnDatabase(database =>
            {
                database.Debt.PauseIfHigh(rows.Bytes, stop);
                return true;
            });
        }

        return settled;
    }

    /// <summary>
    /// Deletes about <paramref name="max"/> versions and changes below the floor, and returns their number.
    /// </summary>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public long SweepHistory(long max, CancellationToken stop)
    {
        ThrowIfBroken();
        return OnDatabase(database =>
        {
            // A sweep remembers its position in one database, and installing a snapshot replaces the database.
            if (_sweep?.Database != database)
            {
                _sweep = new HistorySweep(database);
            }

            // The index for counting rows is built from the changes, so a change must stay until it is indexed.
            // IndexCounts catches up, and returns the last revision that it covers. With a floor of 1 there is nothing
            // to sweep, and so nothing to index first.
            var floor = StoreFormat.ReadFloor(database);
            var lastIndexed = floor > 1 ? IndexCounts(floor, stop) : 0;
            var firstToKeep = Math.Min(floor, lastIndexed + 1);
            return _sweep.Run(firstToKeep, _instance.Cleared, max, stop);
        });
    }

    /// <summary>
    /// Rewrites one range whose tombstones cost more than that does, or else one with many small files. It
    /// returns whether it did. It also frees the temporary files of large responses that were sent.
    /// </summary>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public bool Tidy(Func<long> freeSpace)
    {
        ThrowIfBroken();
        var instance = Volatile.Read(ref _instance);
        instance.Memory.ReleaseResponses();

        if (instance.Tombstones.IsDue && OnDatabase(database => TryDropTombstones(instance, database, freeSpace)))
        {
            return true;
        }

        // A checkpoint may hold the lock for long, and merging can wait for the next call.
        if (!_filesLock.TryEnter())
        {
            return false;
        }

        try
        {
            return OnDatabase(database => database == instance.Database && instance.SmallFiles.TryMerge(freeSpace));
        }
        finally
        {
            _filesLock.Exit();
        }
    }

    private bool TryDropTombstones(StoreInstance instance, Database database, Func<long> freeSpace)
    {
        if (database != instance.Database || HasLongReader(database))
        {
            return false;
        }

        lock (_filesLock)
        {
            return instance.Tombstones.TryRewrite(freeSpace());
        }
    }

    /// <summary>The free bytes that a rewrite needs, because it deletes the old files last.</summary>
    public long WorkingSpace => OnDatabase(static database => database.Space.WorkingSpace);

    /// <summary>
    /// Sets how many free bytes RocksDB's rewrites may use. The next flush needs the size of the memtables, so that is
    /// left out.
    /// </summary>
    public void SetAvailableSpace(long freeSpace) =>
        OnDatabase(database =>
        {
            // The result is unused; OnDatabase only needs one.
            database.Space.Set(freeSpace - database.MemtableBytes());
            return true;
        });

    /// <summary>
    /// Rewrites files to free the space of removed data; with <paramref name="all"/>, as on a low disk, even small
    /// amounts. Returns false if some work was skipped for lack of free space.
    /// </summary>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public bool ReclaimSpace(Func<long> free, bool all, CancellationToken stop)
    {
        ThrowIfBroken();
        lock (_filesLock)
        {
            return OnDatabase(database =>
            {
                if (all)
                {
                    DropVersionsReplacedAtFloor(database, stop);
                }

                // A rewrite keeps whatever an open view shows, so renew the view. It also sees only flushed removals,
                // so flush, if the disk has space for that.
                var lastRemovalSequence = RenewViewAfterIndexing(database);
                if (all || SpaceReclaim.HasManyUnflushedRemovals(database, stop))
                {
                    if (free() < database.MemtableBytes())
                    {
                        return false;
                    }

                    database.Flush();
                }

                return SpaceReclaim.Run(
                    database,
                    lastRemovalSequence,
                    () => free() - database.MemtableBytes(),
                    all,
                    stop
                );
            });
        }
    }

    /// <summary>
    /// Deletes the versions that the floor's own revision has replaced or cleared. Only the change feed shows them, as
    /// previous values, so a low disk gives them up. This copies nothing, and so needs no free space.
    /// </summary>
    private void DropVersionsReplacedAtFloor(Database database, CancellationToken stop)
    {
        bool hasSettled;
        do
        {
            hasSettled = TrySettle(keepsVersionsAtFloor: false, freeSpace: long.MaxValue, max: long.MaxValue, out _);
        } while (hasSettled && !stop.IsCancellationRequested);

        new HistorySweep(database).RunAtFloor(StoreFormat.ReadFloor(database), stop);
    }

    /// <summary>Moves some rows of the oldest cleared range into the history.</summary>
    /// <param name="keepsVersionsAtFloor">
    /// Whether rows that were cleared exactly at the floor stay in the history, for the change feed's previous values.
    /// False is for freeing space: nothing is then copied into the history.
    /// </param>
    /// <param name="freeSpace">The available disk space.</param>
    /// <param name="rows">What it has done.</param>
    /// <returns>False if there are none, or they must wait for more disk space or a higher floor.</returns>
    private bool TrySettle(bool keepsVersionsAtFloor, long freeSpace, long max, out SettledRows rows)
    {
        rows = default;
        // The lock is unfair: by reacquiring it at once, this thread would starve a waiting entry.
        SpinWait.SpinUntil(() => !_isEntryWaiting, _yieldToEntries);
        lock (_applyLock)
        {
            if (_disposed || _instance.Cleared.Oldest is not { } oldest)
            {
                return false;
            }

            // The rows must be copied into the history if a revision before the clearing is still readable. Otherwise
            // they are just deleted. With the floor at 100, a range cleared at 120 is copied, and one cleared at 90 is
            // not.
            var mustCopyVersions =
                oldest.Revision > _instance.Floor || (keepsVersionsAtFloor && oldest.Revision == _instance.Floor);
            // The copy waits while space is being freed, or if it would take more than half of the free space.
            var mayCopyVersions = keepsVersionsAtFloor && freeSpace / 2 >= oldest.Bytes;
            if (mustCopyVersions && !mayCopyVersions)
            {
                return false;
            }

            _instance.Settle(mustCopyVersions, max, out rows);
            return true;
        }
    }

    /// <summary>
    /// Whether a reader has kept its view since the last call. A rewrite would keep the rows that it shows.
    /// </summary>
    /// <remarks>
    /// Each call renews the view that new readers get, and records RocksDB's sequence number, which rises with every
    /// write. For example, the last call renewed the view at 500, and this one at 800. A snapshot from 600 may belong
    /// to a read that ends in a moment. One from 400 has been open for the whole time between the calls.
    /// </remarks>
    private bool HasLongReader(Database database)
    {
        var previousRenewal = _renewedAt;
        _renewedAt = RenewViewAfterIndexing(database);
        // On the first call there is no previous renewal, so the minimum is the one just made.
        return database.HasSnapshotBefore(Math.Min(previousRenewal, _renewedAt));
    }

    /// <summary>
    /// Replaces the newest view with a fresh one, while the count index is idle. The indexer's view would otherwise be
    /// mistaken for a long reader's.
    /// </summary>
    /// <returns>RocksDB's sequence number of the last write that the new view is certain to have.</returns>
    private ulong RenewViewAfterIndexing(Database database)
    {
        lock (_indexing)
        {
            var last = database.LatestSequence;
            RenewView();
            return last;
        }
    }

    /// <summary>
    /// Replaces the newest view with a fresh snapshot, so that it no longer holds back data that was removed since.
    /// </summary>
    private void RenewView()
    {
        lock (_viewLock)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            var old = _view;
            Volatile.Write(
                ref _view,
                new ReadView(old.Database, old.Position, old.Floor, old.Cleared, old.Timelines.Listed)
            );
            // The old snapshot is released when its last reader has left too.
            old.Leave();
        }
    }
}
