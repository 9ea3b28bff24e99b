using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Collects the responses to one quorum read. It first queries only as many replicas as are needed, and all the others
/// once one of those fails or is late.
/// </summary>
/// <param name="quorum">The quorum that is required.</param>
/// <param name="peers">The connections to the replicas.</param>
/// <param name="request">The read.</param>
/// <param name="mine">
/// The local record, whose hash the request carries. A replica with the same record does not send it.
/// </param>
/// <param name="share">The memory for the records; null when they are small.</param>
internal sealed class ReadRound(
    Quorum quorum, CopyPeers peers, CopyRequest request, ReadOnlyMemory<byte> mine, RecordReservation? share = null)
    : Round(quorum)
{
    private readonly int[] _order = peers.Order(quorum.All, PeerChannel.CopyReads);
    private ReadOnlyMemory<byte>?[]? _records = new ReadOnlyMemory<byte>?[quorum.All.Nodes.Length];
    private ReadOnlyMemory<byte> _mine = mine;
    private int _asked;
    private volatile bool _isSuperseded;

    /// <summary>Whether a replica knows a later attempt of the write that is reading.</summary>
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
_mine = default;
            return records;
        }
    }

    /// <summary>Sends the first requests.</summary>
    public void Start(bool ownCounts)
    {
        if (Quorum.All.Own >= 0)
        {
            _records![Quorum.All.Own] = ownCounts ? _mine : default(ReadOnlyMemory<byte>?);
            Count(Quorum.All.Own, ownCounts);
        }

        Ask(Quorum.All.Next != 0 ? _order.Length : Quorum.Needed - Quorum.Count(Done));
    }

    /// <inheritdoc/>
    public override void Take(int copy, CopyAnswer? answer)
    {
        if (answer is { IsDone: true } told && Quorum.Trusts(told.Completeness) && Quorum.All.IsFrom(copy, told))
        {
            if (told.Record.Length > RecordReservation.Short
                && (Task.IsCompleted || share?.TryCover(told.Record.Length) == false))
            {
                TrySetResult();
                return;
            }

            lock (_order)
            {
                _records?[copy] = told.Reply == CopyReply.Same ? _mine : told.Record;
            }

            Count(copy, isDone: true);
            return;
        }

        if (answer?.IsRefused(CopyRefusal.Superseded) == true)
        {
            _isSuperseded = true;
        }

        Count(copy, isDone: false);
        Ask(_order.Length);
    }

    /// <inheritdoc/>
    public override void Delay(int copy, bool isDown)
    {
        base.Delay(copy, isDown);
        Ask(_order.Length);
    }

    private void Ask(int more)
    {
        for (; more > 0 && !Task.IsCompleted; more--)
        {
            var next = Interlocked.Increment(ref _asked);
            if (next > _order.Length)
            {
                return;
            }

            var index = _order[next - 1];
            peers.To(Quorum.All.Nodes[index], PeerChannel.CopyReads).Ask(request, this, index);
        }
    }
}
