using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The garbage that a replica's writes have left in its files since it was opened.</summary>
/// <remarks>
/// For example, overwriting a record of 1,000 bytes with one of 700 adds about 1,000 to <c>Replaced</c>, and 300 to
/// <c>Shrunk</c>. RocksDB eventually discards overwritten records by itself, so <c>Replaced</c> matters only on a low
/// disk, which can't wait for that.
/// </remarks>
/// <param name="Replaced">The bytes of records that were replaced or removed.</param>
/// <param name="Shrunk">The bytes by which records became shorter, or vanished.</param>
/// <param name="Removed">How many keys were removed.</param>
/// <param name="Drops">How many tables were dropped.</param>
internal readonly record struct Garbage(long Replaced, long Shrunk, long Removed, long Drops);

/// <summary>
/// Turns batches of changes into a replica's log entries, and keeps what follows from them: the stored tables, the
/// index of conflicts, and the counts of writes and of garbage. Only <see cref="ReplicaWriter"/>'s thread calls its
/// methods, once that has started. A batch has either changes of rows, or an exclusive action that writes its own
/// entry.
/// </summary>
/// <remarks>
/// A change is a function from a row's stored record to its new one. The changes of several batches run one after the
/// other, and their new records are collected in a dictionary, <c>changed</c>. That becomes one log entry, so the
/// batches share one sync.
/// </remarks>
internal sealed class ReplicaRecords(ReplicaFiles files)
{
    /// <summary>A log entry ends with the record that brings it to this many bytes.</summary>
    private const long MaxEntryBytes = 4 << 20;

    private volatile StoredTables _tables = StoredTables.Read(files.FindMetadata(MetadataKeys.Tables));
    private long _lastRowWrite;

    // Only the writer thread changes these counters, so they need no lock. Other threads read them through Garbage.
    private long _replacedBytes;
    private long _shrunkBytes;
    private long _removedKeys;
    private long _drops;

    /// <summary>The tables that it stores, and for each whether reads can trust its rows.</summary>
    public StoredTables Tables => _tables;

    /// <summary>The last log entry that changed rows since the folder was opened; 0 for none.</summary>
    public long LastRowWrite => Volatile.Read(ref _lastRowWrite);

    public ConflictIndex Conflicts { get; } = new();

    public WriteCounts WriteCounts { get; } = new();

    public Garbage Garbage =>
        new(
            Volatile.Read(ref _replacedBytes),
            Volatile.Read(ref _shrunkBytes),
            Volatile.Read(ref _removedKeys),
            Volatile.Read(ref _drops)
        );

    /// <summary>Runs the first batch if it is an exclusive action, or else as many as share a log entry.</summary>
    /// <returns>How many batches it has written.</returns>
    public int WriteFirstBatches(List<ReplicaWrites> batches)
    {
        if (batches[0].ExclusiveAction is { } action)
        {
            action();
            return 1;
        }

        var changed = new Dictionary<byte[], ReadOnlyMemory<byte>>(batches.Count, KeysByBytes.Instance);
        var batchCount = ComputeNextEntry(batches, changed);
        if (changed.Count > 0)
        {
            StoreRecords(changed);
        }

        return batchCount;
    }

