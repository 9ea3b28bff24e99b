using System.Buffers.Binary;
using System.Buffers.Text;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Lists the rows of each lease, so that the end of a lease finds the rows to remove. The lists are stored in the
/// column family <see cref="Family.LeaseRows"/>. Reads include the changes of the log entry that is being applied.
/// <code>
/// key = lease:u64 (big-endian), row key (see <see cref="RowKey"/>); value = nothing
/// </code>
/// The rows of a dropped table or of a large lease that has ended stay until they are settled, but no list or count
/// includes them. For one thread.
/// </summary>
/// <remarks>
/// A scan of a list steps over the tombstones of all rows that the lease has had. So a scan leaves the lease's count in
/// memory, and also its rows if the list is mostly tombstones. <see cref="Set"/> keeps both current.
/// </remarks>
internal sealed class LeaseIndex
{
    /// <summary>The bytes of the lease id with which each key starts.</summary>
    public const int LeaseLength = 8;

    /// <summary>The snapshot handle that makes a cursor read the newest state.</summary>
    private const nint NoSnapshot = 0;

    /// <summary>Clearing a dictionary costs its capacity, so a large entry must not leave a large one.</summary>
    private const int MaxIdleCapacity = 1024;

    /// <summary>Reading this many bytes of rows takes about as long as stepping over a tombstone.</summary>
    private const int BytesPerTombstone = 128;

    /// <summary>A lease's rows are kept in memory once it has lost this many more than it has.</summary>
    private const int MinTombstonesToKeep = 128;

    // These limit what opening the store spends on its leases to a few tenths of a second.
    private const int MaxLeasesAtOpen = 4096;
    private const int MaxStepsAtOpen = 1 << 20;

    private readonly Database _database;
    private readonly EntryBatch _batch;

    // These two caches last until a lease ends, even if it has no rows.
    private readonly Dictionary<long, Count> _counts = [];
    private readonly KeptLeaseRows _kept = new();

    // The hidden rows that scans have passed. They cost as much as tombstones, and will become some.
    private long _hiddenSeen;

    // The fields below last for one log entry.
    // Its changes, which are not in the database yet: true if a key is added, false if removed.
    private readonly Dictionary<byte[], bool> _pending = new(KeysByBytes.Instance);

    // The leases that a scan has found without rows or tombstones.
    private readonly HashSet<long> _unused = [];

    // The leases that InRange has seen with one stored row, as that of a TTL has. Clearing that row ends the lease,
    // for which ReadRows would otherwise take a search.
    private readonly Dictionary<long, byte[]> _onlyKeys = [];

    public LeaseIndex(Database database, EntryBatch batch, ClearedRanges cleared)
    {
        Cleared = cleared;
        _database = database;
        _batch = batch;
        using var cursor = new Cursor(database, Family.LeaseRows, NoSnapshot, from: [], to: []);
        IsInUse = cursor.First();
        ScanGrantedLeases();
    }

    /// <summary>
    /// Whether the index has a row, or has had one since the store was opened. If not, searches of a range are skipped.
    /// </summary>
    public bool IsInUse { get; private set; }

    /// <inheritdoc cref="RowChanges.Cleared"/>
    public ClearedRanges Cleared { get; set; }

    public static byte[] KeyOf(long lease, ReadOnlySpan<byte> rowKey)
    {
        var key = new byte[LeaseLength + rowKey.Length];
        WritePrefix(key, lease);
        rowKey.CopyTo(key.AsSpan(LeaseLength));
        return key;
    }

    public static void WritePrefix(Span<byte> target, long lease) =>
        BinaryPrimitives.WriteInt64BigEndian(target, lease);

