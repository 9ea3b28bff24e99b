using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class keeps the ids of this node's replica. This part keeps the writer ids (origins) of single partitions.
/// <para>
/// Each version of a row carries its writer's id, normally the replica's <see cref="Origin"/>, and replaces all earlier
/// versions with that id. That is right only while the writer still has its earlier versions. So a node that removes
/// its rows of a partition, as after it has handed them to the partition's owners, takes a new id for that partition.
/// Otherwise its next write of such a row would erase its earlier version on the owners, although no client has read
/// it.
/// </para>
/// Only a partition whose rows were removed has metadata, <c>origin:u64, generation:i64</c>. That is its new writer id,
/// and the value that the counter of tombstone sweeps had at the removal. <c>files</c> stores the metadata, and
/// <c>writer</c> is the thread that may change it.
/// </content>
internal sealed partial class ReplicaIdentity
{
    /// <summary>The writer id for new versions in a partition: its own if it has one, or the replica's.</summary>
    public ulong OriginOf(long partition)
    {
#if CHAOS
        // A deliberate bug, which the chaos tests must detect: a partition keeps its origin after a removal.
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.OriginOutlivesPartition))
        {
            return Origin;
        }
#endif
        return files.FindMetadata(StorageKeys.MetadataKeyOf(partition)) is { } metadata
            ? BitConverter.ToUInt64(metadata)
            : Origin;
    }

    /// <summary>
    /// The generation of the last <see cref="RecordRemovalAsync"/> for a partition; null if there was none. A sweep
    /// asks for it, because rows that were handed over only recently could still undo a delete.
    /// </summary>
    public long? LastRemovalGeneration(long partition) =>
        files.FindMetadata(StorageKeys.MetadataKeyOf(partition)) is { } metadata
            ? BitConverter.ToInt64(metadata, sizeof(ulong))
            : null;

    /// <summary>Gives a partition a new writer id. Called before this node removes rows of it.</summary>
    public Task RecordRemovalAsync(long partition, long generation) =>
        writer.RunAsync(() =>
            files.StoreMetadata(
                StorageKeys.MetadataKeyOf(partition),
                [.. NewOrigin(), .. BitConverter.GetBytes(generation)]
            )
        );

    /// <summary>
    /// When the replica gets a new <see cref="Origin"/>, the partitions that have their own id need new ones too. This
    /// adds those of one table to the log entry, as notes (changes of metadata).
    /// </summary>
    private void RenewPartitionOrigins(long table, ReplicaEntry entry)
    {
        // Only a table with a layout is split into partitions, and then every possible number is tried. Any other table
        // is a single partition with the table's id.
        var partitions = files.FindMetadata(MetadataKeys.LayoutOf(table)) is null
            ? [table]
            : Enumerable.Range(0, StorageKeys.MaxPartitions).Select(number => StorageKeys.Partition(table, number));
        foreach (var name in partitions.Select(StorageKeys.MetadataKeyOf))
        {
            if (files.FindMetadata(name) is { } metadata)
            {
                // The generation stays as it is.
                entry.Add(ReplicaChangeKind.Note, name, [.. NewOrigin(), .. metadata.AsSpan(sizeof(ulong))]);
            }
        }
    }
}
