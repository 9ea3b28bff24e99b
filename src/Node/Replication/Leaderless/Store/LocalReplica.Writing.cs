using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class is this node's replica of the tables without a leader: a write-ahead log (<c>_log</c>) and a RocksDB store
/// (<c>_store</c>). This part is the one thread that writes both. Callers add batches to <c>_waiting</c>, under the
/// lock <c>_gate</c>. The thread takes all of them, computes the new records, appends those to the log as one entry,
/// syncs it, applies it to the store, and completes the callers. A batch has either changes of rows, or an exclusive
/// action that writes its own entry, as for metadata.
/// </content>
internal sealed partial class LocalReplica
{
    /// <summary>A log entry ends with the record that brings it to this many bytes.</summary>
    private const long MaxEntryBytes = 4 << 20;

    /// <summary>
    /// Wakes the writer thread. A simulation has no such thread, and schedules one iteration instead. Called under the
    /// lock.
    /// </summary>
    private void WakeWriter()
    {
        if (_environment.ScheduleWrites is not { } schedule)
        {
            Monitor.Pulse(_gate);
        }
        else if (!_isScheduled)
        {
            _isScheduled = true;
            schedule(RunOnce);
        }
    }

    /// <summary>One iteration of <see cref="Run"/>, for an environment that gives the writer no thread.</summary>
    private void RunOnce()
    {
        var batches = new List<ReplicaWrites>();
        _isScheduled = false;
        if (WaitForBatches(batches))
        {
            Write(batches);
        }

        // A callback may have queued more and scheduled another iteration, which is then the one that ends the writer.
        if (_stopping && !_isScheduled)
        {
            _stopped.TrySetResult();
        }
    }

    /// <summary>The writer thread's loop. When it ends, it fails the changes that are still queued.</summary>
    private void Run()
    {
        var batches = new List<ReplicaWrites>();
        try
        {
            while (WaitForBatches(batches))
            {
                Write(batches);
                TruncateLogIfLong();
            }
        }
        catch (StorageException failed)
        {
            // This ends the process.
            _onFailure(failed);
        }
        catch (Exception ended) when (ended is LogFailedException or ObjectDisposedException)
        {
            // The log has failed or is closed, so the process is exiting already.
        }
        finally
        {
            lock (_gate)
            {
                _stopping = true;
                batches.AddRange(_waiting);
                _waiting.Clear();
            }

            // False tells each caller that its changes are not known to be on disk.
            batches.ForEach(batch => batch.OnCompleted(false));
            _stopped.TrySetResult();
        }
    }

    /// <summary>
    /// Waits for queued changes, and moves them to <paramref name="batches"/>; false when the node is stopping and
    /// there are none.
    /// </summary>
    private bool WaitForBatches(List<ReplicaWrites> batches)
    {
        lock (_gate)
        {
            while (_waiting.Count == 0)
            {
                if (_stopping)
                {
                    return false;
                }

                Monitor.Wait(_gate);
            }

            batches.AddRange(_waiting);
            _waiting.Clear();
            _waitingBytes = 0;
            return true;
        }
    }

    /// <summary>
    /// Writes all batches, tells their callers that they are on disk, and empties the list. Batches that change no
    /// record are completed without a log entry.
    /// </summary>
    private void Write(List<ReplicaWrites> batches)
    {
        while (batches.Count > 0)
        {
            var batchCount = WriteFirstBatches(batches);
            for (var index = 0; index < batchCount; index++)
            {
                batches[index].OnCompleted(true);
            }

            batches.RemoveRange(0, batchCount);
        }
    }

    /// <summary>Runs the first batch if it is an exclusive action, or else as many as share a log entry.</summary>
    /// <returns>How many batches it has written.</returns>
    private int WriteFirstBatches(List<ReplicaWrites> batches)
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
            bytes += ComputeChanges(batches[count], changed);
            count++;
        }

        return count;
    }

    /// <summary>Replaces the list of stored tables, and deletes the rows of those that are no longer on it.</summary>
    private void StoreTables(StoredTables tables)
    {
        if (tables == _tables)
        {
            return;
        }

        var entry = new ReplicaEntry();
        // A note is metadata that is stored beside the rows.
        entry.Add(ReplicaChangeKind.Note, _tablesKey, tables.Encode());
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            entry.Add(ReplicaChangeKind.DropTable, StorageKeys.Of(gone, []));
        }

        AppendAndApply(entry);
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            // Remove it from the index of rows with conflicts. The count of drops tells SpaceReclaimer to free space.
            Conflicts.Drop(gone);
            Interlocked.Increment(ref _drops);
        }

        _tables = tables;
    }

    /// <summary>
    /// Runs a batch's changes, and adds the new records to <paramref name="changed"/>. Whenever the batch alone has
    /// filled an entry, that entry is stored here, so that the records don't pile up in memory.
    /// </summary>
    /// <returns>The bytes of the batch's new keys and records, including those that are stored already.</returns>
    private long ComputeChanges(ReplicaWrites batch, Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var bytes = 0L;
        var storedBytes = 0L;
        for (var index = 0; index < batch.Writes.Count; index++)
        {
            var (storageKey, change) = batch.Writes[index];
            // Skip a row whose table was dropped after the change was queued.
            if (!_tables.Has(StorageKeys.TableOf(storageKey)))
            {
                continue;
            }

            // An earlier change of the same row in this entry is not in the store yet.
            if (!changed.TryGetValue(storageKey, out var current))
            {
                current = _store.Find(storageKey);
            }

            // A change returns the very memory that it was given if it has nothing to write. Results is null unless
            // the caller needs the new records.
            var next = change(current);
            batch.Results?[index] = next;
            if (!next.Equals(current))
            {
                changed[storageKey] = next;
                bytes += storageKey.Length + next.Length;
                CountGarbage(storageKey, current, next);
            }

            if (bytes - storedBytes >= MaxEntryBytes)
            {
                // Even a short batch can get here, because a small change may merge into a large record.
                StoreRecords(changed);
                changed.Clear();
                storedBytes = bytes;
            }
        }

        return bytes;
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

        AppendAndApply(entry);

        // This position is reported to other nodes (see Mark). If the folder is later behind it, it was rolled back.
        Volatile.Write(ref _lastRowWrite, _log.LastIndex);
        foreach (var (storageKey, record) in changed)
        {
            // Update the index of rows with several versions, and the partition's write counter, which caches check.
            Conflicts.Update(storageKey, record);
            CountWrite(storageKey);
        }
    }

    /// <summary>Appends an entry to the log, blocks until it is synced, and applies it to the store.</summary>
    private void AppendAndApply(ReplicaEntry entry)
    {
        var bytes = entry.End();
        var index = _log.LastIndex + 1;
        // This log reuses the Raft log's format, but is local. So the term is always 1, and each entry is committed at
        // once.
        var stored = _log.StoreAsync(
            [new LogEntry(index, Term: 1, LogEntryKind.Command, bytes)],
            last: index,
            committed: index
        );
        // Block this thread until the sync ends, and throw its failure. A finished ValueTask needs no Task for that.
        _ = stored.IsCompleted ? stored.Result : stored.AsTask().GetAwaiter().GetResult();
        _store.Apply(index, bytes);
    }
}
