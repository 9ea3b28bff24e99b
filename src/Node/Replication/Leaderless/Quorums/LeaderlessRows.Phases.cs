using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The steps that contact other replicas: the read phase, the write phase and read repair.</content>
internal sealed partial class LeaderlessRows
{
    /// <summary>
    /// Reads the row from a quorum, once there is memory for its records; null if the wait for memory times out.
    /// </summary>
    private async ValueTask<QuorumRecords?> ReadQuorumAsync(
        LocalReplica replica,
        byte[] storageKey,
        RowOptions options,
        bool isWrite,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        // If a replica's record is larger than the reservation, wait for more memory and read again.
        while (await reservation.AcquireAsync(cancellation).ConfigureAwait(false))
        {
            var records = await quorums
                .ReadAsync(replica, storageKey, options, isWrite, reservation, cancellation)
                .ConfigureAwait(false);
            if (!reservation.IsTooSmall && reservation.TryCover(records.MergedRecord.Length))
            {
                var length = records.MergedRecord.Length;
                options.Meter?.ChargeRows(options.RewritesRecord ? 0 : length, options.RewritesRecord ? length : 0);
                return records;
            }
        }

        return null;
    }

    /// <summary>
    /// Reads the row from all reachable replicas, for a client that has seen writes which the quorum lacks. It returns
    /// the merge of that with <paramref name="records"/>; null if the merge can't be decoded.
    /// </summary>
    private async ValueTask<RowVersions?> ReadAllReplicasAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        var all = await quorums
            .ReadAsync(
                replica,
                storageKey,
                new RowOptions(R: RowOptions.All, Sloppy: true),
                isWrite: false,
                reservation,
                cancellation
            )
            .ConfigureAwait(false);
        return ReplicaRecord.TryRead(ReplicaRecord.Merge(records.MergedRecord, all.MergedRecord));
    }

    /// <summary>The write phase: sends a row's new record to the replicas, and waits for a quorum.</summary>
    private async ValueTask<WritePhaseResult> WriteQuorumAsync(
        Table table,
        byte[] storageKey,
        ReadOnlyMemory<byte> record,
        QuorumRecords records,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        // The write names the generation of its read phase, so that replicas can reject a record which is older than
        // the tombstones that they have removed since.
        var replica = services.Local.Open();
        var request = ReplicaRequest.Write(storageKey, record, records.Generation);
        var result = await quorums
            .WriteAsync(replica, request, options, read: null, cancellation)
            .ConfigureAwait(false);
        var quorum = result.Quorum;
        if (MayBeOnlyOnDepartingVoter(result))
        {
            var acknowledged = await WriteToSecondReplicaAsync(replica, request, cancellation).ConfigureAwait(false);
            result = new QuorumWriteResult(quorum, acknowledged, IsReached: acknowledged >= quorum.Needed);
        }

        if (result.Acknowledged < quorum.ReplicaSet.Majority && services.Tables.IsDropped(table.Created))
        {
            // The table is dropped, and no majority has the write. The drop may have come first, and the replicas that
            // accepted the write may not have known of it yet. So report the write as unconfirmed.
            result = new QuorumWriteResult(quorum, Acknowledged: 0, IsReached: false);
        }

        return Summarize(records, result);
    }

    /// <summary>
    /// Whether only one disk has a write, and that may be the disk of this node, whose vote the leader is about to
    /// remove. This concerns only tables that all voters store. <c>LocalIndex</c> is negative if this node is not among
    /// the table's replicas.
    /// </summary>
    private bool MayBeOnlyOnDepartingVoter(in QuorumWriteResult result) =>
        result.Acknowledged == 1
        && result.Quorum.ReplicaSet is { LocalIndex: >= 0, IsPlaced: false }
        && transition.IsPending(services.Gossip.Membership);

    /// <summary>
    /// Sends a write to a second replica, and returns how many have it. This node is about to lose its vote, so the
    /// write must not stay only on its disk.
    /// </summary>
    private async ValueTask<int> WriteToSecondReplicaAsync(
        LocalReplica replica,
        ReplicaRequest request,
        CancellationToken cancellation
    )
    {
        var (_, acknowledged, _, _) = await quorums
            .WriteAsync(replica, request, new RowOptions(W: 2, Sloppy: true), read: null, cancellation)
            .ConfigureAwait(false);
        if (acknowledged < 2)
        {
            // The node must deliver its rows once more before it may lose its vote.
            transition.Reset();
        }

        // One replica has stored the first write, even if none has acknowledged this one.
        return Math.Max(acknowledged, 1);
    }

    /// <summary>Computes what the client is told about the replicas, from the results of both phases.</summary>
    private static WritePhaseResult Summarize(QuorumRecords read, in QuorumWriteResult written)
    {
        var total = written.Quorum.ReplicaSet.Replicas;
        var replicas = new ReplicaCount(Math.Min(written.Acknowledged + written.StandIns, total), total)
        {
            StandIns = written.StandIns,
        };
        // A write may be acknowledged if it has its quorum, or if it is sloppy and at least one disk has it.
        return new WritePhaseResult(
            Unconfirmed: written.MayAcknowledge
                ? null
                : new RowOutcome.Unconfirmed(written.Acknowledged, written.Quorum.Needed, total),
            replicas,
            HadFullQuorums: written.IsReached && read.Responded >= read.Quorum.Needed
        );
    }

    /// <summary>Read repair: writes the merge of the records that were read to the replicas that lack it.</summary>
    /// <remarks>
    /// A majority read waits for the repair. For example, an unfinished write has reached only A. A read of A and B
    /// returns it. Without the repair, a later read of B and C would return the older value.
    /// </remarks>
    /// <returns>The error if the read had to wait and too few replicas stored the record; otherwise null.</returns>
    private async ValueTask<RowOutcome?> ReadRepairAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        CancellationToken cancellation
    )
    {
        if (records.AreAllUpToDate)
        {
            return null;
        }

        services.Metrics.ReadRepairs.Add();
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.ReadWithoutWriteBack))
        {
            return null;
        }

#endif
        // A read of less than a majority makes no such promise. Nor does one with a record from a stand-in, because
        // stand-ins are read only when too few owners respond.
        var mustWait = records.Quorum.Needed >= records.Quorum.ReplicaSet.Majority && !records.HasStandInRecord;
        var write = ReplicaRequest.Write(storageKey, records.MergedRecord, records.Generation);
        var options = new RowOptions(Sloppy: records.Quorum.IsSloppy);
        // A cancelled token ends only the wait, so the repair then continues in the background.
        var endOfWait = mustWait ? cancellation : new CancellationToken(canceled: true);
        var result = await quorums.WriteAsync(replica, write, options, read: records, endOfWait).ConfigureAwait(false);
        if (mustWait && !result.MayAcknowledge && !cancellation.IsCancellationRequested)
        {
            // A replica with a low disk rejects repairs, unless it is told that a read waits for them.
            result = await quorums
                .WriteAsync(replica, write.AwaitedByRead(), options, read: records, cancellation)
                .ConfigureAwait(false);
        }

        return mustWait && !result.MayAcknowledge ? TooFew(result.Acknowledged, result.Quorum) : null;
    }

    /// <summary>The result of the write phase.</summary>
    /// <param name="Unconfirmed">The error if too few replicas have stored the record; otherwise null.</param>
    /// <param name="Replicas">How many have stored it.</param>
    /// <param name="HadFullQuorums">False if a sloppy request made do with fewer replicas in either phase.</param>
    private readonly record struct WritePhaseResult(
        RowOutcome? Unconfirmed,
        ReplicaCount Replicas,
        bool HadFullQuorums
    );
}
