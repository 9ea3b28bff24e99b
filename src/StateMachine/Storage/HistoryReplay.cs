using System.Globalization;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Advances a store by replaying what another store of the same history has recorded since, as when an incremental
/// backup is restored. Afterwards both are equal, except for how much old history they retain. Not thread-safe; no
/// other store may have the folder open.
/// </summary>
public sealed class HistoryReplay : IDisposable
{
    // The open database; the part that replays changes of rows; and the part that restores subscriptions' progress.
    // A replay serves no reads, so its memory should not grow with the rows that it writes.
    private static readonly RowStoreOptions _options = new() { WrittenRowBytes = 8 << 20 };

    private readonly StoreInstance _instance;
    private readonly RecordedApplication _application;
    private readonly ProgressReplay _progress;
    private bool _isScratchCopy;

    private HistoryReplay(StoreInstance instance)
    {
        _instance = instance;
        _application = new RecordedApplication(instance.Changes);
        _progress = new ProgressReplay(instance.Changes);
        Position = instance.Start;
    }

    public AppliedPosition Position { get; private set; }

    /// <summary>Opens the store in a folder.</summary>
    /// <exception cref="StorageException">It can't be used, or is damaged.</exception>
    public static HistoryReplay Open(string folder) =>
        new(StoreInstance.Open(Path.GetFullPath(folder), _options, OpenMode.Existing));

    /// <summary>
    /// Opens a copy of the store at its current position, to try out transactions that this store must not get. The
    /// copy consists of hard links in a subfolder, and is deleted when it is disposed.
    /// </summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public HistoryReplay OpenScratchCopy()
    {
        var folder = Path.Combine(_instance.Database.Folder, "scratch");
        Flush();
        StoreCheckpoint.Create(_instance.Database, folder);
        var copy = Open(folder);
        copy._isScratchCopy = true;
        return copy;
    }

    /// <summary>Adds a revision without changes. No entry does this, so other nodes need a snapshot.</summary>
    public void AddEmptyRevision()
    {
        Begin(new RecordedTransaction(Position.Revision + 1, Position.Term, Position.Index, Position.Time));
        Complete();
    }

    /// <summary>Begins a transaction.</summary>
    /// <exception cref="HistoryMismatchException">It is not the next one.</exception>
    public void Begin(in RecordedTransaction transaction) => _application.Begin(Position, transaction);

    /// <summary>Replays an insert or an update.</summary>
    /// <param name="table">The table's name, in UTF-8.</param>
    /// <param name="contentType">The value's media type; empty for none.</param>
    /// <exception cref="HistoryMismatchException">
    /// An inserted row already exists, or an updated row does not.
    /// </exception>
    public void Write(
        ChangeOperation operation,
        byte[] table,
        byte[] key,
        in RecordedVersion version,
        ReadOnlySpan<byte> contentType,
        ReadOnlySpan<byte> value
    )
    {
        _application.Write(operation, new RowId(table, key), version, contentType, value);
        // The transaction is not committed yet, so its revision is the next one.
        _progress.OnWrite(table, key, value, version.Created, Position.Revision + 1);
    }

    /// <summary>Replays a delete.</summary>
    /// <exception cref="HistoryMismatchException">The row does not exist.</exception>
    public void Remove(byte[] table, byte[] key, bool isExpiry = false)
    {
        _application.Remove(new RowId(table, key), isExpiry);
        _progress.OnRemove(table, key);
    }

    /// <summary>Stores a record of a subscription, unless it refers to changes that this store does not have.</summary>
    /// <param name="record">The record, as the other store has it.</param>
    /// <param name="isAtEnd">Whether this store has caught up with the other one.</param>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void StoreProgress(byte[] name, ProgressPart part, ProgressRecord record, bool isAtEnd)
    {
#if CHAOS
        // A deliberate bug: the later progress is only cut off at this revision.
        if (!isAtEnd && part == ProgressPart.Position && Mutant.Is(Mutant.RestoreLaterProgress))
        {
            var later = Subscriptions.SubscriptionProgress.Read(record);
            var cut = later with
            {
                Reached = later.Reached.Revision > Position.Revision ? new(Position.Revision + 1, 0) : later.Reached,
                RowsAt = later.RowsAt > Position.Revision ? 0 : later.RowsAt,
                Open = later.Open.RemoveAll(open => open.Place.Revision > Position.Revision),
            };
            (record, isAtEnd) = (record with { Content = cut.ToArray() }, true);
        }

#endif
        _progress.Store(name, part, record, isAtEnd);
        Commit(Position);
    }

    /// <summary>Replays the clearing of a range.</summary>
    public void Clear(byte[] table, KeyRange range, TableSize size) => _application.Clear(table, range, size);

    /// <summary>Commits the transaction atomically.</summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Complete() => Commit(_application.Complete());

