using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// An in-memory index of the rows of a replica that have several versions, so that listing conflicts needs no full
/// scan. After a start, each partition is scanned once to fill it. A partition with more such rows than fit is scanned
/// for each request instead. Thread-safe.
/// </summary>
/// <remarks>
/// The replica's writer calls <see cref="Update"/> for each changed row. What the index knows of a partition depends on
/// two sets:
/// <list type="bullet">
/// <item>Not in <c>_scanned</c>: it has only the conflicts from recent writes. <see cref="Fill"/> adds the rest.</item>
/// <item>In <c>_scanned</c>, and not in <c>_overflowed</c>: it has all conflicts.</item>
/// <item>In <c>_overflowed</c>: a row did not fit. Once the index is half empty again, the partition leaves both sets,
/// and <c>ReplicaMaintenance</c> has it scanned again.</item>
/// </list>
/// </remarks>
internal sealed class ConflictIndex(long maxBytes = 16 << 20)
{
    /// <summary>The approximate memory of an entry, apart from its key.</summary>
    private const int OverheadBytes = 72;

    private const int RowsPerScanPage = 1000;
    private const int BytesPerScanPage = 4 << 20;

    private readonly Lock _gate = new();

    /// <summary>The index: the storage keys (partition id, then row key) of the rows with a conflict.</summary>
    private readonly SortedSet<byte[]> _keys = new(KeysByBytes.Instance);

    /// <summary>The partitions that were scanned to fill the index.</summary>
    private readonly HashSet<long> _scanned = [];

    /// <summary>The tables whose partitions are all in <see cref="_scanned"/>.</summary>
    private readonly HashSet<long> _scannedTables = [];

    /// <summary>For a metric: each table's new conflicts. A row that did not fit counts again at each write.</summary>
    private readonly Dictionary<long, long> _conflictsByTable = [];

    /// <summary>The partitions with rows that did not fit into the index.</summary>
    private readonly HashSet<long> _overflowed = [];

    /// <summary>The approximate memory of <see cref="_keys"/>. The index is full at <c>maxBytes</c>.</summary>
    private long _bytes;

    /// <summary>How often <see cref="_overflowed"/> was cleared, so that a running scan can notice that.</summary>
    private long _overflowResets;

    // _keys.Count, for reading without the lock.
    private volatile int _count;

    public int Count => _count;

    /// <summary>Rises when partitions that did not fit into the index must be scanned again.</summary>
    public long OverflowResets => Volatile.Read(ref _overflowResets);

    public long ConflictsFoundIn(long table)
    {
        lock (_gate)
        {
            return _conflictsByTable.GetValueOrDefault(table);
        }
    }

    public bool IsScanned(long partition)
    {
        lock (_gate)
        {
            return _scanned.Contains(partition);
        }
    }

    /// <summary>Updates the index for a row's new record. Called once the store has it.</summary>
    public void Update(byte[] storageKey, ReadOnlyMemory<byte> record)
    {
        var hasConflict = HasSeveralVersions(record.Span);

        // The usual write has nothing to add or remove, and needs no lock.
        if (!hasConflict && _count == 0)
        {
            return;
        }

        lock (_gate)
        {
            if (!hasConflict)
            {
                Remove(storageKey);
            }
            else if (Add(storageKey))
            {
                var table = StorageKeys.TableOf(storageKey);
                _conflictsByTable[table] = _conflictsByTable.GetValueOrDefault(table) + 1;
            }
        }
    }

    public void FillTable(LocalReplica replica, Table table, CancellationToken stop)
    {
        lock (_gate)
        {
            if (_scannedTables.Contains(table.Created))
            {
                return;
            }
        }

        foreach (var partition in Partitions.Of(table))
        {
            Fill(replica, partition, stop);
        }

        lock (_gate)
        {
            if (Partitions.Of(table).All(_scanned.Contains))
            {
                _scannedTables.Add(table.Created);
            }
        }
    }

