using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class coordinates the requests for single rows of tables without a leader. This part has the steps that contact
/// other replicas. Every request starts with the read phase. A write continues with the write phase, and a read with
/// read repair, without which a later read could return an older value. <c>quorums</c> sends the requests of each step,
/// and counts the responses.
/// <para>
/// A record is the stored form of a row. A sloppy request makes do with fewer replicas than its quorum if the others
/// are unreachable. In a table that only some members store (a placed one), it may also use other members, the
/// stand-ins.
/// </para>
/// </content>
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
        // The reservation remembers the longest record that did not fit, so the next AcquireAsync waits for more.
        while (await reservation.AcquireAsync(cancellation))
        {
            var records = await quorums.ReadAsync(replica, storageKey, options, isWrite, reservation, cancellation);

            // Each replica's record must have fitted, and so must their merge, which can be longer than any of them.
            var hasEachRecordFitted = !reservation.IsTooSmall;
            if (hasEachRecordFitted && reservation.TryCover(records.MergedRecord.Length))
            {
                ChargeCaller(options, records.MergedRecord.Length);
                return records;
            }
        }

        return null;
    }

    /// <summary>Counts a record against the client's work limits, as rewritten or as read.</summary>
    private static void ChargeCaller(in RowOptions options, int recordLength)
    {
        if (options.RewritesRecord)
        {
            options.Meter?.ChargeRows(read: 0, rewritten: recordLength);
        }
        else
        {
            options.Meter?.ChargeRows(read: recordLength, rewritten: 0);
        }
    }

    /// <summary>
    /// Reads the row from all reachable replicas, for a client that has seen writes which the quorum lacks. It returns
    /// the merge of that with <paramref name="records"/>; null if the merge can't be decoded. It does not wait for more
    /// memory, as <c>ReadQuorumAsync</c> does: the caller rejects the request if the writes stay missing.
    /// </summary>
    private async ValueTask<RowVersions?> ReadAllReplicasAsync(
        LocalReplica replica,
        byte[] storageKey,
        QuorumRecords records,
        RecordReservation reservation,
        CancellationToken cancellation
    )
    {
        var all = await quorums.ReadAsync(
            replica,
            storageKey,
            new RowOptions(R: RowOptions.All, Sloppy: true),
            isWrite: false,
            reservation,
            cancellation
        );
        return ReplicaRecord.TryRead(ReplicaRecord.Merge(records.MergedRecord, all.MergedRecord));
    }

    /// <summary>
    /// The write phase: sends a row's new record to the replicas, and waits for a quorum. <paramref name="readPhase"/>
    /// is the result of the read on which that record is based.
    /// </summary>
    private async ValueTask<WritePhaseResult> WriteQuorumAsync(
        Table table,
        byte[] storageKey,
        ReadOnlyMemory<byte> record,
        QuorumRecords readPhase,
        RowOptions options,
        CancellationToken cancellation
    )
    {
        var replica = services.Local.Open();

        // A sweep removes old tombstones, and the generation counts the sweeps. Replicas reject a write whose read
        // phase is from too old a generation, because what it read may have been deleted, and the tombstone removed.
        var request = ReplicaRequest.Write(storageKey, record, readPhase.ReadAt);
        var result = await WriteNewRecordAsync(replica, request, options, cancellation);
        var quorum = result.Quorum;
        if (MayBeOnlyOnDepartingVoter(result))
        {
            var acknowledged = await WriteToSecondReplicaAsync(replica, request, cancellation);
            result = new QuorumWriteResult(quorum, acknowledged, IsReached: acknowledged >= quorum.Needed);
        }

        if (MayHaveFollowedDrop(table, result))
        {
            // Count no replica, so that the client is told that the outcome is unknown.
            result = new QuorumWriteResult(quorum, Acknowledged: 0, IsReached: false);
        }

        return Summarize(readPhase, result);
    }

    /// <summary>
    /// Whether the write may have come after the drop of its table, and so must not be acknowledged. For example, a
    /// table is dropped, and only C has not heard of that. C accepts a write with w=1, which nobody can ever read. A
    /// write that a majority has accepted is safe, because a drop is confirmed only once a majority rejects the table.
    /// </summary>
    private bool MayHaveFollowedDrop(Table table, in QuorumWriteResult result) =>
        result.Acknowledged < result.Quorum.ReplicaSet.Majority && services.Tables.IsDropped(table.Created);

    /// <summary>Sends a client's write to all replicas. Unlike a repair, it skips none as up to date.</summary>
    private ValueTask<QuorumWriteResult> WriteNewRecordAsync(
        LocalReplica replica,
        ReplicaRequest request,
        RowOptions options,
        CancellationToken cancellation
    ) => quorums.WriteAsync(replica, request, options, read: null, cancellation);

    /// <summary>
    /// Whether only one disk has a write, and that may be this node's, which is about to stop being a replica.
    /// </summary>
    /// <remarks>
    /// A table that is not placed is stored by the voters. Before the leader removes a voter, that node copies its rows
    /// to the others (<see cref="VoteTransition"/>). Example: the copy has reached the key m, and a write with w=1
    /// stores the key c only here. The copy would miss that row, and nobody reads this node afterwards.
    /// </remarks>
    private bool MayBeOnlyOnDepartingVoter(in QuorumWriteResult result)
    {
        var isReplicaAsVoter = result.Quorum.ReplicaSet is { IncludesThisNode: true, IsPlaced: false };
        return result.Acknowledged == 1 && isReplicaAsVoter && voteTransition.IsPending(services.Gossip.Membership);
    }

    /// <summary>
    /// Repeats the write with w=2 if a second replica is reachable, so that the row survives this node's removal.
    /// Returns how many replicas have it.
    /// </summary>
    private async ValueTask<int> WriteToSecondReplicaAsync(
        LocalReplica replica,
        ReplicaRequest request,
        CancellationToken cancellation
    )
    {
        var twoIfReachable = new RowOptions(W: 2, Sloppy: true);
        var result = await WriteNewRecordAsync(replica, request, twoIfReachable, cancellation);
        if (result.Acknowledged < 2)
        {
            // Make the copy of this node's rows start over, so that it includes this row. Until it ends, the node keeps
            // its vote.
            voteTransition.Reset();
        }

        // One replica has stored the first write, even if none has acknowledged this one.
        return Math.Max(result.Acknowledged, 1);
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
        var mustWait = MustAwaitRepair(records);
        var write = ReplicaRequest.Write(storageKey, records.MergedRecord, records.ReadAt);

        // These options have no w, so the repair needs a majority. The replicas that have returned the merged record
        // count toward it, and are sent nothing.
        var options = new RowOptions(Sloppy: records.Quorum.IsSloppy);
        if (!mustWait)
        {
            // A cancelled token ends only the wait, so the repair continues in the background.
            var noWait = new CancellationToken(canceled: true);
            await quorums.WriteAsync(replica, write, options, read: records, noWait);
            return null;
        }

        var result = await quorums.WriteAsync(replica, write, options, read: records, cancellation);
        if (!result.MayAcknowledge && !cancellation.IsCancellationRequested)
        {
            // Replicas that are short of disk space may have rejected it. Try once more, with a flag that makes them
            // accept it because a read is waiting.
            result = await quorums.WriteAsync(replica, write.AwaitedByRead(), options, read: records, cancellation);
        }

        return result.MayAcknowledge ? null : TooFew(result.Acknowledged, result.Quorum);
    }

    /// <summary>
    /// Only a majority read waits for its repair, because only it promises that later reads are as new. A read that
    /// used a stand-in's record promises nothing, because stand-ins are read only when too few replicas respond.
    /// </summary>
    private static bool MustAwaitRepair(QuorumRecords records) =>
        records.Quorum.Needed >= records.Quorum.ReplicaSet.Majority && !records.HasStandInRecord;

    /// <summary>The result of the write phase.</summary>
    /// <param name="Unconfirmed">The error if too few replicas have stored the record; otherwise null.</param>
    /// <param name="HadFullQuorums">False if a sloppy request made do with fewer replicas in either phase.</param>
    private readonly record struct WritePhaseResult(
        RowOutcome? Unconfirmed,
        ReplicaCount Replicas,
        bool HadFullQuorums
    );
}
