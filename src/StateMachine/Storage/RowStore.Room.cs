namespace RaftCluster.StateMachine.Storage;

/// <content>What is removed leaves the rows, then history, then the disk.</content>
public sealed partial class RowStore
{
    /// <summary>For so long a step waits for entries that wait themselves.</summary>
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

            // The count index needs each change before it goes.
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

    /// <summary>Moves some of the rows that were removed together first.</summary>
    /// <param name="keepsLast">Whether what the oldest revision itself removed can still be read as what was before.</param>
    /// <param name="room">How many bytes the disk has for it.</param>
    /// <param name="most">How many it may go through.</param>
    /// <param name="rows">How many it went through.</param>
    /// <returns>Whether there were any to be moved.</returns>
    private bool TrySettle(bool keepsLast, long room, long most, out int rows)
    {
        rows = 0;
        // Whoever lets a lock go and takes it again is quicker than who waits for it.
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

    /// <summary>Renews the view once the count index has left its own, which would look like a long reader's.</summary>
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

    /// <summary>Takes a new view in place of the newest: nothing that was removed since is held back by that one.</summary>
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
