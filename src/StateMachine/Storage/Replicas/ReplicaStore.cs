using System.Buffers.Binary;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage.Replicas;

/// <summary>
/// This node's replica of the rows of tables without a leader, in a RocksDB database of its own. RocksDB's write-ahead
/// log is off: after a crash the store is at the end of some entry, no earlier than <see cref="Persisted"/>, and the
/// replica's own log has the rest. Thread-safe, except that only one thread may call <see cref="Apply"/>.
/// </summary>
/// <remarks>
/// The other parts of this class are Partitions (listing and dropping placed tables) and Space (freeing disk space).
/// </remarks>
public sealed unsafe partial class ReplicaStore : IDisposable
{
    // The indexes of the column families.
    private const int Rows = 0;
    private const int Meta = 1;

    // RocksDB's kPersistedTier: a read that sees only what is flushed to files.
    private const int PersistedTier = 2;

    private const byte Format = 1;

    private static readonly byte[] _formatKey = "format"u8.ToArray();
    private static readonly byte[] _appliedKey = "applied"u8.ToArray();

    private readonly string _folder;
    private readonly RocksFolder _rocks;
    private readonly SpaceLimit _space;
    private readonly WriteBatch _batch = new();

    // The handles of RocksDB's option objects.
    private readonly nint _writeWithoutWal;
    private readonly nint _flushAndWait;
    private readonly nint _readLatest;
    private readonly nint _readPersisted;

    // The reference count: one for the owner, and one for each running call.
    private UserCount _users = new();
    private bool _disposed;

    private ReplicaStore(string folder, RocksFolder rocks, SpaceLimit space)
    {
        _folder = folder;
        _rocks = rocks;
        _space = space;
        space.OnOpened(rocks);
        _writeWithoutWal = RocksApi.rocksdb_writeoptions_create();
        RocksApi.rocksdb_writeoptions_disable_WAL(_writeWithoutWal, 1);
        _flushAndWait = RocksApi.rocksdb_flushoptions_create();
        RocksApi.rocksdb_flushoptions_set_wait(_flushAndWait, 1);
        _readLatest = RocksApi.rocksdb_readoptions_create();
        _readPersisted = RocksApi.rocksdb_readoptions_create();
        RocksApi.rocksdb_readoptions_set_read_tier(_readPersisted, PersistedTier);
    }

    /// <summary>The last entry of the log that is applied.</summary>
    public long Applied { get; private set; }

    /// <summary>The last entry that is safe in the store's own files: the log must keep every later one.</summary>
    public long Persisted => ReadApplied(_readPersisted);

    public PinnedDirectory Location => _rocks.Directory!;

    /// <inheritdoc cref="RowStore.VerifyPersisted"/>
    public void VerifyPersisted() => StoreProbe.RequireFlushed(_folder, Persisted, StoreProbe.IndexOfReplica);

    /// <summary>Opens the store in a folder, or creates it.</summary>
    /// <param name="folder">The folder, which is created if it is missing.</param>
    /// <exception cref="StorageException">
    /// The folder can't be used, is damaged, or a newer version of this code wrote it.
    /// </exception>
    public static ReplicaStore Open(string folder, RowStoreOptions options)
    {
        RocksLibrary.Initialize();
        try
        {
            Directory.CreateDirectory(folder);
            var store = OpenFolder(folder, options);
            try
            {
                store.CheckFormat();
                store.Applied = store.ReadApplied(store._readLatest);
                return store;
            }
            catch
            {
                store.Dispose();
                throw;
            }
        }
        catch (RocksException failure)
        {
            throw StorageFailure.FromOpening(folder, failure);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new StorageException(folder, StorageFault.Disk, failure.Message, failure);
        }
    }

    /// <summary>Applies an entry of the log.</summary>
    /// <param name="entry">What <see cref="ReplicaEntry"/> wrote.</param>
    public void Apply(long index, ReadOnlySpan<byte> entry)
    {
        Enter();
        try
        {
            ReplicaEntry.Read(entry, AddToBatch);
            Span<byte> applied = stackalloc byte[8];
            BinaryPrimitives.WriteInt64LittleEndian(applied, index);
            _batch.Put(_rocks.Families[Meta], _appliedKey, applied);
            nint error = 0;
            RocksApi.rocksdb_write(_rocks.Handle, _writeWithoutWal, _batch.Handle, &error);
            ThrowOn(error);
            Applied = index;
        }
        finally
        {
            _batch.Clear();
            Leave();
        }

        // A large entry leaves large arrays behind, so this may trigger a garbage collection when memory is short.
        MemoryReturn.AfterRecord(entry.Length);
    }

