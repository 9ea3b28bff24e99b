using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Collects the responses to one quorum read. It first queries only as many replicas as are needed, and all the others
/// once one of those fails or is late. The base class counts the responses (<c>Count</c>), and completes <c>Task</c>
/// when the quorum is reached or no response is left to wait for. The caller then calls <see cref="TakeRecords"/>.
/// </summary>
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
    /// <summary>
    /// The other replicas' indexes, in the order in which they are queried: healthy ones first. The array also serves
    /// as the lock for the records.
    /// </summary>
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
    /// Returns the records, and drops this round's references to them. A request to a silent replica keeps the round
    /// in memory for seconds, and would otherwise keep the records too.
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
    /// It does not if the local replica may have lost writes, and is then treated as a failed response.
    /// </summary>
    public void Start(bool localCounts)
    {
        // If this node is one of the row's replicas, its own record is the first response.
        if (Quorum.ReplicaSet.IncludesThisNode)
        {
            _records![Quorum.ReplicaSet.LocalIndex] = localCounts ? _localRecord : default(ReadOnlyMemory<byte>?);
            Count(Quorum.ReplicaSet.LocalIndex, isSuccess: localCounts);
        }

        // Query as many replicas as the quorum still lacks. A moving partition needs a quorum among both the current
        // and the next owners, so all are queried.
        var missingResponses = Quorum.Needed - Quorum.Count(Succeeded);
        RequestMore(Quorum.ReplicaSet.IsMoving ? _order.Length : missingResponses);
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

    /// <summary>
    /// False for a replica whose response could hide an acknowledged write: it reports that it may lack writes
    /// (<c>Completeness</c>), or it has lost the disk that the layout of a placed table names.
    /// </summary>
    private bool CountsTowardQuorum(int replicaIndex, in ReplicaResponse response) =>
        Quorum.Trusts(response.Completeness) && Quorum.ReplicaSet.IsFromExpectedDisk(replicaIndex, response);

    /// <summary>Keeps a replica's record, and counts its response.</summary>
    private void OnRecord(int replicaIndex, in ReplicaResponse response)
    {
        // A large record needs reserved memory. It is discarded if the round has already ended, or if TryCover can't
        // enlarge the reservation. In that case TrySetResult ends the round early, and the caller finds the reservation
        // marked as too small, waits for more memory, and reads again.
        var isLarge = response.Record.Length > RecordReservation.SmallRecordBytes;
        if (isLarge && (Task.IsCompleted || reservation?.TryCover(response.Record.Length) == false))
        {
            TrySetResult();
            return;
        }

        // A response that arrives after TakeRecords finds _records null, and is discarded.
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
            // Several threads may get here. The increment gives each replica to only one of them.
            var next = Interlocked.Increment(ref _queriedCount);
            if (next > _order.Length)
            {
                return;
            }

            // The queue reports back to OnResponse or OnDelay, with this index.
            var index = _order[next - 1];
            peers.QueueTo(Quorum.ReplicaSet.Nodes[index], PeerChannel.CopyReads).Submit(request, this, index);
        }
    }
}
