using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class collects the changes of one log entry in <c>batch</c>, for the RocksDB store <c>database</c>. This part
/// writes the records that a subscription has outside the rows: its delivery position, and its webhook's secrets. To
/// keep a save short, deltas can follow a position. They are numbered from 1, and their count has a record of its own.
/// </content>
internal sealed partial class RowChanges
{
    // The counts of deltas that this entry has changed. The database has them only once the batch is written.
    private readonly Dictionary<string, uint> _deltaCounts = [];

    /// <summary>
    /// Whether the store has ever had such a record. An entry that is not written need not undo this, because such a
    /// failure is fatal to the store.
    /// </summary>
    public bool HasProgress { get; private set; } = StoreFormat.HasProgress(database);

    /// <summary>Replaces one of a subscription's records, or adds a delta. Null removes the record.</summary>
    public void SaveProgress(string name, ProgressPart part, ProgressRecord? record)
    {
        if (part == ProgressPart.Delta)
        {
            AddDelta(name, record);
            return;
        }

        // The deltas are changes to the old position, so they go with it.
        if (part == ProgressPart.Position)
        {
            RemoveDeltas(name);
        }

        if (record is null)
        {
            batch.Delete(Family.Meta, MetaRecords.ProgressKey(name, part));
            return;
        }

        if (!HasProgress)
        {
            UseFormatWithProgress();
        }

        batch.Put(Family.Meta, MetaRecords.ProgressKey(name, part), record.ToArray());
    }

    /// <summary>
    /// Raises the store's format at its first subscription. Releases without subscriptions then can't open it; they
    /// would drop the history that subscriptions still need.
    /// </summary>
    private void UseFormatWithProgress()
    {
        batch.Put(Family.Meta, MetaRecords.FormatKey, [StoreFormat.WithProgress]);
        // This format includes the previous one, which stores replaced versions in the column family Former.
        _usesFormer = true;
        HasProgress = true;
    }

    private void AddDelta(string name, ProgressRecord? record)
    {
        if (record is null)
        {
            return;
        }

        var count = CountDeltas(name) + 1;
        _deltaCounts[name] = count;
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, count);
        batch.Put(Family.Meta, MetaRecords.DeltaCountKey(name), bytes);
        batch.Put(Family.Meta, MetaRecords.DeltaKey(name, count), record.ToArray());
    }

    private void RemoveDeltas(string name)
    {
        var count = CountDeltas(name);
        if (count == 0)
        {
            return;
        }

        for (var number = 1u; number <= count; number++)
        {
            batch.Delete(Family.Meta, MetaRecords.DeltaKey(name, number));
        }

        batch.Delete(Family.Meta, MetaRecords.DeltaCountKey(name));
        _deltaCounts[name] = 0;
    }

    private uint CountDeltas(string name)
    {
        if (_deltaCounts.TryGetValue(name, out var count))
        {
            return count;
        }

        using var stored = database.Get(Family.Meta, MetaRecords.DeltaCountKey(name));
        return stored.Found ? BinaryPrimitives.ReadUInt32LittleEndian(stored.Bytes) : 0;
    }
}
