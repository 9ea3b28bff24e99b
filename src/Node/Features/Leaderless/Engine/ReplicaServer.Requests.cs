using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class serves the requests that nodes send to this node's replica of the tables without a leader.
/// ReplicaServer.cs unpacks a batch of them, rejects those for dropped or blocked tables, and applies the writes. This
/// part serves the other kinds, on which quorum reads, comparisons, moves and sweeps depend. Every request has a
/// storage key (a partition's id followed by a row's key), a number (<c>Argument</c>) and a payload (<c>Record</c>),
/// whose meanings depend on the kind.
/// <para>
/// A placed table has many partitions, and its layout lists the members that own each. Any other table is a single
/// partition, which all voters store. A sweep is the background job that removes the tombstones of deleted rows.
/// </para>
/// </content>
internal sealed partial class ReplicaServer
{
    /// <summary>
    /// Returns a row's record, unless the sender has the same. A write starts with such a read, and its payload then
    /// says which attempt of that write it is. If the client has retried the write since, the read is rejected, so that
    /// the delayed attempt can't overwrite a later write.
    /// </summary>
    private ReplicaResponse Read(LocalReplica replica, in ReplicaRequest request)
    {
        var record = replica.Find(request.StorageKey);
        if (
            WriteAttempt.Read(request.Record.Span) is { } attempt
            && !services.Local.Attempts.TryRecordRead(attempt, record.Span)
        )
        {
            return ReplicaResponse.Reject(ReplicaRejection.Superseded);
        }

        var hashAtSender = request.Argument;
        return ReplicaRecord.HashOf(record.Span) == hashAtSender
            ? ReplicaResponse.Same
            : ReplicaResponse.WithRecord(record);
    }

    /// <summary>
    /// Builds the change that removes a tombstone for a sweep. <paramref name="hash"/> is that of the tombstone. A
    /// record with another hash was written since the sweep read it, and stays.
    /// </summary>
    private ReplicaWrite RemoveTombstone(byte[] storageKey, ulong hash) =>
        new(
            storageKey,
            stored =>
            {
                if (ReplicaRecord.HashOf(stored.Span) != hash)
                {
                    return stored;
                }

                services.Metrics.Forgotten.Add();
                // An empty record removes the row.
                return default;
            }
        );

    /// <summary>Serves a request that is neither a read nor a write of one row.</summary>
    private async ValueTask<ReplicaResponse> ServeQueryAsync(LocalReplica replica, long table, ReplicaRequest request)
    {
        var partition = StorageKeys.PartitionOf(request.StorageKey);

        // Requests that scan a partition page by page name the key at which to continue.
        var remainingKeys = StorageKeyRange.Of(partition) with
        {
            From = request.StorageKey,
        };
        switch (request.Kind)
        {
            case ReplicaRequestKind.Compare or ReplicaRequestKind.CompareDescending:
                return ReplicaPage.RespondToCompare(replica, request);
            case ReplicaRequestKind.Split:
                return ReplicaPage.RespondToSplit(replica, request);
            case ReplicaRequestKind.Count:
                var counts = ReplicaStatistics.CountPage(replica, remainingKeys, services.Clock.Now);
                return ReplicaResponse.WithRecord(counts);
            case ReplicaRequestKind.Conflicts:
                return ListConflicts(replica, request, remainingKeys);
            case ReplicaRequestKind.Ping:
                return await RespondToPingAsync(replica);
            case ReplicaRequestKind.Fence:
                return await FenceForMoveAsync(replica, table, layout: request.Record);
            case ReplicaRequestKind.Fill or ReplicaRequestKind.Repair:
                // Start fetching or comparing a partition in the background, or return that job's result.
                return partitionJobs.Respond(request);
            case ReplicaRequestKind.HintedRows:
                // Report when this node last kept rows for the owners of a partition that it does not own itself.
                return HintedRowsReply.Respond(replica, partition);
            case ReplicaRequestKind.List:
                // Return the first rows of a key range across several partitions of a placed table.
                return PartitionList.Respond(replica, request);
            case ReplicaRequestKind.AnnounceRetry:
                // Reject a write's earlier attempts from now on, and report whether one has read the row here.
                return ReplicaResponse.WithRecord(services.Local.Attempts.Announce(request.Record.Span));
            case ReplicaRequestKind.AcceptLoss:
                return await AcceptLossAsync(replica, table);
            case ReplicaRequestKind.IsCaughtUp or ReplicaRequestKind.PrepareVoteChange:
                return RespondWhetherReady(request.Kind, table);
            default:
                throw new InvalidDataException($"a replica received a request of the unknown kind {request.Kind}");
        }
    }

