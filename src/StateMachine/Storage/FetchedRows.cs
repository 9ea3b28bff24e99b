namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Prefetches the rows that an entry is about to write, as RocksDB has them before the entry. One batched lookup costs
/// far less than a lookup for each row, and a transaction reads each row twice: to evaluate, and to write. Only the
/// applying thread uses it.
/// </summary>
internal sealed class FetchedRows(Database database)
{
    private const int BatchSize = 32;

    /// <summary>The memory for keys and records. Rows beyond it are searched for when they are needed.</summary>
    private const int MaxBytes = 512 << 10;

    private readonly PendingRows _rows = new();

    /// <summary>The positions in <see cref="Bytes"/> of the keys that wait for the next batched lookup.</summary>
    private readonly Range[] _expected = new Range[BatchSize];
    private byte[]? _bytes;
    private int _expectedCount;
    private int _usedBytes;

    private byte[] Bytes => _bytes ??= GC.AllocateUninitializedArray<byte>(MaxBytes);

    /// <summary>Whether a key or record did not fit. Nothing more is fetched then.</summary>
    public bool IsFull => _usedBytes == MaxBytes;

    /// <summary>Queues a row for prefetching.</summary>
    public void Expect(ReadOnlySpan<byte> rowKey)
    {
        if (CopyToBuffer(rowKey) is { } keyRange)
        {
            _expected[_expectedCount++] = keyRange;
            if (_expectedCount == BatchSize)
            {
                Fetch();
            }
        }
    }

    /// <summary>Fetches the rows that are still queued.</summary>
    public void Complete()
    {
        if (_expectedCount > 0)
        {
            Fetch();
        }
    }

    /// <summary>Returns true if the row was prefetched. An absent row has no record.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out PendingRow row) => _rows.TryGet(rowKey, out row);

    /// <summary>Empties the buffer if it is more than half full, for the next transaction's rows.</summary>
    public void ClearIfHalfFull()
    {
        if (_usedBytes > MaxBytes / 2)
        {
            Clear();
        }
    }

    /// <summary>Forgets all rows, which are out of date once the entry is written.</summary>
    public void Clear()
    {
        _rows.Clear();
        _expectedCount = 0;
        _usedBytes = 0;
    }

    private void Fetch()
    {
        var keys = WithoutCached(_expected.AsSpan(0, _expectedCount));
        _expectedCount = 0;
        if (keys.IsEmpty)
        {
            return;
        }

        Span<PinnedValue> found = stackalloc PinnedValue[keys.Length];
        try
        {
            database.Get(Family.Rows, Bytes, keys, found);
            for (var at = 0; at < keys.Length; at++)
            {
                if (!found[at].Found)
                {
                    // Remember that the row is absent, which saves a lookup too.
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

    private Span<Range> WithoutCached(Span<Range> keys)
    {
        database.WrittenRows.Prefetch(Bytes, keys);
        var count = 0;
        foreach (var key in keys)
        {
            if (database.WrittenRows.Find(Bytes.AsSpan(key)) is null)
            {
                keys[count++] = key;
            }
        }

        return keys[..count];
    }

    /// <summary>Appends bytes to the buffer and returns their position; null if they do not fit.</summary>
    private Range? CopyToBuffer(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.TryCopyTo(Bytes.AsSpan(_usedBytes)))
        {
            // Mark the buffer as full, so that no more rows are fetched. A record that does not fit has been read in
            // vain, and is read again when it is needed.
            _usedBytes = MaxBytes;
            return null;
        }

        _usedBytes += bytes.Length;
        return (_usedBytes - bytes.Length).._usedBytes;
    }
}
