using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <content>The records of subscriptions.</content>
internal sealed partial class RowChanges
{
    // The counts of deltas that this entry has changed. The database has them only once the batch is written.
    private readonly Dictionary<string, uint> _deltaCounts = [];

    /// <summary>
    /// Whether the store has ever had such a record. It is never reset, because a failed entry is fatal to the store.
    /// </summary>
    public bool HasProgress { get; private set; } = StoreFormat.HasProgress(database);

    public void SaveProgress(string name, ProgressPart part, ProgressRecord? record)
    {
        if (part == ProgressPart.Delta)
        {
            AddDelta(name, record);
            return;
        }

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
            // Raise the format, because an older version would drop the history that subscriptions hold.
            batch.Put(Family.Meta, MetaRecords.FormatKey, [StoreFormat.WithProgress]);
            _usesFormer = true;
            HasProgress = true;
        }

        batch.Put(Family.Meta, MetaRecords.ProgressKey(name, part), record.ToArray());
    }

    private void AddDelta(string name, ProgressRecord? record)
    {
        if (record is null)
        {
            return;
        }

        var count = _deltaCounts[name] = CountDeltas(name) + 1;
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
