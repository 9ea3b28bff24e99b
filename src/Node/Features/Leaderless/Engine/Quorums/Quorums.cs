using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The two quorum phases from which <see cref="LeaderlessRows"/> builds its requests: reading a row's records from the
/// replicas (this file), and writing a record to them (<c>Quorums.Write.cs</c>). Majorities overlap, so a read of a
/// majority finds every write that a majority has stored. That holds only among the same owners (the members that store
/// the row), so a phase starts over if they changed while it ran. A sloppy request makes do with fewer replicas than
/// its quorum if the others are unreachable. In a placed table, which only some members store, it then also turns to
/// other members (<see cref="StandIns"/>).
/// </summary>
/// <param name="handOff">Remembers the writes that a replica has missed, and sends them later.</param>
internal sealed partial class Quorums(LeaderlessServices services, HintedHandoff handOff)
{
    private readonly StandIns _standIns = new(services);

    /// <summary>Reads a row from a quorum.</summary>
    /// <param name="options">How many replicas must respond.</param>
    /// <param name="reservation">
    /// The memory for the records. If a record does not fit, the read ends early with <c>IsTooSmall</c> set, and the
    /// caller must reserve more and read again.
    /// </param>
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
            // Note the generation (the counter of the sweeps that remove tombstones) and the owners first, so that
            // MustReadAgain can tell if they have changed.
            var readAt = services.BeginRead();
            var replicaSet = services.ReplicasOf(partition);
            var quorum = ReadQuorumOf(replicaSet, options, isWrite);
            var countsLocalReplica = CountsLocalReplica(replica, partition, quorum, isWrite);
            var localRecord = replica.Find(storageKey);

            // A client may send a write several times. Each replica logs the attempts that read from it. TryRecordRead
            // fails if a later attempt is known already: this one is then superseded, and the caller rejects it.
            var isSuperseded =
                options.Attempt is { } attempt && !services.Local.Attempts.TryRecordRead(attempt, localRecord.Span);

            // One element for each replica; null for one that gave no response.
            ReadOnlyMemory<byte>?[] records;
            var isLocalReplicaEnough = countsLocalReplica && quorum.IsReachedBy(mask: 1ul << replicaSet.LocalIndex);
            if (isLocalReplicaEnough)
            {
                // The quorum is a single replica, as with r=1, so no request is sent.
                records = new ReadOnlyMemory<byte>?[replicaSet.Nodes.Length];
                records[replicaSet.LocalIndex] = localRecord;
            }
            else
            {
                var read = BuildReadRequest(storageKey, localRecord, options.Attempt);
                var round = new ReadRound(quorum, services.Peers, read, localRecord, reservation);
                round.Start(countsLocalReplica);
                using (round.CompleteOnCancellation(cancellation))
                {
                    await round.Task;
                }

                records = round.TakeRecords();
                isSuperseded |= round.IsSuperseded;
            }

            var collected = new QuorumRecords(quorum, readAt, records) { IsSuperseded = isSuperseded };
            if (MustReadAgain(partition, replicaSet, readAt.Generation))
            {
                continue;
            }

            // Stand-ins are not worth reading if the caller will read again with more memory, or reject the write.
            var needsStandIns = quorum.AllowsStandIns && collected.Responded < quorum.Needed;
            if (!needsStandIns || reservation.IsTooSmall || isSuperseded)
            {
                return collected;
            }

            return await AddStandInRecordsAsync(replica, storageKey, collected, isWrite, reservation, cancellation);
        }
    }

    /// <summary>
    /// Builds the request for the other replicas. It has the hash of the local record, so that a replica with the same
    /// one need not send it. Its payload field, <c>Record</c>, carries a write's attempt, which each replica logs.
    /// </summary>
    private static ReplicaRequest BuildReadRequest(
        byte[] storageKey,
        ReadOnlyMemory<byte> localRecord,
        WriteAttempt? attempt
    ) => ReplicaRequest.Read(storageKey, localRecord) with { Record = attempt?.Encode() };

    /// <summary>
    /// Whether a read's responses are void. If the owners have changed, those who responded may no longer be a quorum.
    /// If a sweep has removed tombstones meanwhile, a record from before such a delete could bring the row back.
    /// </summary>
    private bool MustReadAgain(long partition, ReplicaSet replicasAtStart, long generationAtStart) =>
        HaveOwnersChanged(partition, replicasAtStart) || services.Gossip.IsOutdated(generationAtStart);

    private bool HaveOwnersChanged(long partition, ReplicaSet replicasAtStart) =>
        services.ReplicasOf(partition).Version != replicasAtStart.Version;

    /// <summary>
    /// How many replicas must be read: r for a read, and w for a write, but no more than a majority. Any two majorities
    /// overlap, so even with w=all that finds every write which a majority has acknowledged.
    /// </summary>
    private static Quorum ReadQuorumOf(ReplicaSet replicaSet, RowOptions options, bool isWrite)
    {
        var requested = options.QuorumOf(replicaSet, isWrite);
        return isWrite ? requested.AtMostMajority() : requested;
    }

    /// <summary>
    /// Whether the local replica counts toward a quorum. Normally the quorum does not trust one that may lack writes,
    /// as after the loss of its disk.
    /// </summary>
    private static bool CountsLocalReplica(LocalReplica replica, long partition, Quorum quorum, bool isWrite)
    {
        if (!quorum.ReplicaSet.IncludesThisNode)
        {
            return false;
        }

        // For a write that needs less than a majority, even a replica that is being refilled counts. Such a write can
        // miss earlier writes anyway, and relies on its clock to be ordered after them.
        var isMinorityWrite = isWrite && quorum.Needed < quorum.ReplicaSet.Majority;
        return quorum.Trusts(replica.Tables.CompletenessOf(partition)) || isMinorityWrite;
    }

    /// <summary>
    /// Also reads from stand-ins, because a sloppy request has missed its quorum. A stand-in keeps the writes for an
    /// owner that is down, so it may have a newer record than the owners that have responded.
    /// </summary>
    /// <remarks>
    /// A sloppy read can make do with one owner's response, or one stand-in's record. It can't make do with stand-ins
    /// that lack the row, because they would lack it even if it existed.
    /// </remarks>
    private async ValueTask<QuorumRecords> AddStandInRecordsAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords collected,
        bool isWrite,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        // FindAsync waits for slow stand-ins only if the request can't do without them.
        var canDoWithoutStandIns = isWrite || collected.HasQuorumOrSloppyResponse;
        var found = await _standIns.FindAsync(
            storageKey,
            collected.Quorum.ReplicaSet,
            canDoWithoutStandIns,
            cancellation
        );
        found.ForEach(collected.AddStandInRecord);

        // HasQuorumOrSloppyResponse has become true if any stand-in had a record.
        if (canDoWithoutStandIns || collected.HasQuorumOrSloppyResponse)
        {
            return collected;
        }

        // This is a read that has nothing yet. It gave up on the owners because they seemed down, but one may be back.
        // So read again with r=1, which is not sloppy, and therefore waits for them.
        var fromOwner = await ReadAsync(replica, storageKey, new RowOptions(R: 1), isWrite, reservation, cancellation);
        return fromOwner.HasQuorumOrSloppyResponse ? fromOwner : collected;
    }
}