    /// <summary>Scans a partition to fill the index, unless that was done.</summary>
    public void Fill(LocalReplica replica, long partition, CancellationToken stop)
    {
        // A storage key starts with its partition's id, so these bounds enclose exactly this partition.
        var from = StorageKeys.Of(partition, []);
        var to = StorageKeys.Of(partition + 1, []);
        var resetsBeforeScan = OverflowResets;

        // Another thread may be scanning the same partition, so stop as soon as either has finished.
        while (
            !IsScanned(partition) && replica.Read(from, to, RowsPerScanPage, BytesPerScanPage) is { Count: > 0 } page
        )
        {
            stop.ThrowIfCancellationRequested();
            foreach (var row in page.Where(static row => HasSeveralVersions(row.Record)))
            {
                AddScannedRow(replica, row.StorageKey);
            }

            // Continue at the smallest key after the last one.
            from = [.. page[^1].StorageKey, 0];
        }

        lock (_gate)
        {
            // Suppose that a row of this scan did not fit, and Remove has since cleared _overflowed. Marking the
            // partition as scanned would then hide that row. So after any such reset it stays unscanned.
            if (resetsBeforeScan == _overflowResets)
            {
                _scanned.Add(partition);
            }
        }
    }

    /// <summary>Returns the keys of the first rows with several versions in a range of one partition.</summary>
    public byte[][] FindFirst(LocalReplica replica, StorageKeyRange range, int maxRows)
    {
        var partition = StorageKeys.PartitionOf(range.From);
        Fill(replica, partition, CancellationToken.None);
        lock (_gate)
        {
            if (_scanned.Contains(partition) && !_overflowed.Contains(partition))
            {
                return [.. _keys.GetViewBetween(range.From, range.To).Take(maxRows)];
            }
        }

        // The index lacks rows of this partition, so scan the range.
        var found = new List<byte[]>();
        while (found.Count < maxRows && !range.IsEmpty)
        {
            var page = ReplicaPage.Read(replica, range);
            found.AddRange(
                page.Rows.Where(static row => HasSeveralVersions(row.Record)).Select(static row => row.StorageKey)
            );
            range = range.After(page.Range);
        }

        return [.. found.Take(maxRows)];
    }

    public void Drop(long table)
    {
        lock (_gate)
        {
            _keys.RemoveWhere(storageKey => StorageKeys.TableOf(storageKey) == table);
            _count = _keys.Count;
            _bytes = _keys.Sum(storageKey => (long)OverheadBytes + storageKey.Length);
            _scanned.RemoveWhere(partition => StorageKeys.TableOf(partition) == table);
            _scannedTables.Remove(table);
            _overflowed.RemoveWhere(partition => StorageKeys.TableOf(partition) == table);
        }
    }

    /// <summary>Whether a row has a conflict. An empty record, that of a missing row, has no version.</summary>
    private static bool HasSeveralVersions(ReadOnlySpan<byte> record) => ReplicaRecord.CountOf(record) > 1;

    /// <summary>Adds a row in which a scan has found a conflict, unless a write has resolved that since.</summary>
    private void AddScannedRow(LocalReplica replica, byte[] storageKey)
    {
        // Under the lock, so that a write which brings the conflict back can't come between the check and the removal.
        lock (_gate)
        {
            // Add the row before checking it, because Update does nothing while the index is empty. In the other order,
            // a write could resolve the conflict after the check, skip its removal, and leave a stale entry.
            Add(storageKey);
            if (!HasSeveralVersions(replica.Find(storageKey).Span))
            {
                Remove(storageKey);
            }
        }
    }

    /// <summary>Adds a row to the index, or marks its partition as overflowed if the index is full.</summary>
    /// <returns>Whether the row was not yet in the index, even if it does not fit now.</returns>
    private bool Add(byte[] storageKey)
    {
        lock (_gate)
        {
            if (_keys.Contains(storageKey))
            {
                return false;
            }

            if (_bytes >= maxBytes)
            {
                _overflowed.Add(StorageKeys.PartitionOf(storageKey));
                return true;
            }

            _keys.Add(storageKey);
            _count = _keys.Count;
            _bytes += OverheadBytes + storageKey.Length;
            return true;
        }
    }

    /// <summary>Removes a row from the index, if it is there. Called under the lock.</summary>
    private void Remove(byte[] storageKey)
    {
        if (!_keys.Remove(storageKey))
        {
            return;
        }

        _count = _keys.Count;
        _bytes -= OverheadBytes + storageKey.Length;
        if (_bytes < maxBytes / 2 && _overflowed.Count > 0)
        {
            // There is capacity again, so let Fill scan the overflowed partitions once more. Waiting until the index is
            // half empty keeps each resolved conflict from causing a scan.
            _scanned.ExceptWith(_overflowed);
            _scannedTables.Clear();
            _overflowed.Clear();
            _overflowResets++;
        }
    }
}
