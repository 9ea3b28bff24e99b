using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Collects the acknowledgements of one write to a row's replicas. For each replica that fails it leaves a hint: a
/// reminder to send it the row later. With w=1 it waits for the local disk, so that r=1 on this node returns the write.
/// </summary>
/// <param name="quorum">The quorum that is required.</param>
/// <param name="write">The request that the replicas get.</param>
/// <param name="services">The shared services.</param>
/// <param name="handOff">Stores and delivers the hints.</param>
/// <param name="isNewWrite">False for a read repair, which is neither timed nor tracked as an isolated write.</param>
internal sealed class WriteRound(
    Quorum quorum,
    ReplicaRequest write,
    LeaderlessServices services,
    HintedHandoff handOff,
    bool isNewWrite
) : QuorumRound(quorum, quorum.Needed == 1 ? quorum.ReplicaSet.LocalIndex : QuorumRound.NoReplica)
{
    // In microseconds since 1970, like the times of stamps.
    private readonly long _startedAt = services.Clock.Now;

    // A timestamp; 0 until the first acknowledgement.
    private long _firstAcknowledgedAt;
    private int _failed;

    /// <summary>Receives a replica's response; null if none will come.</summary>
    public override void OnResponse(int replicaIndex, ReplicaResponse? response)
    {
        if (response is { IsAccepted: true } acknowledgement)
        {
            // It counts only if the node still has the disk that owns the row.
            OnResult(replicaIndex, Quorum.ReplicaSet.IsFromExpectedDisk(replicaIndex, acknowledgement));
            return;
        }

        // The hint is only a key. If this node is no replica of the row, it also stores the row, to send it later.
        handOff.AddHint(
            Quorum.ReplicaSet.Nodes[replicaIndex],
            write,
            isStoredLocally: Quorum.ReplicaSet.LocalIndex >= 0
        );
        // A hint is no disk, so it does not count toward the quorum.
        var isCounted = false;
#if CHAOS
        isCounted = StateMachine.Mutant.Is(StateMachine.Mutant.HintsCountAsDisks);
#endif
        OnResult(replicaIndex, isCounted);
    }

    /// <summary>Counts whether a replica has the record on its disk.</summary>
    public void OnResult(int replicaIndex, bool isStored)
    {
        if (isStored)
        {
            Interlocked.CompareExchange(ref _firstAcknowledgedAt, services.Time.GetTimestamp(), 0);
        }

        if (!isStored && isNewWrite)
        {
            RecordFailure();
        }

        // The number of successes so far, or 0 after a failure. So each branch below runs at most once.
        var succeeded = Count(replicaIndex, isStored);
        if (succeeded == Quorum.ReplicaSet.Majority)
        {
            // A majority still has the table, so this node's earlier isolated writes came before any drop, and need no
            // longer be tracked.
            services.Isolated.ConfirmTableExisted(StorageKeys.TableOf(write.StorageKey), _startedAt);
        }

        if (succeeded == Quorum.ReplicaSet.Nodes.Length && isNewWrite)
        {
            // Measure how long the last replica lagged behind the first.
            services.Metrics.OnWriteReplicated?.Invoke(services.Time.GetElapsedTime(_firstAcknowledgedAt));
        }
    }

    /// <summary>
    /// Counts a failed replica, and detects an isolated write: one that may be acknowledged although it reaches no
    /// majority. The majority may have dropped the table meanwhile, and <see cref="IsolatedWrites"/> then saves the row
    /// to a file.
    /// </summary>
    private void RecordFailure()
    {
        var replicaSet = Quorum.ReplicaSet;
        var needsMajority = !Quorum.IsSloppy && Quorum.Needed >= replicaSet.Majority;
        var failuresThatPreventMajority = replicaSet.Nodes.Length - replicaSet.Majority + 1;
        if (!needsMajority && Interlocked.Increment(ref _failed) == failuresThatPreventMajority)
        {
            // The tracked time must not be later than the write's stamp, which is the latest in its record's vector.
            var writtenAt = Tombstones.Latest(ReplicaRecord.TryRead(write.Record)?.Seen ?? VersionVector.Empty);
            services.Isolated.Track(StorageKeys.TableOf(write.StorageKey), Math.Min(writtenAt, _startedAt));
        }
    }
}
