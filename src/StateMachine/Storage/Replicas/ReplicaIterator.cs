using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage.Replicas;

/// <summary>
/// Iterates over a replica's records between two storage keys. Not thread-safe; the store must stay open meanwhile.
/// </summary>
internal sealed unsafe class ReplicaIterator : IDisposable
{
    /// <summary>
    /// An iterator holds one block of each file, and a block can be a record of 10 MiB. So if memory is short, this
    /// lock allows one iterator at a time. A long background scan is exempt, because it would block the others.
    /// </summary>
    private static readonly Lock? _exclusiveLock = NativeHeap.IsMemoryShort ? new() : null;

    private readonly Lock? _heldLock;
    private readonly string _folder;
    private readonly nint _options;
    private readonly nint _iterator;
    private byte* _bounds;

    /// <summary>Opens an iterator. Dispose it on the same thread, because it may hold a lock.</summary>
    /// <param name="folder">The store's folder, for error messages.</param>
    /// <param name="from">The first key.</param>
    /// <param name="to">The exclusive end; empty for no bound.</param>
    /// <param name="isLong">Whether this is a long background scan, which does not take the lock.</param>
    public ReplicaIterator(
        string folder,
        nint database,
        nint family,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        bool isLong = false
    )
    {
        _folder = folder;
        _options = RocksApi.rocksdb_readoptions_create();
        SetBounds(from, to);
        _iterator = RocksApi.rocksdb_create_iterator_cf(database, _options, family);
        _heldLock = isLong ? null : _exclusiveLock;
        _heldLock?.Enter();
    }

    /// <summary>The current storage key; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_iter_key(_iterator, &length);
            return new ReadOnlySpan<byte>(start, (int)length);
        }
    }

    /// <summary>The current record; valid until the next move.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            nuint length;
            var start = RocksApi.rocksdb_iter_value(_iterator, &length);
            return new ReadOnlySpan<byte>(start, checked((int)length));
        }
    }

    /// <summary>
    /// Changes the bounds, keeping the same view of the store. Call <see cref="Start"/> afterwards. The end can be
    /// changed only if the iterator was created with one.
    /// </summary>
    public void SetBounds(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        // RocksDB keeps pointers to the bounds, so they live outside the managed heap, as long as the iterator.
        _bounds = (byte*)NativeMemory.Realloc(_bounds, (nuint)Math.Max(1, from.Length + to.Length));
        from.CopyTo(new Span<byte>(_bounds, from.Length));
        to.CopyTo(new Span<byte>(_bounds + from.Length, to.Length));
        RocksApi.rocksdb_readoptions_set_iterate_lower_bound(_options, _bounds, (nuint)from.Length);
        if (!to.IsEmpty)
        {
            RocksApi.rocksdb_readoptions_set_iterate_upper_bound(_options, _bounds + from.Length, (nuint)to.Length);
        }
    }

    /// <summary>Moves to the first record, or to the last; false when there is none.</summary>
    public bool Start(bool atEnd)
    {
        if (atEnd)
        {
            RocksApi.rocksdb_iter_seek_to_last(_iterator);
        }
        else
        {
            RocksApi.rocksdb_iter_seek_to_first(_iterator);
        }

        return IsValid();
    }

    /// <summary>Moves to the next record, or to the previous one; false when there is none.</summary>
    public bool Move(bool back)
    {
        if (back)
        {
            RocksApi.rocksdb_iter_prev(_iterator);
        }
        else
        {
            RocksApi.rocksdb_iter_next(_iterator);
        }

        return IsValid();
    }

    public void Dispose()
    {
        RocksApi.rocksdb_iter_destroy(_iterator);
        RocksApi.rocksdb_readoptions_destroy(_options);
        NativeMemory.Free(_bounds);
        _heldLock?.Exit();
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
        return error == 0 ? false : throw StorageFailure.From(_folder, RocksException.From(error));
    }
}