    public static long LeaseOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key);

    public static ReadOnlySpan<byte> RowKeyOf(ReadOnlySpan<byte> key) => key[LeaseLength..];

    /// <summary>
    /// How many tombstones a search of the index for a range's rows may step over, before reading the range is cheaper.
    /// </summary>
    public static long MaxTombstonesFor(TableSize range) => range.Rows + (range.Bytes / BytesPerTombstone);

    public void Set(long lease, in RowId row, bool listed)
    {
        // A row key takes one byte besides its table's name and its key.
        var key = new byte[LeaseLength + 1 + row.Table.Length + row.Key.Length];
        WritePrefix(key, lease);
        RowKey.Write(key.AsSpan(LeaseLength), row.Table, row.Key);
        // A cached count changes only if the row is really added or removed.
        if (_counts.TryGetValue(lease, out var count) && IsListed(key) != listed)
        {
            // Only puts let the tombstones outnumber the rows that a lease can have, and they are still few now.
            if (listed && IsWorthKeeping(count))
            {
                count = Keep(lease, count.Rows == 0 ? [] : ReadRows(lease));
            }

            _counts[lease] = listed
                ? count with
                {
                    Rows = count.Rows + 1,
                }
                : count with
                {
                    Rows = count.Rows - 1,
                    Tombstones = count.Tombstones + 1,
                };
            _kept.Set(lease, row, listed);
        }

        _pending[key] = listed;
        if (listed)
        {
            IsInUse = true;
            _batch.Put(Family.LeaseRows, key, []);
        }
        else
        {
            _batch.Delete(Family.LeaseRows, key);
        }
    }

    /// <summary>Removes the key of a hidden row. No count includes it.</summary>
    public void RemoveHidden(byte[] key)
    {
        _pending[key] = false;
        _batch.Delete(Family.LeaseRows, key);
    }

    /// <summary>Takes the rows of a range that was just cleared out of all that is known in memory.</summary>
    public void OnHidden(ReadOnlySpan<byte> table, KeyRange range)
    {
        _onlyKeys.Clear();
        foreach (var (key, listed) in _pending.ToArray())
        {
            if (listed && IsIn(table, range, key))
            {
                RemoveHidden(key);
            }
        }

        var name = table.ToArray();
        foreach (var (lease, count) in _counts.Where(static each => each.Value.Rows > 0).ToArray())
        {
            if (_kept.Of(lease) is not { } kept)
            {
                _counts.Remove(lease);
                continue;
            }

            var hidden = kept.Where(row => name.AsSpan().SequenceEqual(row.Table) && range.Contains(row.Key)).ToList();
            hidden.ForEach(row => _kept.Set(lease, row, listed: false));
            _counts[lease] = count with { Rows = count.Rows - hidden.Count };
        }
    }

    public long CountOf(long lease) => _counts.TryGetValue(lease, out var count) ? count.Rows : RowsOf(lease).Count;

    /// <summary>The count if that needs no scan, and otherwise 0.</summary>
    public long KnownCountOf(long lease) => _counts.GetValueOrDefault(lease).Rows;

    /// <summary>Drops the count of a lease if the removed row is that lease's own.</summary>
    public void OnRowRemoved(ReadOnlySpan<byte> rowKey)
    {
        if (
            RowKey.TableOf(rowKey).SequenceEqual("$leases"u8)
            && Utf8Parser.TryParse(RowKey.KeyOf(rowKey), out long lease, out _)
        )
        {
            _counts.Remove(lease);
            _kept.Forget(lease);
        }
    }

    /// <summary>Called if an entry was not written, because the counts include its changes.</summary>
    public void ForgetCounts()
    {
        _counts.Clear();
        _kept.Clear();
    }

    /// <summary>The rows of a lease, in order.</summary>
    public List<RowId> RowsOf(long lease)
    {
        if (_kept.Of(lease) is { } kept)
        {
            return [.. kept];
        }

        return _counts.TryGetValue(lease, out var count) && count.Rows == 0 ? [] : ScanAndCache(lease);
    }

    /// <summary>The rows of a range that are on leases, with their lease ids, in no order.</summary>
    /// <param name="size">The range's size.</param>
    /// <returns>
    /// Null if reading the range itself is cheaper. That depends on tombstones, and so differs between nodes.
    /// </returns>
    public List<(long Lease, RowId Row)>? InRange(ReadOnlySpan<byte> table, KeyRange range, TableSize size)
    {
        if (!IsInUse)
        {
            return [];
        }

        if (Cleared.StayListedIn(table))
        {
            return null;
        }

        List<byte[]> keys = [];
        var maxRows = size.Rows;
        using (
            var cursor = new Cursor(
                _database,
                Family.LeaseRows,
                NoSnapshot,
                from: [],
                to: [],
                maxTombstones: MaxTombstonesFor(size)
            )
        )
        {
            var isValid = cursor.First();
            for (var previous = 0L; isValid; )
            {
                if (--maxRows < 0)
                {
                    return null;
                }

                var lease = LeaseOf(cursor.Key);
                var isWanted = IsIn(table, range, cursor.Key) && !Cleared.HidesListed(cursor.Key, _database);
                var key = isWanted ? cursor.Key.ToArray() : null;
                isValid = cursor.Next();
                if (key is not null && !_pending.ContainsKey(key))
                {
                    keys.Add(key);
                    var isFirstOfLease = lease != previous;
                    var isLastOfLease = isValid ? LeaseOf(cursor.Key) != lease : !cursor.HasGivenUp;
                    if (isFirstOfLease && isLastOfLease)
                    {
                        _onlyKeys[lease] = key;
                    }
                }

                previous = lease;
            }

            if (cursor.HasGivenUp)
            {
                return null;
            }
        }

        foreach (var (key, listed) in _pending)
        {
            if (listed && IsIn(table, range, key))
            {
                keys.Add(key);
            }
        }

        return [.. keys.Select(static key => (LeaseOf(key), ToRowId(RowKeyOf(key))))];
    }

    /// <summary>Resets the state of the current entry, whether or not it was written.</summary>
    public void Clear()
    {
        // Most such leases are those of one row's TTL, or do not exist because their transaction failed. Their counts
        // would only take memory.
        foreach (var lease in _unused)
        {
            if (KnownCountOf(lease) <= 1 && _kept.Of(lease) is null)
            {
                _counts.Remove(lease);
            }
        }

        _unused.Clear();
        _unused.TrimExcess(MaxIdleCapacity);
        _onlyKeys.Clear();
        _onlyKeys.TrimExcess(MaxIdleCapacity);
        _pending.Clear();
        _pending.TrimExcess(MaxIdleCapacity);
    }

    private List<RowId> ScanAndCache(long lease)
    {
        var tombstonesBefore = ScannedKeys.Tombstones + _hiddenSeen;
        var rows = ReadRows(lease);
        var count = new Count(rows.Count, ScannedKeys.Tombstones + _hiddenSeen - tombstonesBefore);
        _counts[lease] = IsWorthKeeping(count) ? Keep(lease, rows) : count;
        if (count is { Rows: 0, Tombstones: 0 })
        {
            _unused.Add(lease);
        }

        return rows;
    }

    private List<RowId> ReadRows(long lease)
    {
        var from = new byte[LeaseLength];
        var to = new byte[LeaseLength];
        WritePrefix(from, lease);
        WritePrefix(to, lease + 1);

        List<RowId> rows = [];
        if (_onlyKeys.TryGetValue(lease, out var only) && !_pending.ContainsKey(only))
        {
            rows.Add(ToRowId(RowKeyOf(only)));
        }
        else
        {
            using var cursor = new Cursor(_database, Family.LeaseRows, NoSnapshot, from, to);
            var pending = _pending.GetAlternateLookup<ReadOnlySpan<byte>>();
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                if (Cleared.HidesListed(cursor.Key, _database))
                {
                    _hiddenSeen++;
                }
                else if (!pending.ContainsKey(cursor.Key))
                {
                    rows.Add(ToRowId(RowKeyOf(cursor.Key)));
                }
            }
        }

        var stored = rows.Count;
        foreach (var (key, listed) in _pending)
        {
            if (listed && key.AsSpan().StartsWith(from))
            {
                rows.Add(ToRowId(RowKeyOf(key)));
            }
        }

        if (rows.Count > stored)
        {
            rows.Sort(RowId.Order);
        }

        return rows;
    }

    private bool IsWorthKeeping(Count count) =>
        !count.HasTriedToKeep && count.Tombstones >= count.Rows + MinTombstonesToKeep && _kept.MayFit(count.Rows);

    /// <summary>Keeps a lease's rows in memory if they fit, and returns its new count.</summary>
    private Count Keep(long lease, List<RowId> rows)
    {
        _kept.KeepIfFits(lease, rows);
        return new Count(rows.Count, Tombstones: 0, HasTriedToKeep: true);
    }

    /// <summary>Passes the tombstones of the leases that clients have asked for now, so that no write has to.</summary>
    private void ScanGrantedLeases()
    {
        var (from, to) = RowKey.Range("$leases"u8, KeyRange.All);
        var lastStep = ScannedKeys.All + MaxStepsAtOpen;
        using var leases = new Cursor(_database, Family.Rows, NoSnapshot, from, to, maxTombstones: MaxStepsAtOpen);
        var isValid = leases.First();
        for (; isValid && _counts.Count < MaxLeasesAtOpen && ScannedKeys.All < lastStep; isValid = leases.Next())
        {
            if (
                !LeaseRecord.IsImplicit(RowRecord.Read(leases.Value).Value)
                && Utf8Parser.TryParse(RowKey.KeyOf(leases.Key), out long lease, out _)
            )
            {
                ScanAndCache(lease);
            }
        }

        Clear();
    }

    private static bool IsIn(ReadOnlySpan<byte> table, KeyRange range, ReadOnlySpan<byte> key)
    {
        var rowKey = RowKeyOf(key);
        return RowKey.TableOf(rowKey).SequenceEqual(table) && range.Contains(RowKey.KeyOf(rowKey));
    }

    private bool IsListed(byte[] key)
    {
        if (_pending.TryGetValue(key, out var listed))
        {
            return listed;
        }

        using var stored = _database.Get(Family.LeaseRows, key);
        return stored.Found;
    }

    private static RowId ToRowId(ReadOnlySpan<byte> rowKey) =>
        new(RowKey.TableOf(rowKey).ToArray(), RowKey.KeyOf(rowKey).ToArray());

    /// <summary>The size of a lease's list.</summary>
    /// <param name="Tombstones">About how many a scan would step over.</param>
    /// <param name="HasTriedToKeep">
    /// If so, no put tries again. Were the rows too large, each try would step over more tombstones.
    /// </param>
    private readonly record struct Count(long Rows, long Tombstones, bool HasTriedToKeep = false);
}
