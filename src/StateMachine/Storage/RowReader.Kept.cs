using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the outcomes that are stored
/// under idempotency keys. The column family <c>Keys</c> has a record for each, and an entry in an index by time.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>
    /// The outcomes stored since a time, in microseconds since 1970, oldest first. They are read lazily, but a disposed
    /// reader throws at once.
    /// </summary>
    public IEnumerable<StoredOutcomeRecord> OutcomesStoredSince(long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return ScanOutcomes(OutcomeIndex.Own, time);
    }

    public IEnumerable<StoredOutcomeRecord> ReceiptsStoredSince(long time) => ScanOutcomes(OutcomeIndex.Receipts, time);

    public StoredOutcomeRecord? FindSharedOutcome(long time, long revision)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return FindIn(OutcomeIndex.Own, ref Scans.Outcomes) ?? FindIn(OutcomeIndex.Receipts, ref Scans.Receipts);

        StoredOutcomeRecord? FindIn(OutcomeIndex index, ref (Cursor? Cursor, byte[] Sought, bool IsValid) scan)
        {
            var sought = index.KeyOf(time, [], StoredOutcome.SharedFormat, revision);
            if (scan.Cursor is null)
            {
                scan = (view.OpenCursor(Family.Keys, index.Start, index.End), index.End, false);
                (_iterators ??= []).Add(scan.Cursor);
            }

            // Usually the next key is the right one, and a step costs less than a seek.
            var cursor = scan.Cursor;
            if (scan.IsValid && cursor.Key.SequenceCompareTo(sought) < 0)
            {
                scan.IsValid = cursor.Next();
            }

            var isBehind = scan.IsValid && cursor.Key.SequenceCompareTo(sought) < 0;
            if (isBehind || sought.AsSpan().SequenceCompareTo(scan.Sought) < 0)
            {
                scan.IsValid = cursor.AtOrAfter(sought);
            }

            scan.Sought = sought;
            return scan.IsValid && cursor.Key.StartsWith(sought) ? ReadOutcomeAt(cursor) : null;
        }
    }

    /// <summary>The encoded outcome under an idempotency key; null if there is none.</summary>
    public byte[]? FindOutcomeRecord(string key)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var stored = view.Database.Get(
            Family.Keys,
            OutcomeRecords.KeyOf(System.Text.Encoding.UTF8.GetBytes(key)),
            view.ReadOptions
        );
        return stored.Found ? stored.Bytes.ToArray() : null;
    }

    private IEnumerable<StoredOutcomeRecord> ScanOutcomes(OutcomeIndex index, long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var cursor = view.OpenCursor(Family.Keys, index.KeyOf(time, []), index.End);

        // The reader closes the cursors that are still open when it is disposed.
        (_iterators ??= []).Add(cursor);
        try
        {
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                yield return ReadOutcomeAt(cursor);
            }
        }
        finally
        {
            _iterators.Remove(cursor);
            cursor.Dispose();
        }
    }

    /// <summary>Reads the outcome that the cursor is on in the index by time.</summary>
    private StoredOutcomeRecord ReadOutcomeAt(Cursor cursor)
    {
        var (time, key, _, _, _) = OutcomeIndex.InfoOf(cursor.Key, length: 0);
        using var stored = view.Database.Get(Family.Keys, OutcomeRecords.KeyOf(key), view.ReadOptions);
        Expect.That(stored.Found, "each entry in the time index of idempotency keys must have a record");
        return new StoredOutcomeRecord(time, key, stored.Bytes.ToArray());
    }
}
