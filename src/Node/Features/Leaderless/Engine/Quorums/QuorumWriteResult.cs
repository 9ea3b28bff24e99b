namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The result of writing a row's record to its replicas (owners). A sloppy write makes do with fewer than its quorum if
/// the others are unreachable, and may have other members (stand-ins) store the record for them.
/// </summary>
/// <param name="Acknowledged">How many owners have stored it.</param>
/// <param name="IsReached">Whether those owners are the full quorum.</param>
/// <param name="StandIns">How many stand-ins have stored it.</param>
internal readonly record struct QuorumWriteResult(Quorum Quorum, int Acknowledged, bool IsReached, int StandIns = 0)
{
    /// <summary>
    /// Whether the write can be acknowledged: it has its quorum, or it is sloppy and at least one disk has it.
    /// </summary>
    public bool MayAcknowledge => IsReached || (Quorum.IsSloppy && Acknowledged + StandIns > 0);
}
