using System.Buffers.Binary;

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
        return ScanOutcomes(time);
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

    private IEnumerable<StoredOutcomeRecord> ScanOutcomes(long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var cursor = view.OpenCursor(
            Family.Keys,
            OutcomeRecords.TimeIndexKeyOf(time, []),
            OutcomeRecords.EndOfTimeIndex
        );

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
        // An index key is a prefix byte, the time, and the idempotency key.
        var time = BinaryPrimitives.ReadInt64BigEndian(cursor.Key[1..]);
        var key = cursor.Key[(1 + sizeof(long))..].ToArray();
        using var stored = view.Database.Get(Family.Keys, OutcomeRecords.KeyOf(key), view.ReadOptions);
        Expect.That(stored.Found, "each entry in the time index of idempotency keys must have a record");
        return new StoredOutcomeRecord(time, key, stored.Bytes.ToArray());
    }
}
