using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Moves the rows of cleared ranges from <see cref="Family.Rows"/> into the history, in small steps. A cleared range
/// was deleted at once: its rows are hidden from readers, but still stored. Afterwards the store looks as if each row
/// had been deleted individually. Readers see no difference, so each node does this at its own pace, and resumes after
/// a crash.
/// </summary>
internal sealed class Settlement(Database database)
{
    /// <summary>The maximum rows of one step, which bounds how long entries wait.</summary>
    private const int MaxRows = 256;

    private const int MaxBytes = 1 << 20;

    private byte[] _historyKey = new byte[HistoryKey.UsualLength];

    /// <summary>Moves some of the oldest range's rows.</summary>
    /// <param name="ranges">The remaining cleared ranges; at least one.</param>
    /// <param name="withVersions">
    /// Whether to keep the rows' last versions readable. Otherwise only tombstones are written.
    /// </param>
    /// <param name="work">What it has done.</param>
    /// <returns>The ranges that remain.</returns>
    public ClearedRanges Step(ClearedRanges ranges, bool withVersions, long max, out SettledRows work)
    {
        var range = ranges.Oldest!;
        using var batch = new WriteBatch();
        using var cursor = OpenRest(range);
        var rows = 0;
        var isValid = cursor.First();
        for (
            ;
            isValid && rows < Math.Min(max, MaxRows) && batch.Bytes.Length < MaxBytes;
            isValid = cursor.Next(), rows++
        )
        {
            var rowKey = RowKeyAt(cursor, range);
            using var listed = range.Lease > 0 ? database.Get(Family.Rows, rowKey) : default;
            var record =
                range.Lease == 0 ? cursor.Value
                : listed.Found ? listed.Bytes
                : [];
            // A row that was written again after the range was cleared stays.
            if (!record.IsEmpty && range.Contains(rowKey, RowRecord.RevisionOf(record), RowRecord.LeaseOf(record)))
            {
                Move(batch, range, rowKey, record, withVersions);
            }
        }

        // The range's progress is stored in the same batch, so a crash neither skips nor repeats a row.
        var remaining = isValid ? range with { Next = RowKeyAt(cursor, range).ToArray() } : null;
        if (remaining is null)
        {
            database.Delete(batch, Family.Meta, range.Key);
        }
        else
        {
            database.Put(batch, Family.Meta, range.Key, remaining.Write());
        }

        work = new SettledRows(rows, batch.Bytes.Length);
        database.Write(batch);
        return ranges.WithOldest(remaining);
    }

    private static ReadOnlySpan<byte> RowKeyAt(Cursor cursor, ClearedRange range) =>
        range.Lease > 0 ? LeaseIndex.RowKeyOf(cursor.Key) : cursor.Key;

    /// <summary>
    /// Opens the newest state (no snapshot) where the previous step ended. The rows of a lease may lie far apart, so its
    /// list names them.
    /// </summary>
    private Cursor OpenRest(ClearedRange range) =>
        range.Lease > 0
            ? new(
                database,
                Family.LeaseRows,
                snapshot: 0,
                LeaseIndex.KeyOf(range.Lease, range.Next),
                LeaseIndex.KeyOf(range.Lease, range.To),
                fillsCache: false
            )
            : new(database, Family.Rows, snapshot: 0, range.Next, range.To, fillsCache: false);

    private void Move(
        WriteBatch batch,
        ClearedRange range,
        ReadOnlySpan<byte> rowKey,
        ReadOnlySpan<byte> record,
        bool withVersion
    )
    {
        // A history key is the row's encoded key, its group, followed by a revision. WriteRevision completes it in the
        // buffer, and returns its length.
        var groupLength = HistoryKey.WriteGroup(ref _historyKey, rowKey);

        // The tombstone sorts first, and RocksDB needs no search for a key that follows the last one.
        Span<byte> tombstone = stackalloc byte[RowRecord.TombstoneLength];
        RowRecord.WriteTombstone(tombstone, range.Revision);
        var length = HistoryKey.WriteRevision(_historyKey, groupLength, range.Revision);
        database.Put(batch, Family.History, _historyKey.AsSpan(0, length), tombstone);
        if (withVersion)
        {
            length = HistoryKey.WriteRevision(_historyKey, groupLength, RowRecord.RevisionOf(record));
            database.Put(batch, Family.History, _historyKey.AsSpan(0, length), record);
        }

        if ((range.StaysListed || range.Lease > 0) && RowRecord.LeaseOf(record) is > 0 and var lease)
        {
            database.Delete(batch, Family.LeaseRows, LeaseIndex.KeyOf(lease, rowKey));
        }

        database.Delete(batch, Family.Rows, rowKey);
        database.Unflushed.Add(rowKey);
        // Other rows lie between those of a lease, so a rewrite of their range gains less.
        if (range.Lease > 0)
        {
            database.CreditOf(Family.Rows).OnDeleted(rowKey, record.Length);
        }
        else
        {
            database.CreditOf(Family.Rows).OnCleared(rowKey, record.Length);
        }
    }
}

/// <summary>
/// How many rows a step of a <see cref="Settlement"/> has processed, and how many bytes it has written.
/// </summary>
internal readonly record struct SettledRows(int Count, long Bytes);