    /// <summary>
    /// Finishes the queued writes, so that a comparison which follows sees them. Then it reports this node's time, by
    /// which sweeps expire rows, and whether it is a learner with rows that the voters lack, which delays its removal.
    /// </summary>
    private async ValueTask<ReplicaResponse> RespondToPingAsync(LocalReplica replica)
    {
        await replica.DrainAsync();
        var reply = new PingReply(
            Time: services.Clock.Now,
            HasUndeliveredRows: learnerDelivery.IsPending(services.Gossip.Membership)
        );
        return reply.ToResponse();
    }

    /// <summary>
    /// Makes sure that a partition's new owner, which is about to fetch its rows from here, misses no write. Earlier
    /// writes are finished, so the fetch sees them. Later writers get the stored layout, which has the move, and so
    /// write to the new owner too.
    /// </summary>
    private async ValueTask<ReplicaResponse> FenceForMoveAsync(
        LocalReplica replica,
        long table,
        ReadOnlyMemory<byte> layout
    )
    {
        services.Layouts.Learn(table, layout.Span);
        await services.Layouts.PersistAsync(table);
        await replica.DrainAsync();
        return ReplicaResponse.Stored;
    }

    private static async ValueTask<ReplicaResponse> AcceptLossAsync(LocalReplica replica, long table)
    {
        await replica.ChangeTablesAsync(tables =>
            tables.Has(table) ? tables.With(table, Completeness.Complete) : tables
        );
        return ReplicaResponse.Stored;
    }

    /// <summary>Returns the first keys of a range whose rows have several versions.</summary>
    private static ReplicaResponse ListConflicts(LocalReplica replica, in ReplicaRequest request, StorageKeyRange range)
    {
        // A placed table's keys are spread over its partitions, so all are searched. Argument is the partition count.
        var keys = StorageKeys.IsPlaced(StorageKeys.PartitionOf(request.StorageKey))
            ? PartitionList.FindConflicts(replica, request.StorageKey, (int)request.Argument)
            : replica.Conflicts.FindFirst(replica, range, ReplicaPage.MaxRows);
        // The response has the format of a comparison's. Only its keys matter, so the records are empty.
        return ReplicaResponse.WithRecord(
            RowHashes.Write([.. keys.Select(storageKey => new StoredReplicaRow(storageKey, []))], isComplete: true)
        );
    }

    /// <summary>
    /// Tells the leader whether this replica is ready for a change of the voters. The leader repeats the request until
    /// it is. The request names the newest table, so that a node which has yet to apply its creation is not ready.
    /// </summary>
    private ReplicaResponse RespondWhetherReady(ReplicaRequestKind kind, long newestTable)
    {
        var knowsNewestTable = services.Tables.Leaderless.Any(known => known.Created == newestTable);
        var isReady = knowsNewestTable && IsReadyForVoteChange(kind);

        // Start the comparisons that this replica still needs to become ready. The response Same means "ready".
        wakeMaintenance();
        return isReady ? ReplicaResponse.Same : ReplicaResponse.Reject(ReplicaRejection.NotYet);
    }

    /// <summary>
    /// A voter that stays is asked whether it has compared its rows with a majority since the members last changed. The
    /// node whose vote changes is asked to prepare instead: to fetch the rows, or to deliver its own.
    /// </summary>
    private bool IsReadyForVoteChange(ReplicaRequestKind kind) =>
        kind == ReplicaRequestKind.IsCaughtUp
            ? antiEntropy.IsCaughtUp(services.Gossip.Membership)
            : voteTransition.Prepare(services.Gossip.Membership);
}
