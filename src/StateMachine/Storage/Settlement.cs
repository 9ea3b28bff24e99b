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
        Span<byte> tombstone = stackalloc byte[RowRecord.TombstoneLength];
        RowRecord.WriteTombstone(tombstone, range.Revision);
        using var batch = new WriteBatch();
        // Read the newest state (no snapshot), from where the previous step ended.
        using var cursor = new Cursor(database, Family.Rows, snapshot: 0, range.Next, range.To, fillsCache: false);
        var bytes = 0L;
        var rows = 0;
        var isValid = cursor.First();
        for (; isValid && rows < Math.Min(max, MaxRows) && bytes < MaxBytes; isValid = cursor.Next(), rows++)
        {
            var written = RowRecord.RevisionOf(cursor.Value);
            if (!range.Contains(cursor.Key, written))
            {
                continue; // The row was written again after the range was cleared, so it stays.
            }

            // A history key is the row's encoded key, its group, followed by a revision. WriteRevision completes it in
            // the buffer, and returns its length.
            var groupLength = HistoryKey.WriteGroup(ref _historyKey, cursor.Key);

            // The tombstone sorts first, and RocksDB needs no search for a key that follows the last one.
            database.Put(
                batch,
                Family.History,
                _historyKey.AsSpan(0, HistoryKey.WriteRevision(_historyKey, groupLength, range.Revision)),
                tombstone
            );
            if (withVersions)
            {
                database.Put(
                    batch,
                    Family.History,
                    _historyKey.AsSpan(0, HistoryKey.WriteRevision(_historyKey, groupLength, written)),
                    cursor.Value
                );
                bytes += cursor.Value.Length;
            }

            if (range.StaysListed && RowRecord.Read(cursor.Value).Metadata.Lease is > 0 and var lease)
            {
                database.Delete(batch, Family.LeaseRows, LeaseIndex.KeyOf(lease, cursor.Key));
            }

            database.Delete(batch, Family.Rows, cursor.Key);
            database.Unflushed.Add(cursor.Key);
            database.CreditOf(Family.Rows).OnCleared(cursor.Key, cursor.Value.Length);
            bytes += cursor.Key.Length;
        }

        // The range's progress is stored in the same batch, so a crash neither skips nor repeats a row.
        var remaining = isValid ? range with { Next = cursor.Key.ToArray() } : null;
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
}

/// <summary>
/// How many rows a step of a <see cref="Settlement"/> has processed, and how many bytes it has written.
/// </summary>
internal readonly record struct SettledRows(int Count, long Bytes);
