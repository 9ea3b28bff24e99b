using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The writer thread, which turns the queued changes into log entries and applies them.</content>
internal sealed partial class LocalCopy
{
    /// <summary>A log entry ends with the record that brings it to this many bytes.</summary>
    private const long MostPerEntry = 4 << 20;

    /// <summary>Called under the lock.</summary>
    private void WakeWriter()
    {
        if (_machine.ScheduleWrites is not { } schedule)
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
        var taken = new List<CopyWrites>();
        _isScheduled = false;
        if (Take(taken))
        {
            Write(taken);
        }

        if (_stopping && !_isScheduled)
        {
            _stopped.TrySetResult();
        }
    }

    private void Run()
    {
        var taken = new List<CopyWrites>();
        try
        {
            while (Take(taken))
            {
                Write(taken);
                CutWhenLong();
            }
        }
        catch (StorageException failed)
        {
            _failed(failed);
        }
        catch (Exception ended) when (ended is LogFailedException or ObjectDisposedException)
        {
            // The process is exiting. No caller may be told that its write is on disk.
        }
        finally
        {
            lock (_gate)
            {
                _stopping = true;
                taken.AddRange(_waiting);
                _waiting.Clear();
            }

            taken.ForEach(waits => waits.Ended(false));
            _stopped.TrySetResult();
        }
    }

    /// <summary>
    /// Waits for queued changes, and moves them to <paramref name="taken"/>; false when the node is stopping and there
    /// are none.
    /// </summary>
    private bool Take(List<CopyWrites> taken)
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

            taken.AddRange(_waiting);
            _waiting.Clear();
            _waitingBytes = 0;
            return true;
        }
    }

    private void Write(List<CopyWrites> taken)
    {
        while (taken.Count > 0)
        {
            var changed = new Dictionary<byte[], ReadOnlyMemory<byte>>(taken.Count, PlaceComparer.Instance);
            var end = 0;
            // Combine batches into one entry, up to the size limit or the next exclusive action, which runs by itself.
            for (var bytes = 0L; end < taken.Count && bytes < MostPerEntry && taken[end].Alone is null; end++)
            {
                bytes += Decide(taken[end], changed);
            }

            if (changed.Count > 0)
            {
                Store(changed);
            }
            else if (end == 0)
            {
                taken[end++].Alone!();
            }

            for (var at = 0; at < end; at++)
            {
                taken[at].Ended(true);
            }

            taken.RemoveRange(0, end);
        }
    }

    private void Store(CopiedTables tables)
    {
        if (tables == _tables)
        {
            return;
        }

        var entry = new CopyEntry();
        entry.Add(CopyChange.Note, _tablesName, tables.Encode());
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            entry.Add(CopyChange.DropTable, CopyKey.Of(gone, []));
        }

        Store(entry);
        foreach (var gone in _tables.States.Keys.Where(table => !tables.Has(table)))
        {
            Several.Drop(gone);
            Interlocked.Increment(ref _drops);
        }

        _tables = tables;
    }

    private long Decide(CopyWrites waits, Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var bytes = 0L;
var stored = 0L;
        for (var at = 0; at < waits.Writes.Count; at++)
        {
            var (place, change) = waits.Writes[at];
            if (!_tables.Has(CopyKey.TableOf(place)))
            {
                continue;
            }

            if (!changed.TryGetValue(place, out var kept))
            {
                kept = _store.Find(place);
            }

            var next = change(kept);
            waits.Results?[at] = next;
            if (!next.Equals(kept))
            {
                changed[place] = next;
                bytes += place.Length + next.Length;
                Count(place, kept, next);
            }

            if (bytes - stored >= MostPerEntry)
            {
                // Small changes may merge into large records.
                Store(changed);
                changed.Clear();
                stored = bytes;
            }
        }

        return bytes;
    }

    private void Store(Dictionary<byte[], ReadOnlyMemory<byte>> changed)
    {
        var entry = new CopyEntry();
        foreach (var (place, record) in changed)
        {
            entry.Add(record.IsEmpty ? CopyChange.Remove : CopyChange.Put, place, record.Span);
        }

        Store(entry);
        Volatile.Write(ref _written, _log.LastIndex);
        foreach (var (place, record) in changed)
        {
            Several.Follow(place, record);
            CountWrite(place);
        }
    }

    private void Store(CopyEntry entry)
    {
        var bytes = entry.End();
        var index = _log.LastIndex + 1;
        var stored = _log.StoreAsync([new LogEntry(index, Term: 1, LogEntryKind.Command, bytes)], index, index);
        _ = stored.IsCompleted ? stored.Result : stored.AsTask().GetAwaiter().GetResult();
        _store.Apply(index, bytes);
    }
}
