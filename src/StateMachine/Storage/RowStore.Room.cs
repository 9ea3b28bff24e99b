namespace RaftCluster.StateMachine.Storage;

/// <content>Cleanup in three stages: settling cleared rows, sweeping the history, and reclaiming disk space.</content>
public sealed partial class RowStore
{
    /// <summary>How long a settling step yields to an entry that waits for the lock.</summary>
    private static readonly TimeSpan _courtesy = TimeSpan.FromMilliseconds(20);

    private HistorySweep? _sweep;
    private ulong _renewedAt = ulong.MaxValue;

    /// <inheritdoc/>
    public bool IsSettled => !_generation.Cleared.Any;

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed.</exception>
    public long Settle(long most, long room, CancellationToken stop)
    {
        ThrowIfBroken();
        var settled = 0L;
        while (settled < most && !stop.IsCancellationRequested
            && TrySettle(keepsLast: true, room, most - settled, out var rows))
        {
            settled += rows;
        }

        return settled;
    }

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public long SweepHistory(long most, CancellationToken stop)
    {
        ThrowIfBroken();
        return OnDatabase(database =>
        {
            if (_sweep?.Database != database)
            {
                _sweep = new HistorySweep(database);
            }

            // The count index must read each change before it is swept.
            var floor = StoreFormat.ReadFloor(database);
            var indexed = floor > 1 ? IndexCounts(floor, stop) : 0;
            return _sweep.Run(Math.Min(floor, indexed + 1), _generation.Cleared, most, stop);
        });
    }

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public bool Tidy(Func<long> room)
    {
        ThrowIfBroken();
        var generation = Volatile.Read(ref _generation);
        generation.Memory.ReleaseAnswers();
        var removed = generation.Changes.Removed;
        return removed.HasNew && OnDatabase(database =>
        {
            if (HasLongReader(database)
                || removed.Take(
                    (from, to) => database.BytesBetween(Family.Rows, from, to), room()) is not var (first, last))
            {
                return false;
            }

            lock (_writingFiles)
            {
                database.Rewrite(Family.Rows, first, last);
            }

            return true;
        });
    }

    /// <inheritdoc/>
    public long WorkingRoom => OnDatabase(static database => database.Space.Working);

    /// <inheritdoc/>
    public void Limit(long room) => OnDatabase(database =>
    {
        database.Space.Set(room - database.InMemory());
        return true;
    });

    /// <inheritdoc/>
    /// <exception cref="StorageException">The disk failed; every later call fails the same way.</exception>
    public bool GiveBack(Func<long> free, bool all, CancellationToken stop)
    {
        ThrowIfBroken();
        lock (_writingFiles)
        {
            return OnDatabase(database =>
            {
                if (all)
                {
                    while (TrySettle(keepsLast: false, long.MaxValue, long.MaxValue, out _)
                        && !stop.IsCancellationRequested)
                    {
                    }

                    new HistorySweep(database).RunAt(StoreFormat.ReadFloor(database), stop);
                }

                var removed = RenewBesideIndex(database);
                if (all || SpaceReturn.HidesMuch(database))
                {
                    if (free() < database.InMemory())
                    {
                        return false;
                    }

                    database.Flush();
                }

                return SpaceReturn.Run(database, removed, () => free() - database.InMemory(), all, stop);
            });
        }
    }

    /// <summary>Moves some rows of the oldest cleared range into the history.</summary>
    /// <param name="keepsLast">
    /// Whether rows that the oldest revision itself cleared must stay readable as previous values.
    /// </param>
    /// <param name="room">The available disk space.</param>
    /// <param name="most">The maximum number of rows to process.</param>
    /// <param name="rows">The number of rows processed.</param>
    /// <returns>Whether there were any to be moved.</returns>
    private bool TrySettle(bool keepsLast, long room, long most, out int rows)
    {
        rows = 0;
        // The lock is unfair: by reacquiring it at once, this thread would starve a waiting entry.
        SpinWait.SpinUntil(() => !_isAwaited, _courtesy);
        lock (_changing)
        {
            if (_disposed || _generation.Cleared.Oldest is not { } oldest)
            {
                return false;
            }

            var withVersions = oldest.Revision > _generation.Floor || (keepsLast && oldest.Revision == _generation.Floor);
            if (withVersions && (!keepsLast || room / 2 < oldest.Bytes))
            {
                return false;
            }

            _generation.Settle(withVersions, most, out rows);
            return true;
        }
    }

    /// <summary>
    /// Whether a reader has kept its view since the last call. A rewrite would keep the rows that it shows.
    /// </summary>
    private bool HasLongReader(Database database)
    {
        var earlier = _renewedAt;
        _renewedAt = RenewBesideIndex(database);
        return database.HasSnapshotBefore(Math.Min(earlier, _renewedAt));
    }

    /// <summary>
    /// Renews the view after the count index has released its own, which would be mistaken for a long reader's.
    /// </summary>
    /// <returns>The last write that the new view is certain to have.</returns>
    private ulong RenewBesideIndex(Database database)
    {
        lock (_indexing)
        {
            var last = database.LatestSequence;
            Renew();
            return last;
        }
    }

    /// <summary>
    /// Replaces the newest view with a fresh snapshot, so that it no longer holds back data that was removed since.
    /// </summary>
    private void Renew()
    {
        lock (_picturing)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            var old = _view;
            Volatile.Write(ref _view, new ReadView(old.Database, old.Position, old.Floor, old.Cleared));
            old.Leave();
        }
    }
}
