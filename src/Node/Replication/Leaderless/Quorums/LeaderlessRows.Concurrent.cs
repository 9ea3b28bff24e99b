using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>Building the new record in a table that keeps concurrent versions, or merges their columns.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>A random id of this process, from which <see cref="OriginOf"/> derives a temporary origin.</summary>
    private readonly ulong _processId = (ulong)services.Options.Environment.NextId();

    /// <summary>
    /// Adds a version to the row that the read phase found, and stores the new record in the local replica. The caller
    /// then sends it to the others.
    /// </summary>
    /// <remarks>
    /// The local replica comes first, even on a learner, because a version vector with one write of an origin (a
    /// writer's id) covers all its earlier writes too. Suppose that this node wrote v1 only to other replicas, and then
    /// built v2 without finding v1. The record of v2 would claim to have replaced v1, although no client has read it.
    /// </remarks>
    private async ValueTask<StampedWrite> AddVersionAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RowVersions readRow,
        VersionedWrite write,
        RowOptions options
    )
    {
        // The result is the error "too few replicas", unless StampAndStore replaces it.
        var stamped = new StampedWrite(
            TooFew(responded: 0, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true))
        );

        // If the client sent a context (ClientRead) for a row with merged columns, the read phase may have continued
        // beyond its quorum, to all replicas. Then readRow has more than the quorum's records, so it is encoded again.
        var mayHaveReadAllReplicas = write.ClientRead is not null && readRow.Merged is not null;
        var readRecord = mayHaveReadAllReplicas ? ReplicaRecord.Encode(readRow) : records.MergedRecord;
        await replica.WriteAsync([new ReplicaWrite(storageKey, StampAndStore)]).ConfigureAwait(false);
        return stamped;

        // Runs on the replica's writer thread, maybe much later. Returns the record to store; returning the stored one
        // writes nothing.
        ReadOnlyMemory<byte> StampAndStore(ReadOnlyMemory<byte> stored)
        {
            // The client has retried this write meanwhile, so this attempt must not take effect.
            if (RejectSuperseded(records, options) is { } superseded)
            {
                stamped = new StampedWrite(superseded);
                return stored;
            }

            // Tombstones were removed since the read phase, so what it found could bring a deleted row back. The write
            // fails with the error above.
            if (services.Gossip.IsOutdated(records.Generation))
            {
                return stored;
            }

            // Another write may have changed the local record since the read phase. Then the new version is added to
            // the merge of both.
            var row = stored.Span.SequenceEqual(records.MergedRecord.Span)
                ? readRow
                : ReplicaRecord.TryRead(ReplicaRecord.Merge(stored, readRecord)) ?? RowVersions.None;
            stamped = write.Add(row, OriginOf(replica, storageKey), services.Gossip.State.TimestampFloor);
            return stamped.Rejection is null ? stamped.Record : stored;
        }
    }

    /// <summary>
    /// Returns the origin for a new stamp: normally the replica's, but a temporary one while its folder may have been
    /// rolled back unnoticed. That lasts from the node's start until all its witnesses (the members that remember how
    /// far it had written) have responded.
    /// </summary>
    /// <remarks>
    /// After a rollback, a stamp with the usual origin would claim to have seen that origin's lost writes. Reading a
    /// majority does not rule that out, because this replica is part of the majority. Temporary origins are not used
    /// more often, because each stays in the row's version vector.
    /// </remarks>
    private ulong OriginOf(LocalReplica replica, byte[] storageKey)
    {
        var usual = replica.OriginOf(StorageKeys.PartitionOf(storageKey));
        return services.Witnesses.MayBeRolledBack ? usual ^ _processId : usual;
    }
}
