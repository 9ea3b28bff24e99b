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
internal sealed partial class SessionHistory(
    History cluster,
    IClusterStatus consensus,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>The error for a client of an earlier cluster with the same members.</summary>
    private const string Earlier =
        "is of an earlier cluster with the same members: this one restarted with empty folders";

    /// <summary>No cluster is restored 2^30 times, so an epoch with this bit set is a random mark.</summary>
    private const int MarkBit = 1 << 30;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(10);

    private long _warnedAt;

    /// <summary>What this node's tokens name.</summary>
    public History Current => HistoryOf(consensus.SessionOrigin ?? 0);

    /// <summary>Checks a client's token.</summary>
    /// <returns>
    /// The error, as text to follow the header's name; null when the token may belong to this history.
    /// </returns>
    public string? Check(SessionToken token)
    {
        // The origin is the random number that the cluster drew at its creation. A node without data does not know it.
        var origin = consensus.SessionOrigin;
        if (token.History == HistoryOf(origin ?? 0))
        {
            return null;
        }

        var isMarked = token.Epoch >= MarkBit;
        var named = isMarked ? token.History with { Epoch = 1 } : token.History;
        if (named != cluster)
        {
            return $"is of {named}, and this is {cluster}: a restored backup and a recovery begin another history";
        }

        // A node without data can't decide. It also gives out tokens without a mark at revision 0, which stay valid.
        if (origin is null || (!isMarked && token.Revision == 0))
        {
            return null;
        }

        WarnOfEarlierClient();
        return Earlier;
    }

    /// <summary>Logs that a client has seen what this cluster never had.</summary>
    public void WarnOfEarlierClient()
    {
        var before = Volatile.Read(ref _warnedAt);
        if (
            (before == 0 || time.GetElapsedTime(before) > _betweenWarnings)
            && Interlocked.CompareExchange(ref _warnedAt, time.GetTimestamp(), before) == before
        )
        {
            LogEarlierClient(logger);
        }
    }

    private History HistoryOf(ulong origin) =>
        origin == 0 ? cluster : cluster with { Epoch = MarkBit | (int)(origin >> 34) };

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