    /// <summary>The record of a row; null when nothing is known of it.</summary>
    /// <param name="storageKey">The row's storage key, from <see cref="StorageKeys"/>.</param>
    public byte[]? Find(ReadOnlySpan<byte> storageKey) => Get(Rows, storageKey, _readLatest);

    /// <summary>
    /// The length of a row's record, found without taking memory for it; 0 when nothing is known of the row.
    /// </summary>
    /// <param name="storageKey">The row's storage key, from <see cref="StorageKeys"/>.</param>
    public int LengthOf(ReadOnlySpan<byte> storageKey)
    {
        Enter();
        try
        {
            using var value = Pin(Rows, storageKey, _readLatest);
            return value.Found ? value.Bytes.Length : 0;
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Estimates the bytes that <see cref="Read"/> would return, without allocating them.</summary>
    /// <inheritdoc cref="Read"/>
    public long LengthOf(
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        int max,
        long maxBytes,
        bool descending = false
    )
    {
        var rows = 0;
        var bytes = 0L;
        Enter();
        try
        {
            using var iterator = new ReplicaIterator(_folder, _rocks.Handle, _rocks.Families[Rows], from, to);
            var isValid = iterator.Start(descending);
            while (isValid)
            {
                bytes += iterator.Key.Length + iterator.Value.Length;
                rows++;
                isValid = rows < max && bytes < maxBytes && iterator.Move(descending);
            }
        }
        finally
        {
            Leave();
        }

        return bytes;
    }

    /// <summary>Reads a metadata value of the replica; null if it was never written.</summary>
    public byte[]? FindMetadata(ReadOnlySpan<byte> name) => Get(Meta, name, _readLatest);

    /// <summary>Reads records in the order of their storage keys.</summary>
    /// <param name="from">The inclusive start.</param>
    /// <param name="to">The exclusive end; empty for no bound.</param>
    /// <param name="maxBytes">The approximate maximum of bytes. The first record is always returned.</param>
    public IReadOnlyList<StoredReplicaRow> Read(
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        int max,
        long maxBytes,
        bool descending = false
    )
    {
        var read = new List<StoredReplicaRow>();
        Enter();
        try
        {
            using var iterator = new ReplicaIterator(_folder, _rocks.Handle, _rocks.Families[Rows], from, to);
            for (
                var isValid = iterator.Start(descending);
                isValid && read.Count < max && (maxBytes > 0 || read.Count == 0);
                isValid = iterator.Move(descending)
            )
            {
                var row = new StoredReplicaRow(iterator.Key.ToArray(), ToManagedArray(iterator.Value));
                maxBytes -= row.StorageKey.Length + row.Record.Length;
                read.Add(row);
            }
        }
        finally
        {
            Leave();
        }

        return read;
    }

    /// <summary>Flushes everything applied to the store's files.</summary>
    public void Flush()
    {
        Enter();
        try
        {
            nint error = 0;
            fixed (nint* families = _rocks.Families)
            {
                RocksApi.rocksdb_flush_cfs(_rocks.Handle, _flushAndWait, families, _rocks.Families.Length, &error);
            }

            ThrowOn(error);
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Closes the store, when its last reader has ended. What was not flushed is in the log.</summary>
    public void Dispose()
    {
        if (!_disposed)
        {
            _disposed = true;
            Leave();
        }
    }

    /// <summary>Copies a record. A large one may trigger a garbage collection when memory is short.</summary>
    private static byte[] ToManagedArray(ReadOnlySpan<byte> record)
    {
        MemoryReturn.AfterRecord(record.Length);
        return record.ToArray();
    }

    private void AddToBatch(ReplicaChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        switch (kind)
        {
            case ReplicaChangeKind.Put:
                _batch.Put(_rocks.Families[Rows], key, value);
                break;
            case ReplicaChangeKind.Remove:
                _batch.Delete(_rocks.Families[Rows], key);
                break;
            case ReplicaChangeKind.DropTable:
                DropTable(key);
                break;
            default:
                // The remaining kind is metadata of the replica itself.
                _batch.Put(_rocks.Families[Meta], key, value);
                break;
        }
    }

    /// <summary>Removes all rows of a table, given the prefix of its storage keys.</summary>
    private void DropTable(ReadOnlySpan<byte> prefix)
    {
        var table = StorageKeys.TableOf(prefix);
        var end = StorageKeys.Of(table + 1, []);

        // Deleting whole files frees their space at once. The range delete covers the rows in all other files.
        DeleteFiles(prefix, end);
        _batch.DeleteRange(_rocks.Families[Rows], prefix, end);

        // A placed table stores its rows under the ids of its partitions instead.
        DropPartitions(table);
    }

    private static ReplicaStore OpenFolder(string folder, RowStoreOptions options)
    {
        using var tuning = new DatabaseTuning(options, OpenMode.OpenOrCreate);
        var space = new SpaceLimit(folder);
        var rows = tuning.For(Family.Rows);
        space.AttachTo(tuning.Store);
        // A scan must skip deleted keys, so have RocksDB rewrite a file that has many of them close together: half of
        // any 2 * DenseRemovals consecutive keys.
        RocksApi.rocksdb_options_add_compact_on_deletion_collector_factory(rows, 2 * DenseRemovals, DenseRemovals);
        try
        {
            nint[] families = [rows, tuning.For(Family.Meta), tuning.Default];
            return new ReplicaStore(
                folder,
                RocksFolder.Open(
                    folder,
                    tuning.Store,
                    ["rows", "meta", RocksFolder.DefaultFamily],
                    families,
                    readOnly: false
                ),
                space
            );
        }
        catch
        {
            space.Release();
            throw;
        }
    }

    /// <summary>Rejects a store of another format, and writes the format into a new store.</summary>
    private void CheckFormat()
    {
        if (Get(Meta, _formatKey, _readLatest) is { } format)
        {
            if (format is not [Format])
            {
                throw new StorageException(_folder, StorageFault.NewerFormat, "a newer version created it");
            }

            return;
        }

        _batch.Put(_rocks.Families[Meta], _formatKey, [Format]);
        nint error = 0;
        RocksApi.rocksdb_write(_rocks.Handle, _writeWithoutWal, _batch.Handle, &error);
        _batch.Clear();
        ThrowOn(error);
        Flush();
    }

    private long ReadApplied(nint options) =>
        Get(Meta, _appliedKey, options) is { } applied ? BinaryPrimitives.ReadInt64LittleEndian(applied) : 0;

    private byte[]? Get(int family, ReadOnlySpan<byte> key, nint options)
    {
        Enter();
        try
        {
            using var value = Pin(family, key, options);
            return value.Found ? ToManagedArray(value.Bytes) : null;
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Looks a value up without copying it out of RocksDB's memory. The caller must dispose it.</summary>
    private PinnedValue Pin(int family, ReadOnlySpan<byte> key, nint options)
    {
        nint slice;
        nint error = 0;
        fixed (byte* start = key)
        {
            slice = RocksApi.rocksdb_get_pinned_cf(
                _rocks.Handle,
                options,
                _rocks.Families[family],
                start,
                (nuint)key.Length,
                &error
            );
        }

        ThrowOn(error);
        return new PinnedValue(slice);
    }

    // Each call holds a reference to the store between Enter and Leave. The last Leave, after Dispose, frees the native
    // objects.
    private void Enter() => ObjectDisposedException.ThrowIf(!_users.TryEnter(), this);

    private void Leave()
    {
        if (_users.Leave())
        {
            RocksApi.rocksdb_readoptions_destroy(_readLatest);
            RocksApi.rocksdb_readoptions_destroy(_readPersisted);
            RocksApi.rocksdb_writeoptions_destroy(_writeWithoutWal);
            RocksApi.rocksdb_flushoptions_destroy(_flushAndWait);
            _batch.Dispose();
            _rocks.Dispose();
            _space.Release();
        }
    }

    private void ThrowOn(nint error)
    {
        if (error != 0)
        {
            throw StorageFailure.From(_folder, RocksException.From(error));
        }
    }
}

/// <summary>One row as a replica stores it.</summary>
public readonly record struct StoredReplicaRow(byte[] StorageKey, byte[] Record);
