using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>Serving the single requests of a frame, by their kind.</content>
internal sealed partial class ReplicaServer
{
    /// <summary>
    /// Returns a row's record, unless the sender has the same. The read phase of a write also names that write's
    /// attempt in its payload (<c>Record</c>). It is rejected if a later attempt was announced, so that only that one
    /// continues.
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

        // The argument is the hash of the sender's record.
        return ReplicaRecord.HashOf(record.Span) == request.Argument
            ? ReplicaResponse.Same
            : ReplicaResponse.WithRecord(record);
    }

    /// <summary>Builds the change that removes a tombstone, unless a write has changed the record's hash.</summary>
    private ReplicaWrite Forget(byte[] storageKey, ulong hash) =>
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

    /// <summary>
    /// Serves a request that is neither a read nor a write of one row. <see cref="ReplicaRequestKind"/> describes each
    /// kind.
    /// </summary>
    private async ValueTask<ReplicaResponse> ServeQueryAsync(LocalReplica replica, long table, ReplicaRequest request)
    {
        var partition = StorageKeys.PartitionOf(request.StorageKey);
        var remainingKeys = StorageKeyRange.Of(partition) with { From = request.StorageKey };
        switch (request.Kind)
        {
            case ReplicaRequestKind.Compare or ReplicaRequestKind.CompareDescending:
                return ReplicaPage.RespondToCompare(replica, request);
            case ReplicaRequestKind.Count:
                var counts = ReplicaStatistics.CountPage(replica, remainingKeys, services.Clock.Now);
                return ReplicaResponse.WithRecord(counts);
            case ReplicaRequestKind.Conflicts:
                return ListConflicts(replica, request, remainingKeys);
            case ReplicaRequestKind.Ping:
                // Wait until the queued writes are on disk. Then report this node's time, and whether it is a learner
                // with rows that the voters may lack.
                await replica.DrainAsync().ConfigureAwait(false);
                return new PingReply(services.Clock.Now, delivery.IsPending(services.Gossip.Membership)).ToResponse();
            case ReplicaRequestKind.Fence:
                // A new owner is about to fetch a partition. Store the layout with its move, so that later writers
                // learn of it, and finish the earlier writes, so that the fetch sees them.
                services.Layouts.Learn(table, request.Record.Span);
                await services.Layouts.PersistAsync(table).ConfigureAwait(false);
                await replica.DrainAsync().ConfigureAwait(false);
                return ReplicaResponse.Stored;
            case ReplicaRequestKind.Fill or ReplicaRequestKind.Repair:
                return jobs.Respond(request);
            case ReplicaRequestKind.HintedRows:
                return HintedRowDelivery.Respond(replica, partition);
            case ReplicaRequestKind.List:
                return PartitionList.Respond(replica, request);
            case ReplicaRequestKind.AnnounceRetry:
                return ReplicaResponse.WithRecord(services.Local.Attempts.Announce(request.Record.Span));
            case ReplicaRequestKind.AcceptLoss:
                // An operator has accepted the loss of rows, so this replica counts for reads again.
                await replica
                    .ChangeTablesAsync(tables => tables.Has(table) ? tables.With(table, Completeness.Complete) : tables)
                    .ConfigureAwait(false);
                return ReplicaResponse.Stored;
            case ReplicaRequestKind.IsCaughtUp or ReplicaRequestKind.PrepareVoteChange:
                return RespondWhetherReady(request.Kind, table);
            default:
                throw new InvalidDataException($"a replica received a request of the unknown kind {request.Kind}");
        }
    }

    /// <summary>Returns the first keys of a range whose rows have several versions.</summary>
    private static ReplicaResponse ListConflicts(LocalReplica replica, in ReplicaRequest request, StorageKeyRange range)
    {
        // For a placed table, the request's argument is the number of its partitions.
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
        var isReady = false;
        if (services.Tables.Leaderless.Any(known => known.Created == newestTable))
        {
            isReady =
                kind == ReplicaRequestKind.IsCaughtUp
                    ? antiEntropy.IsCaughtUp(services.Gossip.Membership)
                    : transition.Prepare(services.Gossip.Membership);
        }

        // Start the comparisons that are due, because they make this replica ready. The response Same means yes.
        wakeMaintenance();
        return isReady ? ReplicaResponse.Same : ReplicaResponse.Reject(ReplicaRejection.NotYet);
    }
}
