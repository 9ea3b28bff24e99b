using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>A RocksDB iterator over one column family, between two bounds. Not thread-safe.</summary>
internal sealed unsafe class Cursor : IDisposable
{
    private readonly Database _database;
    private readonly nint _options;
    private readonly byte* _bounds;
    private nint _iterator;

    /// <summary>Opens a cursor.</summary>
    /// <param name="database">The database, which must stay open meanwhile.</param>
    /// <param name="snapshot">The snapshot to read; 0 for the newest state.</param>
    /// <param name="from">The first key.</param>
    /// <param name="to">The exclusive end; empty for no bound.</param>
    /// <param name="fillsCache">Whether the blocks that it reads stay in RocksDB's cache.</param>
    public Cursor(
        Database database,
        Family family,
        nint snapshot,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        bool fillsCache = true
    )
    {
        _database = database;
        _options = RocksApi.rocksdb_readoptions_create();
        // RocksDB keeps pointers to the bounds, so they live outside the managed heap, as long as the iterator.
        _bounds = (byte*)NativeMemory.Alloc((nuint)Math.Max(1, from.Length + to.Length));
        from.CopyTo(new Span<byte>(_bounds, from.Length));
        to.CopyTo(new Span<byte>(_bounds + from.Length, to.Length));
        RocksApi.rocksdb_readoptions_set_iterate_lower_bound(_options, _bounds, (nuint)from.Length);
        if (!to.IsEmpty)
        {
            RocksApi.rocksdb_readoptions_set_iterate_upper_bound(_options, _bounds + from.Length, (nuint)to.Length);
        }

        if (snapshot != 0)
        {
            RocksApi.rocksdb_readoptions_set_snapshot(_options, snapshot);
        }

        if (!fillsCache)
        {
            RocksApi.rocksdb_readoptions_set_fill_cache(_options, 0);
        }

        // Delete the files that only this iterator kept alive in the background, not on the reader's thread.
        RocksApi.rocksdb_readoptions_set_background_purge_on_iterator_cleanup(_options, 1);
        _iterator = _database.CreateIterator(family, _options);
    }

    /// <summary>The current key; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_iter_key(Handle, &length);
            return new ReadOnlySpan<byte>(start, (int)length);
        }
    }

    /// <summary>The current value; valid until the next move.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_iter_value(Handle, &length);
            return new ReadOnlySpan<byte>(start, checked((int)length));
        }
    }

    private nint Handle
    {
        get
        {
            ObjectDisposedException.ThrowIf(_iterator == 0, this);
            return _iterator;
        }
    }

    /// <summary>Moves to the first key; false when there is none.</summary>
    public bool First()
    {
        RocksApi.rocksdb_iter_seek_to_first(Handle);
        return IsValid();
    }

    /// <summary>Moves to the last key; false when there is none.</summary>
    public bool Last()
    {
        RocksApi.rocksdb_iter_seek_to_last(Handle);
        return IsValid();
    }

    /// <summary>Moves to the first key at or after one; false when there is none.</summary>
    public bool AtOrAfter(ReadOnlySpan<byte> key)
    {
        fixed (byte* start = key)
        {
            RocksApi.rocksdb_iter_seek(Handle, start, (nuint)key.Length);
        }

        return IsValid();
    }

    /// <summary>Moves to the last key at or before one; false when there is none.</summary>
    public bool AtOrBefore(ReadOnlySpan<byte> key)
    {
        fixed (byte* start = key)
        {
            RocksApi.rocksdb_iter_seek_for_prev(Handle, start, (nuint)key.Length);
        }

        return IsValid();
    }

    /// <summary>Moves to the next key; false when there is none.</summary>
    public bool Next()
    {
        RocksApi.rocksdb_iter_next(Handle);
        return IsValid();
    }

    /// <summary>Moves to the previous key; false when there is none.</summary>
    public bool Previous()
    {
        RocksApi.rocksdb_iter_prev(Handle);
        return IsValid();
    }

    public void Dispose()
    {
        if (_iterator != 0)
        {
            RocksApi.rocksdb_iter_destroy(_iterator);
            _iterator = 0;
            RocksApi.rocksdb_readoptions_destroy(_options);
            NativeMemory.Free(_bounds);
        }
    }

    private bool IsValid()
    {
        if (RocksApi.rocksdb_iter_valid(_iterator) != 0)
        {
            return true;
        }

        // An iterator that met a damaged block looks like one at its end.
        nint error = 0;
        RocksApi.rocksdb_iter_get_error(_iterator, &error);
        _database.ThrowOn(error);
        return false;
    }
}
