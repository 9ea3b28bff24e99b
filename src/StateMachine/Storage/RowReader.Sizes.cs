using System.Text;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part counts and measures tables and
/// ranges, and avoids a scan where it can. The view's floor is the oldest revision that it still has, and <c>Check</c>
/// throws for a revision that it lacks. <c>IsEmpty</c> is true for a range that ends at or before its start.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>A known size that is older than this many revisions is counted again.</summary>
    private const long MaxKnownSizeAge = 100_000;

    /// <summary>Up to this many rows, or bytes of values, a scan is faster than the count index.</summary>
    private const int FewRows = 32;

    private const int FewBytes = 32 << 10;

    /// <summary>
    /// Counts the rows of a range at a revision without scanning all of them; null if the count index is not usable.
    /// </summary>
    public long? CountFromIndex(string table, KeyRange range, long revision)
    {
        Check(revision);

        // Revision 0 is the empty store, before the first write.
        if (IsEmpty(range) || revision == 0)
        {
            return 0;
        }

        // The index and the sizes include the rows that have expired.
        if (HidesExpired)
        {
            return null;
        }

        var isNewestRevision = revision == view.Position.Revision;
        if (isNewestRevision && IsWholeTable(range))
        {
            return SizeOf(table).Rows;
        }

        // Try a short scan first, unless a range was cleared (removed at once) recently. Its rows stay stored for a
        // while, and the scan might have to skip any number of them.
        if (isNewestRevision && !view.Cleared.Any && CountFew(table, range) is { } few)
        {
            return few;
        }

        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        return CountQuery.Run(view, from, to, revision);
    }

    /// <summary>A table's current size, from a record that every change updates.</summary>
    public TableSize SizeOf(string table)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return table == SystemTables.Leases ? (view.SizeOfLeases ??= new(ReadSizeOf(table))).Value : ReadSizeOf(table);
    }

    public int CountTables()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return TableSizes.CountIn(view);
    }

    private TableSize ReadSizeOf(string table)
    {
        using var record = view.Database.Get(
            Family.Meta,
            [.. MetaRecords.SizePrefix, .. Encoding.UTF8.GetBytes(table)],
            view.ReadOptions
        );
        return record.Found ? MetaRecords.ReadSize(record.Bytes) : default;
    }

    /// <summary>
    /// A range's current size. It updates the size that is <paramref name="known"/> from an earlier revision (0 for
    /// none) if it can, and otherwise scans up to <paramref name="maxRows"/> rows.
    /// </summary>
    public TableSize SizeOf(string table, KeyRange range, long maxRows, KnownSize known)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (IsEmpty(range))
        {
            return default;
        }

        if (IsWholeTable(range))
        {
            return SizeOf(table);
        }

        var updated = known.Revision > 0 ? UpdateKnownSize(table, range, known) : null;
        return updated ?? SumByScan(table, range, maxRows);
    }

    /// <summary>
    /// Estimates the bytes of memory that removing a range needs, and stops counting above <paramref name="max"/>. A
    /// clearing, which removes the range at once, needs memory only for the rows that are on leases. The result is 0
    /// for a table that is too small to matter.
    /// </summary>
    public long MemoryToRemove(string table, KeyRange range, bool isClearing, long max)
    {
        // An upper bound for removing the whole table: as if every row were on a lease, and all its bytes were keys.
        var tableSize = SizeOf(table);
        var indexBytesPerRow = isClearing ? 0 : RemovalMemory.OfEntries(TableIndex.EntriesPerRow(this, table));
        var maxForTable =
            (tableSize.Rows * (RemovalMemory.OfLeasedRow(keyLength: 0) + indexBytesPerRow))
            + RemovalMemory.OfLeasedRow(tableSize.Bytes);

        // Skip the scan if a transaction would stay within the limit even if each of its operations needed that much.
        var maxPerOperation = max / Transaction.MaximumOperations;
        if (IsEmpty(range) || maxForTable <= maxPerOperation)
        {
            return 0;
        }

        return isClearing
            ? MemoryOfLeasedRows(table, range, tableSize, max)
            : MemoryOfRows(table, range, indexBytesPerRow, max);
    }

    private static bool IsWholeTable(KeyRange range) => range is { Start.IsEmpty: true, End.IsEmpty: true };

    /// <summary>Counts a range by scanning it; null as soon as it turns out to be too large for that.</summary>
    private long? CountFew(string table, KeyRange range)
    {
        using var iterator = Open(table, range, view.Position.Revision, descending: false);
        for (var (rows, bytes) = (0, 0L); rows <= FewRows && bytes <= FewBytes; rows++)
        {
            if (!iterator.Next())
            {
                return rows;
            }

            bytes += iterator.Record.Value.Length;
        }

        return null;
    }

    private long MemoryOfRows(string table, KeyRange range, long indexBytesPerRow, long max)
    {
        var sum = 0L;
        using var iterator = Open(table, range, view.Position.Revision, descending: false);
        while (sum <= max && iterator.Next())
        {
            sum += indexBytesPerRow;
            sum +=
                iterator.Record.Metadata.Lease > 0
                    ? RemovalMemory.OfLeasedRow(iterator.Key.Length)
                    : RemovalMemory.OfRow(iterator.Key.Length);
        }

        return sum;
    }

    private long MemoryOfLeasedRows(string table, KeyRange range, TableSize tableSize, long max)
    {
        var sum = 0L;
        var name = Encoding.UTF8.GetBytes(table);
        if (view.Cleared.StayListedIn(name))
        {
            return MemoryOfLeasedRowsByScan(table, range, max);
        }

        // Scan the index of all leased rows, which is ordered by lease and not by key, unless the range is shorter.
        var rows = CountFromIndex(table, range, view.Position.Revision) ?? tableSize.Rows;
        var size = new TableSize(rows, rows * (tableSize.Bytes / Math.Max(1, tableSize.Rows)));
        var stepsLeft = LeaseIndex.MaxTombstonesFor(size);
        using var cursor = view.OpenCursor(Family.LeaseRows, from: [], to: [], maxTombstones: stepsLeft);
        for (var isValid = cursor.First(); isValid && sum <= max; isValid = cursor.Next())
        {
            if (--stepsLeft < 0)
            {
                return MemoryOfLeasedRowsByScan(table, range, max);
            }

            var rowKey = LeaseIndex.RowKeyOf(cursor.Key);
            if (
                RowKey.TableOf(rowKey).SequenceEqual(name)
                && range.Contains(RowKey.KeyOf(rowKey))
                && !view.Cleared.HidesListed(cursor.Key, view.Database, view)
            )
            {
                sum += RemovalMemory.OfLeasedRow(RowKey.KeyOf(rowKey).Length);
            }
        }

        return cursor.HasGivenUp ? MemoryOfLeasedRowsByScan(table, range, max) : sum;
    }

    private long MemoryOfLeasedRowsByScan(string table, KeyRange range, long max)
    {
        var sum = 0L;
        using var iterator = Open(table, range, view.Position.Revision, descending: false);
        while (sum <= max && iterator.Next())
        {
            sum += iterator.Record.Metadata.Lease > 0 ? RemovalMemory.OfLeasedRow(iterator.Key.Length) : 0;
        }

        return sum;
    }

    private static TableSize SizeOf(Row? row) =>
        row is null ? default : new TableSize(Rows: 1, row.Key.Length + row.Value.Length);

    private TableSize SumByScan(string table, KeyRange range, long maxRows)
    {
        var size = default(TableSize);
        using var iterator = Open(table, range, view.Position.Revision, descending: false);
        while (size.Rows < maxRows && iterator.Next())
        {
            size += new TableSize(Rows: 1, iterator.Key.Length + iterator.Record.Value.Length);
        }

        return size;
    }

    /// <summary>Updates an earlier size with the changes since; null if that is not possible.</summary>
    private TableSize? UpdateKnownSize(string table, KeyRange range, KnownSize known)
    {
        var now = view.Position.Revision;

        // The update reads each changed row as it was at the known revision, so this view must have that revision.
        if (known.Revision < view.Floor || known.Revision > now || now - known.Revision > MaxKnownSizeAge)
        {
            return null;
        }

        var size = known.Size;
        var name = Encoding.UTF8.GetBytes(table);
        var seen = new HashSet<ReadOnlyMemory<byte>>(KeysByBytes.Instance);

        // With ShowsRanges, a clear appears as one change, and is not expanded into a delete for each row.
        using var iterator = new ChangeIterator(view, new ChangePosition(known.Revision + 1)) { ShowsRanges = true };
        while (iterator.NextTransaction())
        {
            while (iterator.NextChange())
            {
                if (!iterator.Table.SequenceEqual(name))
                {
                    continue;
                }

                // A clear (the removal of a whole range at once) does not list its rows, so the caller must count
                // again.
                var isClear = iterator.Kind == ChangeOperation.Clear;
                if (isClear && range.Overlaps(new KeyRange(iterator.Key.ToArray(), iterator.End.ToArray())))
                {
                    return null;
                }

                if (isClear || !range.Contains(iterator.Key))
                {
                    continue;
                }

                // Each changed row counts once, by the difference between its size then and now.
                var key = iterator.Key.ToArray();
                if (seen.Add(key))
                {
                    var before = SizeOf(Get(table, key, known.Revision));
                    var after = SizeOf(Get(table, key, now));
                    size += new TableSize(after.Rows - before.Rows, after.Bytes - before.Bytes);
                }
            }
        }

        return size;
    }
}
