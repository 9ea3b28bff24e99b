using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Tracks the rows and bytes of each table, updated in the same batch as the changes. <see cref="Family.Meta"/> has a
/// record for each table under <see cref="MetaRecords.SizePrefix"/>, and under
/// <see cref="MetaRecords.SizesRevisionKey"/> the revision up to which they are valid. A store without these records,
/// or that an older version has written to since, is recounted when it is opened. Not thread-safe.
/// </summary>
/// <remarks>
/// For each log entry, the store calls <see cref="Change"/> for every changed row, and <see cref="Complete"/> before it
/// writes the entry's batch. It calls <see cref="Accept"/> if that write succeeds, and <see cref="Clear"/> in any case.
/// </remarks>
internal sealed class TableSizes
{
    private readonly EntryBatch _batch;
    private readonly Dictionary<ReadOnlyMemory<byte>, TrackedSize> _tables = new(KeysByBytes.Instance);
    private readonly Dictionary<ReadOnlyMemory<byte>, TrackedSize>.AlternateLookup<ReadOnlySpan<byte>> _bySpan;
    private readonly List<TrackedSize> _changed = [];

    // The revision that the stored records are marked with.
    private long _revision;

    private TableSizes(EntryBatch batch)
    {
        _batch = batch;
        _bySpan = _tables.GetAlternateLookup<ReadOnlySpan<byte>>();
    }

    /// <summary>Loads the counts of a store, or recounts them.</summary>
    /// <param name="batch">The batch of the entries to come.</param>
    /// <param name="cleared">The cleared ranges whose rows are still in place.</param>
    public static TableSizes Open(Database database, EntryBatch batch, long revision, ClearedRanges cleared)
    {
        var sizes = new TableSizes(batch) { _revision = revision };
        if (MetaRecords.ReadSizesRevision(database) == revision)
        {
            sizes.Load(database);
        }
        else
        {
            sizes.Recount(database, revision, cleared);
        }

        return sizes;
    }

    /// <summary>How many tables have a record in a view, apart from those of indexes.</summary>
    public static int CountIn(ReadView view)
    {
        var count = 0;
        using var cursor = view.OpenCursor(Family.Meta, MetaRecords.SizePrefix, RecordsEnd());
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            count += cursor.Key[MetaRecords.SizePrefix.Length..].StartsWith(SystemTables.IndexPrefix) ? 0 : 1;
        }

