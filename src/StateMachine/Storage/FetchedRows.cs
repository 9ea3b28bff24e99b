namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Prefetches the rows that an entry is about to write, as RocksDB has them before the entry. One batched lookup costs
/// far less than a lookup for each row, and a transaction reads each row twice: to evaluate, and to write. Only the
/// applying thread uses it.
/// </summary>
internal sealed class FetchedRows(Database database)
{
    /// <summary>The number of keys in one batched lookup.</summary>
    private const int BatchSize = 32;

    /// <summary>The memory for keys and records. Rows beyond it are searched for when they are needed.</summary>
    private const int MaxBytes = 512 << 10;

    private readonly PendingRows _rows = new();
    private readonly Range[] _expected = new Range[BatchSize];
    private byte[]? _bytes;
    private int _count;
    private int _used;

    private byte[] Bytes => _bytes ??= GC.AllocateUninitializedArray<byte>(MaxBytes);

    /// <summary>Queues a row for prefetching.</summary>
    public void Expect(ReadOnlySpan<byte> rowKey)
    {
        if (CopyToBuffer(rowKey) is { } keyRange)
        {
            _expected[_count++] = keyRange;
            if (_count == BatchSize)
            {
                Fetch();
            }
        }
    }

    /// <summary>Returns true if the row was prefetched. An absent row has no record.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out PendingRow row)
    {
        if (_count > 0)
        {
            Fetch();
        }

        return _rows.TryGet(rowKey, out row);
    }

    /// <summary>Empties the buffer if it is more than half full, for the next transaction's rows.</summary>
    public void ClearIfHalfFull()
    {
        if (_used > MaxBytes / 2)
        {
            Clear();
        }
    }

    /// <summary>Forgets all rows, which are out of date once the entry is written.</summary>
    public void Clear()
    {
        _rows.Clear();
        _count = 0;
        _used = 0;
    }

    private void Fetch()
    {
        var keys = _expected.AsSpan(0, _count);
        _count = 0;
        Span<PinnedValue> found = stackalloc PinnedValue[keys.Length];
        try
        {
            database.Get(Family.Rows, Bytes, keys, found);
            for (var at = 0; at < keys.Length; at++)
            {
                if (!found[at].Found)
                {
                    _rows.Set(Bytes.AsMemory(keys[at]), default);
                }
                else if (CopyToBuffer(found[at].Bytes) is { } record)
                {
                    _rows.Set(
                        Bytes.AsMemory(keys[at]),
                        new PendingRow(RowRecord.Read(Bytes.AsSpan(record)).Metadata, Bytes.AsMemory(record))
                    );
                }
            }
        }
        finally
        {
            foreach (var value in found)
            {
                value.Dispose();
            }
        }
    }

    private Range? CopyToBuffer(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.TryCopyTo(Bytes.AsSpan(_used)))
        {
            // Rows this long would be read twice, so no more are fetched.
            _used = MaxBytes;
            return null;
        }

        _used += bytes.Length;
        return (_used - bytes.Length).._used;
    }
}