    /// <summary>Replaces the list of stored tables, and deletes the rows of those that are no longer on it.</summary>
    public void StoreTables(StoredTables tables)
    {
        if (tables == _tables)
        {
            return;
        }

        var entry = new ReplicaEntry();
        // A note is metadata that is stored beside the rows.
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Tables, tables.Encode());
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            entry.Add(ReplicaChangeKind.DropTable, StorageKeys.Of(gone, []));
        }

        files.AppendAndApply(entry);
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            // Remove it from the index of rows with conflicts. The count of drops tells SpaceReclaimer to free space.
            Conflicts.Drop(gone);
            Interlocked.Increment(ref _drops);
        }

        _tables = tables;
    }

    /// <summary>
    /// Stores the entry that gives the replica a new id after it may have lost rows. The same entry marks all tables as
    /// incomplete, so that they count for no read until they are refilled.
    /// </summary>
    public void StoreWithTablesIncomplete(ReplicaEntry entry)
    {
        var tables = _tables.States.Keys.Aggregate(_tables, (all, table) => all.With(table, Completeness.Incomplete));
        entry.Add(ReplicaChangeKind.Note, MetadataKeys.Tables, tables.Encode());
        files.AppendAndApply(entry);
        _tables = tables;
    }

    /// <summary>
    /// Runs the changes of the first batches, up to the size limit of an entry or the next exclusive action, and
    /// collects the new records in <paramref name="changed"/>.
    /// </summary>
    /// <returns>How many batches it has run.</returns>
    private int ComputeNextEntry(List<ReplicaWrites> batches, Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var count = 0;
        var bytes = 0L;
        while (count < batches.Count && bytes < MaxEntryBytes && batches[count].ExclusiveAction is null)
        {
            bytes += ComputeBatch(batches[count], changed);
            count++;
        }

        return count;
    }

    /// <summary>
    /// Runs a batch's changes, and adds the new records to <paramref name="changed"/>. Whenever the batch alone has
    /// filled an entry, that entry is stored here, so that the records don't pile up in memory.
    /// </summary>
    /// <returns>The bytes of the batch's new keys and records, including those that are stored already.</returns>
    private long ComputeBatch(ReplicaWrites batch, Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var totalBytes = 0L;
        var unstoredBytes = 0L;
        for (var index = 0; index < batch.Writes.Count; index++)
        {
            var bytes = ComputeChange(batch, index, changed);
            totalBytes += bytes;
            unstoredBytes += bytes;
            if (unstoredBytes >= MaxEntryBytes)
            {
                // Even a short batch can get here, because a small change may merge into a large record.
                StoreRecords(changed);
                changed.Clear();
                unstoredBytes = 0;
            }
        }

        return totalBytes;
    }

    /// <summary>Runs one change of a batch, and adds the new record to <paramref name="changed"/>.</summary>
    /// <returns>The bytes of the key and the new record; 0 if the row stays as it is.</returns>
    private long ComputeChange(ReplicaWrites batch, int index, Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var (storageKey, change) = batch.Writes[index];
        if (!_tables.Has(StorageKeys.TableOf(storageKey)))
        {
            // The table was dropped after the change was queued.
            return 0;
        }

        // An earlier change of the same row in this entry is not in the store yet.
        if (!changed.TryGetValue(storageKey, out var current))
        {
            current = files.Store.Find(storageKey);
        }

        // Results is null unless the caller needs the new records.
        var next = change(current);
        batch.Results?[index] = next;

        // Equals compares by reference. A change that has nothing to write returns the very memory that it was given.
        if (next.Equals(current))
        {
            return 0;
        }

        changed[storageKey] = next;
        CountGarbage(storageKey, current, next);
        return storageKey.Length + next.Length;
    }

    /// <summary>
    /// Stores changed records as one log entry, and updates the indexes. An empty record removes its row.
    /// </summary>
    private void StoreRecords(Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var entry = new ReplicaEntry();
        foreach (var (storageKey, record) in changed)
        {
            entry.Add(record.IsEmpty ? ReplicaChangeKind.Remove : ReplicaChangeKind.Put, storageKey, record.Span);
        }

        files.AppendAndApply(entry);

        // Other nodes get this position in a FolderMark. If the folder is later behind it, it was rolled back.
        Volatile.Write(ref _lastRowWrite, files.LastIndex);
        foreach (var (storageKey, record) in changed)
        {
            // Update the index of rows with several versions, and the partition's write counter, which caches check.
            Conflicts.Update(storageKey, record);
            WriteCounts.Count(storageKey);
        }
    }

    /// <summary>
    /// Counts what a write leaves behind. <paramref name="stored"/> is empty for a new row, which leaves nothing, and
    /// <paramref name="next"/> is empty for a removal.
    /// </summary>
    private void CountGarbage(byte[] storageKey, ReadOnlyMemory<byte> stored, ReadOnlyMemory<byte> next)
    {
        if (stored.IsEmpty)
        {
            return;
        }

        var oldBytes = storageKey.Length + stored.Length;
        _replacedBytes += oldBytes;
        if (next.IsEmpty)
        {
            _shrunkBytes += oldBytes;
            _removedKeys++;
        }
        else
        {
            _shrunkBytes += Math.Max(0, stored.Length - next.Length);
        }
    }
}
