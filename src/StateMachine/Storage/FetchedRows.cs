namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Rows that an entry is about to write, as RocksDB has them before the entry. One search for many rows costs far less than a search for
/// each, and a transaction asks for each row twice: to decide, and to write. For the thread that applies.
/// </summary>
internal sealed class FetchedRows(Database database)
{
    /// <summary>RocksDB searches for so many keys at once.</summary>
    private const int MostTogether = 32;

    /// <summary>The memory for keys and records. Rows beyond it are searched for when they are needed.</summary>
    private const int MostBytes = 512 << 10;

    private readonly PendingRows _rows = new();
    private readonly Range[] _expected = new Range[MostTogether];
    private byte[]? _bytes;
    private int _count;
    private int _used;

    private byte[] Bytes => _bytes ??= GC.AllocateUninitializedArray<byte>(MostBytes);

    /// <summary>Notes that a row will be asked for.</summary>
    public void Expect(ReadOnlySpan<byte> rowKey)
    {
        if (Keep(rowKey) is { } place)
        {
            _expected[_count++] = place;
            if (_count == MostTogether)
            {
                Fetch();
            }
        }
    }

    /// <summary>Whether a row was fetched, and what was found: no record for a row that is not there.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, out PendingRow row)
    {
        if (_count > 0)
        {
            Fetch();
        }

        return _rows.TryGet(rowKey, out row);
    }

    /// <summary>Makes room for the next transaction's rows, where little is left.</summary>
    public void MakeRoom()
    {
        if (_used > MostBytes / 2)
        {
            Clear();
        }
    }

    /// <summary>Forgets all rows, which are out of date once the entry is written.</summary>
    public void Clear()
    {
        _rows.Clear();
        (_count, _used) = (0, 0);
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
                else if (Keep(found[at].Bytes) is { } record)
                {
                    _rows.Set(Bytes.AsMemory(keys[at]), new PendingRow(RowRecord.Read(Bytes.AsSpan(record)).Held, Bytes.AsMemory(record)));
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

    private Range? Keep(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.TryCopyTo(Bytes.AsSpan(_used)))
        {
            // Rows this long would be read twice, so no more are fetched.
            _used = MostBytes;
            return null;
        }

        _used += bytes.Length;
        return (_used - bytes.Length).._used;
    }
}
