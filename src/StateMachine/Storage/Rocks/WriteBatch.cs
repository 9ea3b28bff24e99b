namespace RaftCluster.StateMachine.Storage.Rocks;

/// <summary>A RocksDB write batch: changes that are written atomically. Not thread-safe.</summary>
internal sealed unsafe class WriteBatch : IDisposable
{
    private nint _handle;

    public WriteBatch() => _handle = RocksApi.rocksdb_writebatch_create();

    /// <summary>Creates a batch from the <see cref="Bytes"/> of another.</summary>
    public WriteBatch(ReadOnlySpan<byte> bytes)
    {
        fixed (byte* start = bytes)
        {
            _handle = RocksApi.rocksdb_writebatch_create_from(start, (nuint)bytes.Length);
        }
    }

    public nint Handle
    {
        get
        {
            ObjectDisposedException.ThrowIf(_handle == 0, this);
            return _handle;
        }
    }

    public int Count => RocksApi.rocksdb_writebatch_count(Handle);

    /// <summary>The changes as RocksDB encodes them; valid until the next change.</summary>
    public ReadOnlySpan<byte> Bytes
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_writebatch_data(Handle, &length);
            return new ReadOnlySpan<byte>(start, checked((int)length));
        }
    }

    public void Put(nint family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        fixed (
            byte* keyStart = key,
                valueStart = value
        )
        {
            RocksApi.rocksdb_writebatch_put_cf(
                Handle,
                family,
                keyStart,
                (nuint)key.Length,
                valueStart,
                (nuint)value.Length
            );
        }
    }

    public void Delete(nint family, ReadOnlySpan<byte> key)
    {
        fixed (byte* keyStart = key)
        {
            RocksApi.rocksdb_writebatch_delete_cf(Handle, family, keyStart, (nuint)key.Length);
        }
    }

    /// <summary>Deletes a range of keys from a column family. The end is exclusive.</summary>
    public void DeleteRange(nint family, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        fixed (
            byte* fromStart = from,
                toStart = to
        )
        {
            RocksApi.rocksdb_writebatch_delete_range_cf(
                Handle,
                family,
                fromStart,
                (nuint)from.Length,
                toStart,
                (nuint)to.Length
            );
        }
    }

    /// <summary>Empties the batch, and keeps its memory for reuse.</summary>
    public void Clear() => RocksApi.rocksdb_writebatch_clear(Handle);

    public void Dispose()
    {
        if (_handle != 0)
        {
            RocksApi.rocksdb_writebatch_destroy(_handle);
            _handle = 0;
        }
    }
}
