using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The write phase of one request: collects the acknowledgements from a row's replicas, for <c>Quorums</c>. The base
/// class counts them, and completes the task on which the request waits.
/// </summary>
/// <remarks>
/// It has three more duties:
/// <list type="bullet">
/// <item>For a replica that rejects the write or does not respond, it leaves a hint: a note to send the row
/// later.</item>
/// <item>With w=1 it waits for the local replica (<c>requiredReplica</c>), so that a read with r=1 on this node finds
/// the write. If this node is no replica, <c>LocalIndex</c> is -1, and none is required.</item>
/// <item>It reports isolated writes: those that may be acknowledged without a majority. For example, this node is cut
/// off and accepts a put with w=1, after the others have dropped the table. <see cref="IsolatedWrites"/> saves such
/// rows to a file when the node learns of the drop.</item>
/// </list>
/// </remarks>
/// <param name="isNewWrite">False for a read repair, which is neither timed nor tracked as an isolated write.</param>
internal sealed class WriteRound(
    Quorum quorum,
    ReplicaRequest write,
    LeaderlessServices services,
    HintedHandoff handOff,
    bool isNewWrite
) : QuorumRound(quorum, requiredReplica: quorum.Needed == 1 ? quorum.ReplicaSet.LocalIndex : QuorumRound.NoReplica)
{
    // In microseconds since 1970, like the times of stamps.
    private readonly long _startedAt = services.Clock.Now;

    // A timestamp of the monotonic clock; 0 until the first acknowledgement.
    private long _firstAcknowledgedAt;
    private int _failedReplicas;

    /// <summary>Receives a replica's response; null if none will come.</summary>
    public override void OnResponse(int replicaIndex, ReplicaResponse? response)
    {
        if (response is { IsAccepted: true } acknowledgement)
        {
            // In a placed table, a node that has lost its disk responds with another disk id, and does not count.
            OnResult(replicaIndex, Quorum.ReplicaSet.IsFromExpectedDisk(replicaIndex, acknowledgement));
            return;
        }

        // The hint is only a key, and the row is read from the local replica when it is sent. So if this node is no
        // replica of the row, AddHint also stores the row here.
        handOff.AddHint(
            Quorum.ReplicaSet.Nodes[replicaIndex],
            write,
            isStoredLocally: Quorum.ReplicaSet.IncludesThisNode
        );
        // A hint is no disk, so it does not count toward the quorum.
        var isCounted = false;
#if CHAOS
        // A deliberate bug, which the chaos tests must detect.
        isCounted = StateMachine.Mutant.Is(StateMachine.Mutant.HintsCountAsDisks);
#endif
        OnResult(replicaIndex, isCounted);
    }

    /// <summary>
    /// Counts whether a replica has the record on its disk. <c>Quorums</c> calls this directly for the replicas that
    /// get no request: the local one, and those that a read has found up to date.
    /// </summary>
    public void OnResult(int replicaIndex, bool isStored)
    {
        if (isStored)
        {
            Interlocked.CompareExchange(ref _firstAcknowledgedAt, services.Time.GetTimestamp(), 0);
        }
        else if (isNewWrite)
        {
            RecordFailure();
        }

        // Count completes the round once the quorum is reached. It returns 1 for the first replica that succeeds, 2 for
        // the second, and so on, and 0 for a failure. So each branch below runs at most once.
        var succeeded = Count(replicaIndex, isStored);
        if (succeeded == Quorum.ReplicaSet.Majority)
        {
            // A majority had not dropped the table when this write started. So no earlier isolated write came after a
            // drop, and none needs to be saved.
            services.Isolated.ConfirmTableExisted(StorageKeys.TableOf(write.StorageKey), _startedAt);
        }

        if (succeeded == Quorum.ReplicaSet.Nodes.Length && isNewWrite)
        {
            // Measure how long the last replica lagged behind the first.
            services.Metrics.OnWriteReplicated?.Invoke(services.Time.GetElapsedTime(_firstAcknowledgedAt));
        }
    }

    /// <summary>Counts a failed replica, and reports the write as isolated once it can't reach a majority.</summary>
    private void RecordFailure()
    {
        // A write that requires a majority is not acknowledged without one, so it is never isolated.
        if (Quorum.RequiresMajority)
        {
            return;
        }

        // With 5 replicas, a majority is 3, so the third failure rules it out.
        var replicaSet = Quorum.ReplicaSet;
        var failuresThatPreventMajority = replicaSet.Nodes.Length - replicaSet.Majority + 1;
        if (Interlocked.Increment(ref _failedReplicas) == failuresThatPreventMajority)
        {
            // The write's stamp is the latest time in its record's version vector (Seen).
            var writtenAt = Tombstones.Latest(ReplicaRecord.TryRead(write.Record)?.Seen ?? VersionVector.Empty);
            services.Isolated.Track(StorageKeys.TableOf(write.StorageKey), writtenAt, _startedAt);
        }
    }
}
