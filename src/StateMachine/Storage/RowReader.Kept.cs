using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>The outcomes stored under idempotency keys.</summary>
internal sealed partial class RowReader
{
    public IEnumerable<KeptOutcomeRecord> KeptSince(long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return WalkKept(time);
    }

    public byte[]? KeptUnder(string key)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var stored = view.Database.Get(
            Family.Keys, KeptRecords.KeyOf(System.Text.Encoding.UTF8.GetBytes(key)), view.ReadOptions);
        return stored.Found ? stored.Bytes.ToArray() : null;
    }

    private IEnumerable<KeptOutcomeRecord> WalkKept(long time)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var cursor = view.Walk(Family.Keys, KeptRecords.OrderOf(time, []), KeptRecords.EndOfOrder);
        (_walks ??= []).Add(cursor);
        try
        {
            for (var stands = cursor.First(); stands; stands = cursor.Next())
            {
                yield return Read(cursor);
            }
        }
        finally
        {
            _walks.Remove(cursor);
            cursor.Dispose();
        }
    }

    private KeptOutcomeRecord Read(Cursor cursor)
    {
        var time = BinaryPrimitives.ReadInt64BigEndian(cursor.Key[1..]);
var key = cursor.Key[(1 + sizeof(long))..].ToArray();
        using var stored = view.Database.Get(Family.Keys, KeptRecords.KeyOf(key), view.ReadOptions);
        Invariant.Holds(stored.Found, "what the order of the kept outcomes names is kept");
        return new KeptOutcomeRecord(time, key, stored.Bytes.ToArray());
    }
}
