using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Collects the responses to one quorum read. It first queries only as many replicas as are needed, and all the others
/// once one of those fails or is late.
/// </summary>
/// <param name="quorum">The quorum that is required.</param>
/// <param name="peers">The connections to the replicas.</param>
/// <param name="request">The read.</param>
/// <param name="localRecord">
/// The local record, whose hash the request carries. A replica with the same record does not send it.
/// </param>
/// <param name="reservation">The memory for the records; null when they are small.</param>
internal sealed class ReadRound(
    Quorum quorum,
    ReplicaPeers peers,
    ReplicaRequest request,
    ReadOnlyMemory<byte> localRecord,
    RecordReservation? reservation = null
) : QuorumRound(quorum)
{
    /// <summary>The other replicas' indexes, in the order in which they are queried. Also the lock.</summary>
    private readonly int[] _order = peers.OrderByPreference(quorum.ReplicaSet, PeerChannel.CopyReads);

    /// <summary>The records by replica index; null after <see cref="TakeRecords"/>.</summary>
    private ReadOnlyMemory<byte>?[]? _records = new ReadOnlyMemory<byte>?[quorum.ReplicaSet.Nodes.Length];
    private ReadOnlyMemory<byte> _localRecord = localRecord;
    private int _queriedCount;
    private volatile bool _isSuperseded;

    /// <summary>
    /// Whether a replica has rejected the read, because it belongs to a write that its client has since retried.
    /// </summary>
    public bool IsSuperseded => _isSuperseded;

    /// <summary>
    /// Returns the records and releases them here, because a silent replica keeps the round alive for seconds.
    /// </summary>
    /// <returns>The records by replica index; null for a replica that has not responded.</returns>
    public ReadOnlyMemory<byte>?[] TakeRecords()
    {
        lock (_order)
        {
            var records = _records!;
            _records = null;
            _localRecord = default;
            return records;
        }
    }

    /// <summary>
    /// Sends the first requests. <paramref name="localCounts"/> says whether the local record counts toward the quorum.
    /// </summary>
    public void Start(bool localCounts)
    {
        // If this node is one of the row's replicas, its own record is the first response.
        if (Quorum.ReplicaSet.LocalIndex >= 0)
        {
            _records![Quorum.ReplicaSet.LocalIndex] = localCounts ? _localRecord : default(ReadOnlyMemory<byte>?);
            Count(Quorum.ReplicaSet.LocalIndex, localCounts);
        }

        // Query as many replicas as the quorum still lacks. A moving partition needs a quorum among both the current
        // and the next owners, so all are queried.
        RequestMore(Quorum.ReplicaSet.IsMoving ? _order.Length : Quorum.Needed - Quorum.Count(Succeeded));
    }

    /// <summary>
    /// Receives a replica's response; null if none will come. After a failure, all other replicas are queried.
    /// </summary>
    public override void OnResponse(int replicaIndex, ReplicaResponse? response)
    {
        if (response is { IsAccepted: true } received && CountsTowardQuorum(replicaIndex, received))
        {
            OnRecord(replicaIndex, received);
            return;
        }

        if (response?.IsRejected(ReplicaRejection.Superseded) == true)
        {
            _isSuperseded = true;
        }

        Count(replicaIndex, isSuccess: false);
        RequestMore(_order.Length);
    }

    /// <summary>Called when a replica is slow or seems down. All other replicas are then queried.</summary>
    public override void OnDelay(int replicaIndex, bool isDown)
    {
        base.OnDelay(replicaIndex, isDown);
        RequestMore(_order.Length);
    }

    /// <summary>False for a replica that may lack writes, or has another disk than the one that owns the row.</summary>
    private bool CountsTowardQuorum(int replicaIndex, in ReplicaResponse response) =>
        Quorum.Trusts(response.Completeness) && Quorum.ReplicaSet.IsFromExpectedDisk(replicaIndex, response);

    /// <summary>Keeps a replica's record, and counts its response.</summary>
    private void OnRecord(int replicaIndex, in ReplicaResponse response)
    {
        // Small records need no reserved memory. Don't keep a large one if the round (this.Task) has already ended, or
        // if the reservation can't cover it. In the second case, the round ends here, and the caller reserves more and
        // reads again.
        var isLarge = response.Record.Length > RecordReservation.SmallRecordBytes;
        if (isLarge && (Task.IsCompleted || reservation?.TryCover(response.Record.Length) == false))
        {
            TrySetResult();
            return;
        }

        lock (_order)
        {
            _records?[replicaIndex] = response.Kind == ReplicaResponseKind.Same ? _localRecord : response.Record;
        }

        Count(replicaIndex, isSuccess: true);
    }

    /// <summary>Queries up to <paramref name="more"/> further replicas, in the order of preference.</summary>
    private void RequestMore(int more)
    {
        for (; more > 0 && !Task.IsCompleted; more--)
        {
            var next = Interlocked.Increment(ref _queriedCount);
            if (next > _order.Length)
            {
                return;
            }

            var index = _order[next - 1];
            peers.QueueTo(Quorum.ReplicaSet.Nodes[index], PeerChannel.CopyReads).Submit(request, this, index);
        }
    }
}
