using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class coordinates the requests for single rows of tables without a leader. A write reads its row from a quorum,
/// builds the new record, and sends that to a quorum. This part is the middle step, for a table that keeps concurrent
/// versions or merges their columns.
/// </content>
internal sealed partial class LeaderlessRows
{
    /// <summary>A random id of this process, from which <see cref="OriginOf"/> derives a temporary origin.</summary>
    private readonly ulong _processId = (ulong)services.Options.Environment.NextId();

    /// <summary>
    /// Adds a version to the row that the read phase found, and stores the new record in the local replica. The caller
    /// then sends it to the others.
    /// </summary>
    /// <remarks>
    /// The local replica comes first, even on a learner. Each version carries the id of its writer (its origin), and
    /// replaces all earlier versions of that origin which its record does not keep. So this node must always find its
    /// own earlier writes. Suppose that it wrote v1 only to other replicas, and then built v2 without finding v1. Then
    /// v2 would replace v1, although no client has read it.
    /// </remarks>
    /// <param name="storageKey">The row's storage key.</param>
    /// <param name="records">What the read phase's quorum returned.</param>
    /// <param name="readRow">The decoded row that was read.</param>
    /// <param name="options">Its quorum options.</param>
    /// <returns>The new version and record, or the reason why the write is rejected.</returns>
    private async ValueTask<StampedWrite> AddVersionAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RowVersions readRow,
        VersionedWrite write,
        RowOptions options
    )
    {
        // StampAndStore sets the result. Where it doesn't, nothing was written, and the client gets this error.
        var nothingWritten = TooFew(responded: 0, options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true));
        var stamped = new StampedWrite(nothingWritten);

        // StampAndStore needs readRow in encoded form, to merge it with the local record. Usually the quorum's record
        // is that form. But if the client had seen writes that the quorum lacked, WriteAsync has added those from other
        // replicas to readRow, which must then be encoded again.
        var mayHaveReadAllReplicas = write.MergedRowContext is not null && readRow.Merged is not null;
        var readRecord = mayHaveReadAllReplicas ? ReplicaRecord.Encode(readRow) : records.MergedRecord;
        await replica.WriteAsync([new ReplicaWrite(storageKey, StampAndStore)]);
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

            // Tombstones were removed since the read phase, so what it found could bring a deleted row back. The result
            // stays nothingWritten.
            if (services.Gossip.IsOutdated(records.Generation))
            {
                return stored;
            }

            // The stored record may have versions that the read phase missed, such as a write that this node has made
            // since. So the new version is added to the merge of both. A damaged record counts as an empty row.
            var isStoredAsRead = stored.Span.SequenceEqual(records.MergedRecord.Span);
            var row = isStoredAsRead
                ? readRow
                : ReplicaRecord.TryRead(ReplicaRecord.Merge(stored, readRecord)) ?? RowVersions.None;

            // The new version must be later than every tombstone that was removed (TimestampFloor), or it would lose on
            // a replica that still has one.
            stamped = write.Add(row, OriginOf(replica, storageKey), services.Gossip.State.TimestampFloor);
            return stamped.Rejection is null ? stamped.Record : stored;
        }
    }

    /// <summary>
    /// Returns the origin for a new stamp: normally the replica's, but a temporary one while its folder may have been
    /// rolled back unnoticed. That lasts from the node's start until the members that remember how far it had written
    /// (<see cref="Witnesses"/>) have all responded.
    /// </summary>
    /// <remarks>
    /// After a rollback, a version with the usual origin would replace that origin's lost writes unread. Even a
    /// majority read can miss those: a write that was on A and B is missed by a read of C and the rolled-back A.
    /// Temporary origins are not used all the time, because each one stays in the row's version vector.
    /// </remarks>
    private ulong OriginOf(LocalReplica replica, byte[] storageKey)
    {
        var usual = replica.Identity.OriginOf(StorageKeys.PartitionOf(storageKey));

        // Mixing in the process's random id gives an origin that no earlier process has used.
        return services.Witnesses.MayBeRolledBack ? usual ^ _processId : usual;
    }
}
