using System.Runtime.ExceptionServices;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class coordinates the requests for single rows of tables without a leader. A write reads its row from a quorum,
/// builds the new record, and sends that to a quorum. This part is the middle step, for a table that keeps concurrent
/// versions or merges their columns. Here the new record is stored in the local replica before it is sent. Otherwise
/// this node's next write of the row could erase this one unread.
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
    /// A version carries its writer's id (origin), and a record's version vector has the time of each origin's latest
    /// write. The vector {A: 9} claims that the record knows all of A's writes up to time 9, so a merge treats those
    /// that it lacks as replaced. Suppose that this node, A, had sent a version at time 5 without storing it, and did
    /// not find it at time 9. The other replicas would drop that version, although no client has read it. So even a
    /// node that is no replica of the row stores its own writes.
    /// </remarks>
    /// <param name="records">What the read phase's quorum returned.</param>
    /// <param name="readRow">The decoded row that was read.</param>
    /// <returns>The new version and record, or the reason why the write is rejected.</returns>
    private async ValueTask<StampedWrite> AddVersionAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RowVersions readRow,
        VersionedWrite write,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        // The callback StampAndStore, below, builds the version and assigns "stamped". If it gives up without doing
        // so, the client gets this error, which says that no replica was written.
        var quorum = options.QuorumOf(records.Quorum.ReplicaSet, isWrite: true);
        var nothingWritten = TooFew(responded: 0, quorum);
        var stamped = new StampedWrite(nothingWritten);
        if (services.Options.StoresNoRows)
        {
            return stamped;
        }

        // The callback needs readRow in encoded form, which is usually the quorum's record. But a write with a context
        // for merged columns may have read further replicas, so its readRow is encoded again.
        var mayHaveReadAllReplicas = write.MergedRowContext is not null && readRow.Merged is not null;
        var readRecord = mayHaveReadAllReplicas ? ReplicaRecord.Encode(readRow) : records.MergedRecord;
        ExceptionDispatchInfo? failure = null;
        var (gate, isAbandoned) = (new Lock(), false);
        try
        {
            await replica.WriteAsync([new ReplicaWrite(storageKey, TryStampAndStore)]).WaitAsync(cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // The disk may hang. A callback that has not run must never run, because the request's memory is released.
            lock (gate)
            {
                isAbandoned = true;
                var unconfirmed = new RowOutcome.Unconfirmed(0, quorum.Needed, quorum.ReplicaSet.Replicas);
                stamped = new StampedWrite(stamped.Rejection ?? unconfirmed);
            }
        }

        failure?.Throw();
        return stamped;

        // Nothing is stored yet, so an exception belongs to the request. On the writer's thread it would end the node.
        ReadOnlyMemory<byte> TryStampAndStore(ReadOnlyMemory<byte> stored)
        {
            try
            {
                lock (gate)
                {
                    return isAbandoned ? stored : StampAndStore(stored);
                }
            }
            catch (Exception thrown) when (TaskFailures.IsContained(thrown))
            {
                failure = ExceptionDispatchInfo.Capture(thrown);
                return stored;
            }
        }

        // Runs on the replica's only writer thread, so no other write of the row comes between reading "stored" and
        // storing the result. Returning "stored" writes nothing. It may have queued for long, so it first checks again
        // that the write is still valid.
        ReadOnlyMemory<byte> StampAndStore(ReadOnlyMemory<byte> stored)
        {
            // The client has retried this write meanwhile, so this attempt must not take effect.
            if (RejectSuperseded(records, options) is { } superseded)
            {
                stamped = new StampedWrite(superseded);
                return stored;
            }

            // Tombstones were removed since the read phase, so what it found could bring a deleted row back.
            if (services.Gossip.IsOutdated(records.ReadAt.Generation))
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
    /// Returns the writer id (origin) for a new version. It is normally the replica's. But a node that has just started
    /// can't know whether its folder was replaced by an older copy, until the members that remember how far it had
    /// written (<see cref="Witnesses"/>) have responded. Meanwhile it uses a temporary origin.
    /// </summary>
    /// <remarks>
    /// An older copy lacks some of the node's own writes. A new version with the usual origin would claim to know
    /// those, and so erase them on the other replicas. Even a majority read can miss them: a write that was on A and B
    /// is missed by a read of C and the rolled-back A. Temporary origins are not used always, because each one stays in
    /// the row's version vector.
    /// </remarks>
    private ulong OriginOf(LocalReplica replica, byte[] storageKey)
    {
        var usual = replica.Identity.OriginOf(StorageKeys.PartitionOf(storageKey));

        // Mixing in the process's random id gives an origin that no earlier process has used.
        return services.Witnesses.MayBeRolledBack ? usual ^ _processId : usual;
    }
}