    /// <summary>
    /// Stores an outcome under its idempotency key, replacing any existing one. Skips an outcome of a revision that
    /// this store has not reached.
    /// </summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void StoreOutcome(in StoredOutcomeRecord outcome)
    {
        if (StoredOutcome.Read(outcome.Record.Span).Outcome.Revision > Position.Revision)
        {
            return;
        }

        var records = RecordsOf(outcome.Key.Span);
        var key = outcome.Key.ToArray();
        if (records.Find(key) is { } existing)
        {
            if (existing.AsSpan().SequenceEqual(outcome.Record.Span))
            {
                return;
            }

            records.Forget(OutcomeRecordInfo.Of(key, existing));
        }

        records.Store(OutcomeRecordInfo.Of(key, outcome.Record.Span), outcome.Record.ToArray());
        Commit(Position);
    }

    /// <summary>
    /// Removes the outcomes that come before <paramref name="firstRetained"/> in its index; all but the receipts if it
    /// is null.
    /// </summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void ForgetBefore(StoredOutcomeRecord? firstRetained)
    {
        var (records, end) = (_instance.Outcomes, OutcomeIndex.Own.End);
        if (firstRetained is { } first)
        {
            var key = first.Key.ToArray();
            records = RecordsOf(key);
            end = records.Find(key) is { } record
                ? records.Index.KeyOf(OutcomeRecordInfo.Of(key, record) with { Time = first.Time })
                : records.Index.KeyOf(first.Time, key);

            // The other store may have evicted outcomes that no backup has.
            _instance.Changes.EvictedUntil = Math.Max(_instance.Changes.EvictedUntil, first.Time);
            Commit(Position);
        }

        while (records.Oldest() is { } oldest && records.Index.KeyOf(oldest).AsSpan().SequenceCompareTo(end) < 0)
        {
            records.Forget(oldest);
            Commit(Position);
        }
    }

    private OutcomeRecords RecordsOf(ReadOnlySpan<byte> key) =>
        key is [(byte)Receipt.KeyPrefix, ..] ? _instance.Receipts : _instance.Outcomes;

    /// <summary>Finishes the complete replay of one incremental backup. Another may follow.</summary>
    /// <param name="position">The other store's position.</param>
    /// <param name="floor">The oldest revision that can be read there.</param>
    /// <exception cref="HistoryMismatchException">This store has not arrived at that position.</exception>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void End(in AppliedPosition position, long floor)
    {
        if (Position.Revision != position.Revision || Position.StateHash != position.StateHash)
        {
            throw new HistoryMismatchException(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"it ends at revision {Position.Revision} with state hash {Position.StateHash}, but should end at "
                        + $"revision {position.Revision} with {position.StateHash}"
                )
            );
        }

        // The other store may be further in the log, because entries that change no row are not replayed. It can't be
        // behind.
        if (Position.Index > position.Index || Position.Term > position.Term || Position.Time > position.Time)
        {
            throw new HistoryMismatchException(
                $"it ends at entry {Position.Index}, but should end at entry {position.Index}"
            );
        }

        _instance.Changes.RaiseFloor(floor);
        Commit(position);
        _progress.End();
    }

    /// <summary>
    /// Finishes a replay that stops before the backup's end. Subscriptions whose position can't be told at this point
    /// get an unknown one.
    /// </summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Stop()
    {
        _progress.Stop();
        Commit(Position);
    }

    /// <summary>Lists those of the other store's timelines that have begun within the replayed revisions.</summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void AddTimelines(Timelines other)
    {
        var listed = _instance.Changes.Timelines;
        var after = listed is [.., var last] ? last.First : 0;
        var added = other.Listed.Where(timeline => timeline.First > after && timeline.First <= Position.Revision);
        if (added.Any())
        {
            _instance.Changes.Timelines = [.. listed.Concat(added).TakeLast(Timelines.MaxCount)];
            Commit(Position);
        }
    }

    /// <summary>Makes all that was replayed durable.</summary>
    /// <exception cref="StorageException">The disk failed.</exception>
    public void Flush() => _instance.Database.Flush();

    /// <summary>
    /// Closes the store; without <see cref="Flush"/> it may be behind <see cref="Position"/>.
    /// </summary>
    public void Dispose()
    {
        _instance.Dispose();
        if (_isScratchCopy)
        {
            DirectoryEntries.DeleteTree(_instance.Database.Folder);
        }
    }

    /// <summary>
    /// Writes the pending changes in one batch, and then discards them, also after a failure. With the current
    /// <see cref="Position"/>, it stores records without creating a revision.
    /// </summary>
    private void Commit(in AppliedPosition position)
    {
        try
        {
            _instance.Commit(position);
            Position = position;
        }
        finally
        {
            _instance.Clear();
        }
    }
}