        return count;
    }

    /// <summary>The bytes of the keys and values of all tables, as of the last entry that was written.</summary>
    public static long TotalBytesIn(Database database)
    {
        var bytes = 0L;
        using var cursor = OpenRecords(database);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            bytes += MetaRecords.ReadSize(cursor.Value).Bytes;
        }

        return bytes;
    }

    /// <summary>A table's size, including the current entry's changes.</summary>
    public TableSize Of(ReadOnlySpan<byte> table) =>
        _bySpan.TryGetValue(table, out var tracked) ? tracked.Now : default;

    /// <inheritdoc cref="IRowChanges.TablesOfEntries"/>
    public IEnumerable<string> TablesOfEntries() =>
        _tables
            .Values.Where(static tracked => tracked.Now.Rows > 0 && SystemTables.HasEntries(tracked.Table))
            .Select(static tracked => Names.Of(tracked.Table));

    /// <summary>Adjusts a table's size after a write or a delete.</summary>
    public void Change(ReadOnlySpan<byte> table, TableSize by)
    {
        if (!_bySpan.TryGetValue(table, out var tracked))
        {
            tracked = new TrackedSize(table.ToArray());
            _tables.Add(tracked.Table, tracked);
        }

        if (!tracked.IsChanged)
        {
            tracked.IsChanged = true;
            _changed.Add(tracked);
        }

        tracked.Now += by;
    }

    /// <summary>Adds what changed to the entry's batch.</summary>
    /// <param name="revision">The revision that the entry leads to.</param>
    public void Complete(long revision)
    {
        // A revision without changes is recorded too, or the next start would count all rows.
        if (_changed.Count == 0 && revision == _revision)
        {
            return;
        }

        _revision = revision;
        Span<byte> record = stackalloc byte[MetaRecords.SizeLength];
        foreach (var tracked in _changed)
        {
            MetaRecords.WriteSize(record, tracked.Now);
            _batch.Put(Family.Meta, tracked.Key, record);
        }

        Span<byte> validUpTo = stackalloc byte[MetaRecords.SizesRevisionLength];
        MetaRecords.WriteSizesRevision(validUpTo, revision);
        _batch.Put(Family.Meta, MetaRecords.SizesRevisionKey, validUpTo);
    }

    /// <summary>Confirms the entry's changes, after it was written.</summary>
    public void Accept()
    {
        foreach (var tracked in _changed)
        {
            tracked.Stored = tracked.Now;
            tracked.IsChanged = false;
        }

        _changed.Clear();
    }

    /// <summary>Discards the entry's changes, if it was not written.</summary>
    public void Clear()
    {
        foreach (var tracked in _changed)
        {
            tracked.Now = tracked.Stored;
            tracked.IsChanged = false;
        }

        _changed.Clear();
    }

    /// <summary>Opens a cursor over the stored size records, in their newest state.</summary>
    private static Cursor OpenRecords(Database database) =>
        new(database, Family.Meta, snapshot: 0, MetaRecords.SizePrefix, RecordsEnd());

    private static byte[] RecordsEnd() => [.. MetaRecords.SizePrefix[..^1], (byte)(MetaRecords.SizePrefix[^1] + 1)];

    private void Load(Database database)
    {
        using var cursor = OpenRecords(database);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            Add(table: cursor.Key[MetaRecords.SizePrefix.Length..], MetaRecords.ReadSize(cursor.Value));
        }
    }

    /// <summary>Scans all rows, and replaces the stored size records with the result.</summary>
    private void Recount(Database database, long revision, ClearedRanges cleared)
    {
        using var batch = new WriteBatch();
        DeleteOutdatedRecords(database, batch);
        // All rows, in their newest state (no snapshot).
        using var cursor = new Cursor(database, Family.Rows, snapshot: 0, [], [byte.MaxValue]);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            // The rows of a cleared range are deleted, but stay in place until they are removed in the background.
            var isCleared = cleared.RevisionOf(cursor.Key, cursor.Value) != 0;
            if (!isCleared)
            {
                Change(RowKey.TableOf(cursor.Key), Of(cursor.Key, cursor.Value));
            }
        }

        Span<byte> record = stackalloc byte[MetaRecords.SizeLength];
        foreach (var tracked in _changed)
        {
            MetaRecords.WriteSize(record, tracked.Now);
            database.Put(batch, Family.Meta, tracked.Key, record);
        }

        Span<byte> validUpTo = stackalloc byte[MetaRecords.SizesRevisionLength];
        MetaRecords.WriteSizesRevision(validUpTo, revision);
        database.Put(batch, Family.Meta, MetaRecords.SizesRevisionKey, validUpTo);
        database.Write(batch);
        Accept();
    }

    private static void DeleteOutdatedRecords(Database database, WriteBatch batch)
    {
        // This instance only loads the outdated records, so it needs no batch.
        var old = new TableSizes(batch: null!);
        old.Load(database);
        foreach (var tracked in old._tables.Values)
        {
            database.Delete(batch, Family.Meta, tracked.Key);
        }
    }

    /// <summary>The size of one row.</summary>
    public static TableSize Of(ReadOnlySpan<byte> rowKey, ReadOnlySpan<byte> record) =>
        new(Rows: 1, Bytes: RowKey.KeyOf(rowKey).Length + RowRecord.Read(record).Value.Length);

    private void Add(ReadOnlySpan<byte> table, TableSize size)
    {
        var tracked = new TrackedSize(table.ToArray()) { Now = size, Stored = size };
        _tables.Add(tracked.Table, tracked);
    }

    /// <summary>
    /// One table's size: <c>Stored</c> as it is in the store, and <c>Now</c> with the current entry's changes.
    /// </summary>
    private sealed class TrackedSize(byte[] table)
    {
        public byte[] Table { get; } = table;

        public byte[] Key { get; } = [.. MetaRecords.SizePrefix, .. table];

        public TableSize Now { get; set; }

        public TableSize Stored { get; set; }

        public bool IsChanged { get; set; }
    }
}
