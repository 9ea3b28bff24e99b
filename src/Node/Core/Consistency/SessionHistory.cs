using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Makes session tokens, and checks those of clients. A restore changes the cluster's id and epoch, and a start on an
/// earlier copy of the disks shows in the <see cref="Timelines"/>. A cluster that is recreated with the same members
/// has the old cluster's id, so its tokens carry a random mark instead of the epoch 1.
/// </summary>
/// <param name="cluster">The cluster's id and epoch.</param>
/// <param name="consensus">Provides the random number that the cluster drew.</param>
/// <param name="store">Provides the timelines.</param>
/// <param name="logger">Where it logs clients of another history.</param>
/// <remarks>
/// The mark is 30 bits of the origin, the random number that the cluster drew at its creation. For example, cluster A
/// is wiped and restarted as B. A client of A sends a token with the right cluster id but with A's mark, so B rejects
/// it.
/// </remarks>
internal sealed partial class SessionHistory(
    History cluster,
    IClusterStatus consensus,
    IStateMachine store,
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

    // The timestamps of the last warning of each kind; 0 before the first.
    private long _warnedOfEarlierClient;
    private long _warnedOfRollback;

    // When a client last showed a lost position, in microseconds since 1970; 0 if none has.
    private long _lostPositionAt;

    /// <summary>When a client last showed this node a lost position, in microseconds since 1970; 0 for never.</summary>
    public long LostPositionAt => Volatile.Read(ref _lostPositionAt);

    /// <summary>
    /// Whether this node has applied a write of the present leader, and so can name the timeline of its later ones.
    /// It is true for a cluster without timelines.
    /// </summary>
    public bool KnowsTimelineOfLeader => store.Timelines.Last is var last && (last.Id == 0 || IsLive(last));

    /// <summary>What this node's tokens name.</summary>
    public History Current => HistoryOf(consensus.SessionOrigin ?? 0);

    /// <summary>The token of a session that has seen a revision.</summary>
    /// <param name="term">The term of the leader that reported it, if this node may not have applied it yet.</param>
    public SessionToken At(long revision, long term = 0)
    {
        var timelines = store.Timelines;
        var isInLast = revision > timelines.Revision && timelines.Last.Term == term;
        return Current.At(revision) with { Timeline = isInLast ? timelines.Last.Id : timelines.At(revision).Timeline };
    }

    /// <summary>Checks a client's token.</summary>
    /// <returns>
    /// The error, as text to follow the header's name; null when the token may belong to this history.
    /// </returns>
    public string? Check(SessionToken token) => CheckCluster(token) ?? Check(token.Position, isCaughtUp: false);

    /// <summary>Checks a position that a client has sent.</summary>
    /// <param name="isCaughtUp">Whether this node has passed a read barrier since the request arrived.</param>
    /// <returns>The error, as text to follow the field's name; null when it may belong to this history.</returns>
    public string? Check(TimelinePosition position, bool isCaughtUp)
    {
        switch (store.Timelines.Judge(position))
        {
            case PositionVerdict.Forgotten:
                return $"is older than the last {Timelines.MaxCount} changes of the leader";
            case PositionVerdict.Lost:
            case PositionVerdict.Ahead when isCaughtUp:
                Volatile.Write(ref _lostPositionAt, UnixTime.ToMicroseconds(time.GetUtcNow()));
                if (IsWarningDue(ref _warnedOfRollback))
                {
                    LogRollback(logger, position.Revision);
                }

                return $"has seen a revision {position.Revision} that this cluster has lost: "
                    + "it was started on an earlier copy of its disks";
            default:
                return null;
        }
    }

    /// <summary>
    /// Whether this node must catch up before it can tell if a position is lost. A follower that only lags behind the
    /// position's own leader need not, because no leader outlasts a restart.
    /// </summary>
    public bool IsUndecided(TimelinePosition position)
    {
        var timelines = store.Timelines;
        var isOfLeader =
            position.Timeline == timelines.Last.Id
            && IsLive(timelines.Last)
            && consensus.Leadership.Role != Role.Leader;
        return !isOfLeader && timelines.Judge(position) != PositionVerdict.Belongs;
    }

    /// <summary>Logs that a client has seen what this cluster never had.</summary>
    public void WarnOfEarlierClient()
    {
        if (IsWarningDue(ref _warnedOfEarlierClient))
        {
            LogEarlierClient(logger);
        }
    }

    private bool IsLive(Timeline timeline) =>
        consensus.Leadership is { Leader: not null } leadership && leadership.Term == timeline.Term;

    private string? CheckCluster(SessionToken token)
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

    private bool IsWarningDue(ref long warnedAt)
    {
        var before = Volatile.Read(ref warnedAt);

        // Of several concurrent callers, only the one that swaps the timestamp logs.
        return (before == 0 || time.GetElapsedTime(before) > _betweenWarnings)
            && Interlocked.CompareExchange(ref warnedAt, time.GetTimestamp(), before) == before;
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

    [LoggerMessage(
        36,
        LogLevel.Warning,
        "rejected a client that has seen a revision {Revision} which this cluster has lost. If the nodes were started "
            + "on a snapshot of their disks, the writes since then are gone, and ETags, fences and generated keys "
            + "come twice"
    )]
    private static partial void LogRollback(ILogger logger, long revision);
}
