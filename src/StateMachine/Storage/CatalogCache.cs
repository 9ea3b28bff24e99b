using System.IO.Hashing;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Keeps the rows that define tables, their indexes and their lineages, which requests to a table read. A change of any
/// of them outdates all. Thread-safe.
/// </summary>
internal sealed class CatalogCache
{
    private const int MaxRowLength = 8 << 10;

    private readonly Cached?[] _slots = new Cached?[128];

    // Nothing is valid until the store has said where it starts.
    private volatile Change _lastChange = new(long.MaxValue);

    public static bool Covers(ReadOnlySpan<byte> table) =>
        table.SequenceEqual("$tables"u8) || table.SequenceEqual("$indexes"u8) || table.SequenceEqual("$lineages"u8);

    /// <summary>The applying thread calls this before the revision is visible.</summary>
    public void OnChanged(long revision) => _lastChange = new Change(revision);

    /// <inheritdoc cref="IRowReader.CatalogVersion"/>
    public object? VersionAt(long revision) => _lastChange is var last && last.Revision <= revision ? last : null;

    /// <summary>Returns true if it knows the row at a revision, or that there was none.</summary>
    public bool TryGet(ReadOnlySpan<byte> rowKey, long revision, out Row? row)
    {
        var cached = Volatile.Read(ref SlotOf(rowKey));
        row = cached?.Row;
        return cached is not null
            && Math.Min(cached.ReadAt, revision) >= _lastChange.Revision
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

    private sealed record Change(long Revision);

    private sealed record Cached(byte[] RowKey, long ReadAt, Row? Row);
}
