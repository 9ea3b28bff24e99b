using System.IO.Hashing;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Keeps the rows that define tables and their indexes, which every request to a table reads. A change of any of them
/// outdates all. Thread-safe.
/// </summary>
internal sealed class CatalogCache
{
    private const int MaxRowLength = 8 << 10;

    private readonly Cached?[] _slots = new Cached?[128];

    // Nothing is valid until the store has said where it starts.
    private long _changedAt = long.MaxValue;

    public static bool Covers(ReadOnlySpan<byte> table) =>
        table.SequenceEqual("$tables"u8) || table.SequenceEqual("$indexes"u8);

    /// <summary>The applying thread calls this before the revision is visible.</summary>
    public void OnChanged(long revision) => Volatile.Write(ref _changedAt, revision);

    /// <summary>Returns true if it knows the row at a revision, or that there was none.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, long revision, out Row? row)
    {
        var cached = Volatile.Read(ref SlotOf(rowKey));
        row = cached?.Row;
        return cached is not null
            && Math.Min(cached.ReadAt, revision) >= Volatile.Read(ref _changedAt)
            && rowKey.SequenceEqual(cached.RowKey);
    }

    public void Set(ReadOnlySpan<byte> rowKey, long revision, Row? row)
    {
        if (rowKey.Length + (row?.Value.Length ?? 0) <= MaxRowLength)
        {
            Volatile.Write(ref SlotOf(rowKey), new Cached(rowKey.ToArray(), revision, row));
        }
    }

    private ref Cached? SlotOf(ReadOnlySpan<byte> rowKey) =>
        ref _slots[XxHash3.HashToUInt64(rowKey) % (ulong)_slots.Length];

    private sealed record Cached(byte[] RowKey, long ReadAt, Row? Row);
}
