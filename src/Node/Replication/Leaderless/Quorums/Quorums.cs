using System.Numerics;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The result of writing a record to a quorum.</summary>
/// <param name="Quorum">The quorum that was required.</param>
/// <param name="Acknowledged">How many owners have stored it.</param>
/// <param name="IsReached">Whether those are the quorum.</param>
/// <param name="StandIns">How many stand-ins have stored it.</param>
internal readonly record struct QuorumWriteResult(Quorum Quorum, int Acknowledged, bool IsReached, int StandIns = 0)
{
    /// <summary>
    /// Whether the write can be acknowledged: it has its quorum, or it is sloppy and at least one disk has it.
    /// </summary>
    public bool IsMet => IsReached || (Quorum.IsSloppy && Acknowledged + StandIns > 0);
}

/// <summary>
/// The two quorum phases from which <see cref="LeaderlessRows"/> builds its requests: reading a row's records from the
/// replicas, and writing a record to them. A phase starts over if the partition's owners changed while it ran. A sloppy
/// request to a placed table turns to <see cref="StandIns"/> when owners are unreachable. A write leaves a hint for
/// each replica that misses it, and is reported to <see cref="IsolatedWrites"/> if it reaches no majority.
/// </summary>
internal sealed class Quorums(LeaderlessServices services, HintedHandoff handOff)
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
            var generation = services.Gossip.State.Generation;
            var replicaSet = services.ReplicasOf(partition);
            var quorum = isWrite
                ? options.QuorumOf(replicaSet, isWrite).AtMostMajority
                : options.QuorumOf(replicaSet, isWrite);

            // The local replica counts if it is complete enough for this quorum. For a write that needs less than a
            // majority, even a replica that is being refilled counts. Such a write can miss earlier writes anyway, and
            // relies on its clock to be ordered after them.
            var localCounts =
                replicaSet.LocalIndex >= 0
                && (
                    quorum.Trusts(replica.Tables.CompletenessOf(partition))
                    || (isWrite && quorum.Needed < replicaSet.Majority)
                );
            var localRecord = replica.Find(storageKey);
            // Record that this attempt of a write has read the row. That fails if its client has already retried the
            // write.
            var isSuperseded =
                options.Attempt is { } attempt && !services.Local.Attempts.TryRecordRead(attempt, localRecord.Span);
            ReadOnlyMemory<byte>?[] records;
            if (localCounts && quorum.IsReachedBy(1ul << replicaSet.LocalIndex))
            {
                // The local replica alone is the quorum.
                records = new ReadOnlyMemory<byte>?[replicaSet.Nodes.Length];
                records[replicaSet.LocalIndex] = localRecord;
            }
            else
            {
                var read = ReplicaRequest.Read(storageKey, localRecord) with { Record = options.Attempt?.Encode() };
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
            // Start over if the owners changed meanwhile, or if a tombstone that covers these records may have been
            // forgotten.
            if (services.ReplicasOf(partition).Version == replicaSet.Version && !services.Gossip.IsOutdated(generation))
            {
                var needsStandIns = quorum.IsSloppy && replicaSet.IsPlaced && collected.Responded < quorum.Needed;
                if (!needsStandIns || reservation.IsTooSmall || isSuperseded)
                {
                    return collected;
                }

                return await AddStandInRecordsAsync(replica, storageKey, collected, isWrite, reservation, cancellation)
                    .ConfigureAwait(false);
            }
        }
    }

    /// <summary>Sends a record to all replicas, and waits until enough have stored it.</summary>
    /// <param name="replica">This node's replica.</param>
    /// <param name="write">The record to merge.</param>
    /// <param name="options">How many must have it on their disks.</param>
    /// <param name="read">The read that is being repaired; null for a new version.</param>
    /// <param name="cancellation">Cancels the wait, but not the writes.</param>
    public async ValueTask<QuorumWriteResult> WriteAsync(
        LocalReplica replica,
        ReplicaRequest write,
        RowOptions options,
        QuorumRecords? read,
        CancellationToken cancellation
    )
    {
        var partition = StorageKeys.PartitionOf(write.StorageKey);
        if (replica.IsBacklogged)
        {
            // Backpressure: the other replicas may be enough for a response, and then nothing else limits the queue of
            // a slow local disk.
            var drained = replica.DrainAsync().WaitAsync(cancellation);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (drained.IsCanceled)
            {
                // In the disk's queue, the record would outlive the request and its memory reservation.
                return new QuorumWriteResult(
                    options.QuorumOf(services.ReplicasOf(partition), isWrite: true),
                    0,
                    IsReached: false
                );
            }
        }

        while (true)
        {
            var quorum = options.QuorumOf(services.ReplicasOf(partition), isWrite: true);
            var round = new WriteRound(quorum, write, services, handOff, isNewWrite: read is null);

            // The read's records are by replica index, so they apply only while the owners are the same.
            var sameOwnersRead = read?.Quorum.ReplicaSet.Version == quorum.ReplicaSet.Version ? read : null;
            SendToReplicas(round, quorum, replica, write, sameOwnersRead);
            using (round.CompleteOnCancellation(cancellation))
            {
                await round.Task.ConfigureAwait(false);
            }

            // Responses count only for the owners under which they were requested. Repeating the write is safe, because
            // merging is idempotent.
            var succeeded = round.Succeeded;
            var unreachable = round.Unreachable & quorum.ReplicaSet.Current;
            if (services.ReplicasOf(partition).Version != quorum.ReplicaSet.Version)
            {
                continue;
            }

            // During a move, Count can return 0 although one disk has the write, because the other set of owners lacks
            // its quorum. A sloppy write needs only one disk, so it counts at least 1.
            var acknowledged = Math.Max(quorum.Count(succeeded), quorum.IsSloppy && succeeded != 0 ? 1 : 0);
            var result = new QuorumWriteResult(quorum, acknowledged, quorum.IsReachedBy(succeeded));
#if CHAOS
            if (
                quorum.ReplicaSet.IsPlaced
                && !result.IsReached
                && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StandInCountsStrictly)
            )
            {
                acknowledged += await _standIns
                    .WriteAsync(write, quorum.ReplicaSet, 0, quorum.Needed - acknowledged, cancellation)
                    .ConfigureAwait(false);
                return new QuorumWriteResult(quorum, acknowledged, acknowledged >= quorum.Needed);
            }
#endif

            // Stand-ins replace unreachable owners, but only for a new sloppy write to a placed table.
            var mayUseStandIns = quorum.IsSloppy && quorum.ReplicaSet.IsPlaced && read is null;
            if (!mayUseStandIns || (unreachable == 0 && result.IsReached))
            {
                return result;
            }

            var standIns = await _standIns
                .WriteAsync(
                    write,
                    quorum.ReplicaSet,
                    BitOperations.PopCount(unreachable),
                    quorum.Needed - acknowledged,
                    cancellation
                )
                .ConfigureAwait(false);
            services.Metrics.StandInWrites.Add(standIns);
            return result with { StandIns = standIns };
        }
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
        var canContinue = isWrite || collected.IsEnough;
        var found = await _standIns
            .FindAsync(storageKey, collected.Quorum.ReplicaSet, canContinue, cancellation)
            .ConfigureAwait(false);
        found.ForEach(collected.AddStandInRecord);
        if (canContinue || collected.IsEnough)
        {
            return collected;
        }

        // No stand-in has the row, and the owners may only have seemed down, so wait for one of them.
        var last = await ReadAsync(replica, storageKey, new RowOptions(R: 1), isWrite, reservation, cancellation)
            .ConfigureAwait(false);
        return last.IsEnough ? last : collected;
    }

    /// <summary>
    /// Sends a write to each replica. One that <paramref name="read"/> found up to date counts as acknowledged instead.
    /// </summary>
    private void SendToReplicas(
        WriteRound round,
        Quorum quorum,
        LocalReplica replica,
        ReplicaRequest write,
        QuorumRecords? read
    )
    {
        var replicaSet = quorum.ReplicaSet;
        // Write locally first: a hint, or a node that is refilling its disk, must find the record here.
        if (replicaSet.LocalIndex >= 0 && read?.IsUpToDate(replicaSet.LocalIndex) == true)
        {
            round.OnResponse(replicaSet.LocalIndex, isDone: true);
        }
        else if (replicaSet.LocalIndex >= 0)
        {
            var merge = services.PrepareMerge(write);
            replica.Write(
                merge.Write,
                isWritten => round.OnResponse(replicaSet.LocalIndex, isWritten && merge.Response.IsAccepted),
                write.Length
            );
        }

        // Only as many writes as the quorum needs are sent at once; all of them while the partition moves. The others
        // may wait briefly, to share a frame.
        var neededFromOthers = quorum.Needed - (replicaSet.LocalIndex < 0 ? 0 : 1);
        var urgentLeft = replicaSet.IsMoving ? replicaSet.Nodes.Length : neededFromOthers;
        foreach (var at in services.Peers.OrderByPreference(replicaSet, PeerChannel.CopyWrites))
        {
            if (read?.IsUpToDate(at) == true)
            {
                round.OnResponse(at, isDone: true);
            }
            else
            {
                services
                    .Peers.QueueTo(replicaSet.Nodes[at], PeerChannel.CopyWrites)
                    .Submit(write, round, at, isUrgent: urgentLeft-- > 0);
                // A sloppy write does not wait for a node that reads have found to be down. Its read phase may already
                // have waited for that node once.
                round.OnDelay(
                    at,
                    isDown: quorum.IsSloppy
                        && services.Peers.QueueTo(replicaSet.Nodes[at], PeerChannel.CopyReads).IsDown
                );
            }
        }
    }

    /// <summary>
    /// Collects the acknowledgements of one write, and leaves a hint for each replica that fails. With w=1 it waits for
    /// the local disk, so that r=1 on this node returns the write. <paramref name="isNewWrite"/> is false for a read
    /// repair, which is neither timed nor tracked as an isolated write.
    /// </summary>
    private sealed class WriteRound(
        Quorum quorum,
        ReplicaRequest write,
        LeaderlessServices services,
        HintedHandoff handOff,
        bool isNewWrite
    ) : QuorumRound(quorum, quorum.Needed == 1 ? quorum.ReplicaSet.LocalIndex : -1)
    {
        private readonly long _startedAt = services.Clock.Now;
        private long _firstAcknowledgedAt;
        private int _failed;

        public override void OnResponse(int replicaIndex, ReplicaResponse? response)
        {
            if (response is { IsAccepted: true } acknowledgement)
            {
                OnResponse(replicaIndex, Quorum.ReplicaSet.IsFromExpectedDisk(replicaIndex, acknowledgement));
                return;
            }

            handOff.AddHint(
                Quorum.ReplicaSet.Nodes[replicaIndex],
                write,
                isStoredLocally: Quorum.ReplicaSet.LocalIndex >= 0
            );
            var isCounted = false;
#if CHAOS
            isCounted = StateMachine.Mutant.Is(StateMachine.Mutant.HintsCountAsDisks);
#endif
            OnResponse(replicaIndex, isCounted);
        }

        public void OnResponse(int replica, bool isDone)
        {
            if (isDone)
            {
                Interlocked.CompareExchange(ref _firstAcknowledgedAt, services.Time.GetTimestamp(), 0);
            }

            if (!isDone && isNewWrite)
            {
                RecordFailure();
            }

            var succeeded = Count(replica, isDone);
            if (succeeded == Quorum.ReplicaSet.Majority)
            {
                // A majority still has the table, so this node's earlier writes without a majority preceded any drop.
                services.Isolated.ConfirmTableExisted(StorageKeys.TableOf(write.StorageKey), _startedAt);
            }

            if (succeeded == Quorum.ReplicaSet.Nodes.Length && isNewWrite)
            {
                services.Metrics.OnWriteReplicated?.Invoke(services.Time.GetElapsedTime(_firstAcknowledgedAt));
            }
        }

        /// <summary>
        /// Counts a failed replica. Once a majority is out of reach for a write that is acknowledged without one, it is
        /// tracked, so that its row is saved if the table turns out to have been dropped.
        /// </summary>
        private void RecordFailure()
        {
            var replicaSet = Quorum.ReplicaSet;
            var needsMajority = !Quorum.IsSloppy && Quorum.Needed >= replicaSet.Majority;
            var failuresThatPreventMajority = replicaSet.Nodes.Length - replicaSet.Majority + 1;
            if (!needsMajority && Interlocked.Increment(ref _failed) == failuresThatPreventMajority)
            {
                var stamp = Tombstones.Latest(ReplicaRecord.TryRead(write.Record)?.Seen ?? VersionVector.Empty);
                services.Isolated.Track(StorageKeys.TableOf(write.StorageKey), Math.Min(stamp, _startedAt));
            }
        }
    }
}
