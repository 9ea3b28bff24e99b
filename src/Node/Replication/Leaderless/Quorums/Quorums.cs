using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The two quorum phases from which <see cref="LeaderlessRows"/> builds its requests: reading a row's records from the
/// replicas (this file), and writing a record to them (<c>Quorums.Write.cs</c>). A phase starts over if the row's
/// owners, the members that store it, changed while it ran. A sloppy request to a placed table turns to
/// <see cref="StandIns"/> when owners are unreachable.
/// </summary>
internal sealed partial class Quorums(LeaderlessServices services, HintedHandoff handOff)
{
    private readonly StandIns _standIns = new(services);

    /// <summary>Reads a row from a quorum.</summary>
    /// <param name="replica">This node's replica.</param>
    /// <param name="storageKey">The row's storage key.</param>
    /// <param name="options">How many replicas must respond.</param>
    /// <param name="isWrite">Whether this is the first phase of a write, for which a majority is always enough.</param>
    /// <param name="reservation">The memory for the records. The wait ends when that is too small.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The records of those that responded: fewer than needed if the others are unreachable.</returns>
    public async ValueTask<QuorumRecords> ReadAsync(
        LocalReplica replica,
        byte[] storageKey,
        RowOptions options,
        bool isWrite,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        var partition = StorageKeys.PartitionOf(storageKey);
        while (true)
        {
            // The generation is noted before the read, so that a tombstone sweep during it can be detected below.
            var generation = services.Gossip.State.Generation;
            var replicaSet = services.ReplicasOf(partition);
            var quorum = isWrite
                ? options.QuorumOf(replicaSet, isWrite).AtMostMajority
                : options.QuorumOf(replicaSet, isWrite);
            var localCounts = CountsLocalReplica(replica, partition, quorum, isWrite);
            var localRecord = replica.Find(storageKey);

            // Record that this attempt of a write has read the row. That fails if its client has already retried the
            // write.
            var isSuperseded =
                options.Attempt is { } attempt && !services.Local.Attempts.TryRecordRead(attempt, localRecord.Span);
            ReadOnlyMemory<byte>?[] records;
            if (localCounts && quorum.IsReachedBy(mask: 1ul << replicaSet.LocalIndex))
            {
                // The local replica alone is the quorum. The array has one element for each replica, and null for one
                // that gave no response.
                records = new ReadOnlyMemory<byte>?[replicaSet.Nodes.Length];
                records[replicaSet.LocalIndex] = localRecord;
            }
            else
            {
                // A read has no record to send, so that field carries the write's attempt, which the other replicas
                // then record too.
                var read = ReplicaRequest.Read(storageKey, localRecord) with
                {
                    Record = options.Attempt?.Encode(),
                };
                var round = new ReadRound(quorum, services.Peers, read, localRecord, reservation);
                round.Start(localCounts);
                using (round.CompleteOnCancellation(cancellation))
                {
                    await round.Task.ConfigureAwait(false);
                }

                records = round.TakeRecords();
                isSuperseded |= round.IsSuperseded;
            }

            var collected = new QuorumRecords(quorum, generation, records) { IsSuperseded = isSuperseded };
            // Start over if the owners changed meanwhile, or if a sweep has removed tombstones since the read started.
            // A record from before such a delete could bring the row back.
            if (services.ReplicasOf(partition).Version != replicaSet.Version || services.Gossip.IsOutdated(generation))
            {
                continue;
            }

            // Stand-ins are not worth reading if the caller will read again with more memory, or reject the write.
            var needsStandIns = quorum.IsSloppy && replicaSet.IsPlaced && collected.Responded < quorum.Needed;
            if (!needsStandIns || reservation.IsTooSmall || isSuperseded)
            {
                return collected;
            }

            return await AddStandInRecordsAsync(replica, storageKey, collected, isWrite, reservation, cancellation)
                .ConfigureAwait(false);
        }
    }

    /// <summary>Whether the local replica is complete enough to count toward a quorum.</summary>
    private static bool CountsLocalReplica(LocalReplica replica, long partition, Quorum quorum, bool isWrite)
    {
        // This node is not one of the row's replicas.
        if (quorum.ReplicaSet.LocalIndex < 0)
        {
            return false;
        }

        // For a write that needs less than a majority, even a replica that is being refilled counts. Such a write can
        // miss earlier writes anyway, and relies on its clock to be ordered after them.
        var isMinorityWrite = isWrite && quorum.Needed < quorum.ReplicaSet.Majority;
        return quorum.Trusts(replica.Tables.CompletenessOf(partition)) || isMinorityWrite;
    }

    /// <summary>Also reads from stand-ins, because too few owners have responded to a sloppy request.</summary>
    private async ValueTask<QuorumRecords> AddStandInRecordsAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords collected,
        bool isWrite,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        // A write can do without a record, and a sloppy read can do with one owner's (MayContinue). Neither then waits
        // for slow stand-ins.
        var canContinue = isWrite || collected.MayContinue;
        var found = await _standIns
            .FindAsync(storageKey, collected.Quorum.ReplicaSet, canContinue, cancellation)
            .ConfigureAwait(false);
        found.ForEach(collected.AddStandInRecord);

        // MayContinue is checked again, because a stand-in's record also makes it true.
        if (canContinue || collected.MayContinue)
        {
            return collected;
        }

        // No stand-in has the row, and the owners may only have seemed down, so wait for one of them.
        var fromOwner = await ReadAsync(replica, storageKey, new RowOptions(R: 1), isWrite, reservation, cancellation)
            .ConfigureAwait(false);
        return fromOwner.MayContinue ? fromOwner : collected;
    }
}
