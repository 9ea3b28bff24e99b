using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>A RocksDB iterator over one column family, between two bounds. Not thread-safe.</summary>
/// <remarks>
/// In the families that writes scan, it reports the tombstones that it steps over, so that the
/// <see cref="TombstoneCleanup"/> removes them. For rows, <see cref="RowCursor"/> does that, which knows where they are.
/// </remarks>
internal sealed unsafe class Cursor : IDisposable
{
    private readonly Database _database;
    private readonly nint _options;
    private readonly byte* _bounds;
    private readonly int _fromLength;
    private readonly int _toLength;
    private readonly RewriteCredit? _credit;
    private nint _iterator;
    private long? _tombstonesLeft;

    /// <summary>Opens a cursor.</summary>
    /// <param name="database">The database, which must stay open meanwhile.</param>
    /// <param name="snapshot">The snapshot to read; 0 for the newest state.</param>
    /// <param name="from">The first key.</param>
    /// <param name="to">The exclusive end; empty for no bound.</param>
    /// <param name="fillsCache">Whether the blocks that it reads stay in RocksDB's cache.</param>
    /// <param name="maxTombstones">After about this many it <see cref="HasGivenUp"/>; null for no limit.</param>
    public Cursor(
        Database database,
        Family family,
        nint snapshot,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        bool fillsCache = true,
        long? maxTombstones = null
    )
    {
        _database = database;
        (_fromLength, _toLength) = (from.Length, to.Length);
        _credit = family is Family.LeaseRows or Family.Keys or Family.Meta ? database.CreditOf(family) : null;
        _tombstonesLeft = maxTombstones;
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

        if (maxTombstones is { } max)
        {
            // This limits each single move, which could otherwise pass any number of them. 0 would mean no limit.
            RocksApi.rocksdb_readoptions_set_max_skippable_internal_keys(_options, (ulong)max + 1);
        }

        // Delete the files that only this iterator kept alive in the background, not on the reader's thread.
        RocksApi.rocksdb_readoptions_set_background_purge_on_iterator_cleanup(_options, 1);
        _iterator = _database.CreateIterator(family, _options);
    }

    /// <summary>Whether the last move failed because of too many tombstones, and not at the end of the keys.</summary>
    public bool HasGivenUp { get; private set; }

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

    // Reading RocksDB's counter at every move would slow down long scans of the other families.
    private long Tombstones => _credit is null ? 0 : ScannedKeys.Tombstones;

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
        var before = Tombstones;
        RocksApi.rocksdb_iter_seek_to_first(Handle);
        return EndMove(before);
    }

    /// <summary>Moves to the last key; false when there is none.</summary>
    public bool Last()
    {
        var before = Tombstones;
        RocksApi.rocksdb_iter_seek_to_last(Handle);
        return EndMove(before);
    }

    /// <summary>Moves to the first key at or after one; false when there is none.</summary>
    public bool AtOrAfter(ReadOnlySpan<byte> key)
    {
        var before = Tombstones;
        fixed (byte* start = key)
        {
            RocksApi.rocksdb_iter_seek(Handle, start, (nuint)key.Length);
        }

        return EndMove(before);
    }

    /// <summary>Moves to the last key at or before one; false when there is none.</summary>
    public bool AtOrBefore(ReadOnlySpan<byte> key)
    {
        var before = Tombstones;
        fixed (byte* start = key)
        {
            RocksApi.rocksdb_iter_seek_for_prev(Handle, start, (nuint)key.Length);
        }

        return EndMove(before);
    }

    /// <summary>Moves to the next key; false when there is none.</summary>
    public bool Next()
    {
        var before = Tombstones;
        RocksApi.rocksdb_iter_next(Handle);
        return EndMove(before);
    }

    /// <summary>Moves to the previous key; false when there is none.</summary>
    public bool Previous()
    {
        var before = Tombstones;
        RocksApi.rocksdb_iter_prev(Handle);
        return EndMove(before);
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

    /// <summary>Accounts for the tombstones of a move, and returns whether the cursor is on a key.</summary>
    private bool EndMove(long tombstonesBefore)
    {
        if (Tombstones - tombstonesBefore is > 0 and var skipped)
        {
            _credit!.OnSkipped(skipped, new(_bounds, _fromLength), new(_bounds + _fromLength, _toLength));
            _tombstonesLeft -= skipped;
            HasGivenUp = _tombstonesLeft < 0;
        }

        if (RocksApi.rocksdb_iter_valid(_iterator) != 0)
        {
            return !HasGivenUp;
        }

        // An iterator that met a damaged block, or too many tombstones, looks like one at its end.
        nint error = 0;
        RocksApi.rocksdb_iter_get_error(_iterator, &error);
        if (error != 0)
        {
            var failure = RocksException.From(error);
            HasGivenUp = StorageFailure.IsTombstoneLimit(_database.Folder, failure);
            if (!HasGivenUp)
            {
                throw StorageFailure.From(_database.Folder, failure);
            }
        }

        return false;
    }
}
