using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Determines the history that session tokens name, and checks clients' tokens against it. A cluster that is recreated
/// with the same members has the old cluster's id, and gives out the same revisions, fences and lease ids again. So its
/// tokens carry a random mark instead of the epoch 1.
/// </summary>
/// <param name="cluster">The cluster's id and epoch.</param>
/// <param name="consensus">Provides the random number that the cluster drew.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Where it logs clients of an earlier cluster.</param>
/// <remarks>
/// The mark is 30 bits of the origin, the random number that the cluster drew at its creation. For example, cluster A
/// is wiped and restarted as B. A client of A sends a token with the right cluster id but with A's mark, so B rejects
/// it.
/// </remarks>
internal sealed partial class SessionHistory(
    History cluster,
    IClusterStatus consensus,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>The error for a client of an earlier cluster with the same members.</summary>
    private const string EarlierClusterError =
        "is of an earlier cluster with the same members: this one restarted with empty folders";

    /// <summary>No cluster is restored 2^30 times, so an epoch with this bit set is a random mark.</summary>
    private const int MarkBit = 1 << 30;

    /// <summary>Leaves the upper 30 bits of the 64-bit origin, which fit below <see cref="MarkBit"/>.</summary>
    private const int OriginShift = 34;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(10);

    // The timestamp of the last warning; 0 before the first.
    private long _warnedAt;

    /// <summary>What this node's tokens name.</summary>
    public History Current => HistoryOf(consensus.SessionOrigin ?? 0);

    /// <summary>Checks a client's token.</summary>
    /// <returns>
    /// The error, as text to follow the header's name; null when the token may belong to this history.
    /// </returns>
    public string? Check(SessionToken token)
    {
        // The origin is null on a node without data, which does not know it yet.
        var origin = consensus.SessionOrigin;
        if (token.History == HistoryOf(origin ?? 0))
        {
            return null;
        }

        // A mark stands for epoch 1. If the token differs even without it, another cluster or epoch gave it out.
        var isMarked = token.Epoch >= MarkBit;
        var unmarked = isMarked ? token.History with { Epoch = 1 } : token.History;
        if (unmarked != cluster)
        {
            return $"is of {unmarked}, and this is {cluster}: a restored backup and a recovery begin another history";
        }

        // Only the marks differ. A node without data can't decide. Such a node also gives out tokens without a mark at
        // revision 0, which stay valid.
        if (origin is null || (!isMarked && token.Revision == 0))
        {
            return null;
        }

        WarnOfEarlierClient();
        return EarlierClusterError;
    }

    /// <summary>Logs that a client has seen what this cluster never had.</summary>
    public void WarnOfEarlierClient()
    {
        var before = Volatile.Read(ref _warnedAt);

        // Of several concurrent callers, only the one that swaps the timestamp logs.
        if (
            (before == 0 || time.GetElapsedTime(before) > _betweenWarnings)
            && Interlocked.CompareExchange(ref _warnedAt, time.GetTimestamp(), before) == before
        )
        {
            LogEarlierClient(logger);
        }
    }

    /// <summary>
    /// The history that tokens name: with the origin's mark as its epoch, or unchanged if there is no origin (0).
    /// </summary>
    private History HistoryOf(ulong origin) =>
        origin == 0 ? cluster : cluster with { Epoch = MarkBit | (int)(origin >> OriginShift) };

    [LoggerMessage(
        33,
        LogLevel.Warning,
        "rejected a client of an earlier cluster with the same members: this cluster "
            + "restarted with empty folders. Restart all clients of the earlier one, since its revisions, "
            + "fences and lease "
            + "ids mean other things here"
    )]
    private static partial void LogEarlierClient(ILogger logger);
}
