namespace RaftCluster.StateMachine.Storage;

/// <content>The records of subscriptions.</content>
internal sealed partial class RowChanges
{
    /// <summary>
    /// Whether the store has ever had such a record. It is never reset, because a failed entry is fatal to the store.
    /// </summary>
    public bool HasProgress { get; private set; } = StoreFormat.HasProgress(database);

    public void SaveProgress(string name, ProgressPart part, ProgressRecord? record)
    {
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
}
