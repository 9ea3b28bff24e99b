using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>The outcomes stored under idempotency keys.</summary>
internal sealed partial class RowReader
{
    public IEnumerable<StoredOutcomeRecord> OutcomesStoredSince(long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return ScanOutcomes(time);
    }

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
        (_iterators ??= []).Add(cursor);
        try
        {
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                yield return Read(cursor);
            }
        }
        finally
        {
            _iterators.Remove(cursor);
            cursor.Dispose();
        }
    }

    private StoredOutcomeRecord Read(Cursor cursor)
    {
        var time = BinaryPrimitives.ReadInt64BigEndian(cursor.Key[1..]);
        var key = cursor.Key[(1 + sizeof(long))..].ToArray();
        using var stored = view.Database.Get(Family.Keys, OutcomeRecords.KeyOf(key), view.ReadOptions);
        Invariant.Holds(stored.Found, "each outcome in the index by time has a record");
        return new StoredOutcomeRecord(time, key, stored.Bytes.ToArray());
    }
}
