using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Makes the session tokens that responses carry, and checks those that clients send back. A token says which revision
/// its client has seen. It must be rejected if that revision is of another history, in which the same number meant
/// other writes.
/// </summary>
/// <param name="consensus">Provides the random number that the cluster drew.</param>
/// <param name="store">Provides the timelines.</param>
/// <remarks>
/// A cluster gets another history in three ways, and each shows in another part of the token:
/// <para>
/// 1. It is restored or recovered. That changes the cluster id and the epoch.
/// </para>
/// <para>
/// 2. It is wiped, and created again with the same members. The cluster id is then the same, and the epoch is 1 again.
/// But each new cluster draws a random number, its nonce. So in epoch 1, the token's field for the epoch holds 30 bits
/// of the nonce instead. That value is called the mark.
/// </para>
/// <para>
/// 3. It is started on an earlier copy of its disks. So each leader draws a random id for the revisions of its term,
/// its timeline, and a token has a position: a revision with its timeline. For example, a client has seen revision 150
/// in timeline X. The cluster restarts at 100, and makes another 150 in timeline Y. The client's position is lost.
/// </para>
/// </remarks>
internal sealed partial class SessionHistory(
    History cluster,
    IClusterStatus consensus,
    IStateMachine store,
    TimeProvider time,
    ILogger logger
)
{
    private const string EarlierClusterError =
        "is from an earlier cluster with the same members: this one restarted with empty directories";

    /// <summary>No cluster is restored 2^30 times, so an epoch with this bit set is a random mark.</summary>
    private const int MarkBit = 1 << 30;

    /// <summary>Leaves the upper 30 bits of the 64-bit nonce, which fit below <see cref="MarkBit"/>.</summary>
    private const int NonceShift = 34;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(10);

    // The timestamps of the last warning of each kind; 0 before the first.
    private long _warnedOfEarlierClient;
    private long _warnedOfRollback;

    // When a client last showed a lost position, in microseconds since 1970; 0 if none has.
    private long _lostPositionAt;

    private volatile Tuple<ulong?, string>? _incarnation;

    /// <summary>When a client last showed this node a lost position, in microseconds since 1970; 0 for never.</summary>
    public long LostPositionAt => Volatile.Read(ref _lostPositionAt);

    /// <summary>
    /// Whether this node can make the token for a write that it has not applied yet. For that it must know the current
    /// leader's timeline, which it learns by applying that leader's first write. A cluster that has no timelines yet
    /// (the id 0) needs none.
    /// </summary>
    public bool KnowsTimelineOfLeader => store.Timelines.Last is var last && (last.Id == 0 || IsOfCurrentLeader(last));

    /// <summary>The cluster id and the epoch, or the mark in its place, that this node puts into tokens.</summary>
    public History Current => HistoryOf(consensus.SessionNonce ?? 0);

    /// <summary>
    /// <see cref="Current"/> as <c>ID-MARK</c> in hexadecimal, or only the id while this node does not know the mark.
    /// It is final from the first write on.
    /// </summary>
    public string Incarnation
    {
        get
        {
            var nonce = consensus.SessionNonce;
            if (_incarnation is not { } cached || cached.Item1 != nonce)
            {
                var mark = nonce is { } known ? $"-{HistoryOf(known).Epoch:x8}" : "";
                _incarnation = cached = new(nonce, $"{cluster.ClusterId:x16}{mark}");
            }

            return cached.Item2;
        }
    }

    /// <summary>The incarnation for reports; null until it is final.</summary>
    public string? FinalIncarnation => store.Applied.Revision > 0 ? Incarnation : null;

    /// <summary>Whether an incarnation may be this one. Either side may lack the mark.</summary>
    public bool MayBe(string incarnation) =>
        Incarnation.StartsWith(incarnation, StringComparison.OrdinalIgnoreCase)
        || incarnation.StartsWith(Incarnation, StringComparison.OrdinalIgnoreCase);

    /// <summary>The token of a session that has seen a revision.</summary>
    /// <param name="term">The term of the leader that reported it, if this node may not have applied it yet.</param>
    public SessionToken At(long revision, long term = 0)
    {
        var timelines = store.Timelines;

        // A revision that this node has not applied yet is in the newest timeline if the same leader has made both.
        var isInNewestTimeline = revision > timelines.Revision && timelines.Last.Term == term;
        return Current.At(revision) with
        {
            Timeline = isInNewestTimeline ? timelines.Last.Id : timelines.At(revision).Timeline,
        };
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
        // Ahead means beyond this node's revision. That proves a loss only if the node has caught up.
        switch (store.Timelines.Judge(position))
        {
            // The store lists only the newest timelines, and the position is older than all of them.
            case PositionVerdict.Forgotten:
                return $"is older than the last {Timelines.MaxCount} leader changes";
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
    /// Whether this node must catch up before it can tell if a position is lost. A follower need not if the position is
    /// in the current leader's timeline. That leader has not restarted since, so it still has the revision, and the
    /// follower merely lags.
    /// </summary>
    public bool IsUndecided(TimelinePosition position)
    {
        var isMerelyLagging = IsInCurrentTimeline(position) && consensus.Leadership.Role != Role.Leader;
        return !isMerelyLagging && store.Timelines.Judge(position) != PositionVerdict.Belongs;
    }

    public bool IsInCurrentTimeline(TimelinePosition position) =>
        store.Timelines.Last is var last && position.Timeline == last.Id && IsOfCurrentLeader(last);

    /// <summary>Logs that a client has seen what this cluster never had.</summary>
    public void WarnOfEarlierClient()
    {
        if (IsWarningDue(ref _warnedOfEarlierClient))
        {
            LogEarlierClient(logger);
        }
    }

    private bool IsOfCurrentLeader(Timeline timeline) =>
        consensus.Leadership is { Leader: not null } leadership && leadership.Term == timeline.Term;

    private string? CheckCluster(SessionToken token)
    {
        // The nonce is null on a node without data, which does not know it yet.
        var nonce = consensus.SessionNonce;
        if (token.History == HistoryOf(nonce ?? 0))
        {
            return null;
        }

        // Case 1 of the remarks: compare the cluster id and the real epoch, which is 1 if the token has a mark.
        var isMarked = token.Epoch >= MarkBit;
        var unmarked = isMarked ? token.History with { Epoch = 1 } : token.History;
        if (unmarked != cluster)
        {
            return $"is from {unmarked}, and this is {cluster}: a restore or a recovery starts another history "
                + "(incarnation) of the cluster";
        }

        // Case 2: only the marks differ. But a node without data can't decide that. Such a node also gives out tokens
        // without a mark at revision 0, which must stay valid.
        if (nonce is null || (!isMarked && token.Revision == 0))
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
    /// The history that tokens name: with the nonce's mark as its epoch, or unchanged if there is no nonce (0).
    /// </summary>
    private History HistoryOf(ulong nonce) =>
        nonce == 0 ? cluster : cluster with { Epoch = MarkBit | (int)(nonce >> NonceShift) };

    [LoggerMessage(
        33,
        LogLevel.Warning,
        "rejected a client of an earlier cluster with the same members: this cluster restarted with empty "
            + "directories. Restart all clients of the earlier one, since its revisions, fences and lease ids mean "
            + "other things here"
    )]
    private static partial void LogEarlierClient(ILogger logger);

    [LoggerMessage(
        36,
        LogLevel.Warning,
        "rejected a client that has seen a revision {Revision} which this cluster has lost. If the nodes were "
            + "started on a snapshot of their disks, the writes since then are gone, and ETags, fences and "
            + "generated keys may be issued a second time"
    )]
    private static partial void LogRollback(ILogger logger, long revision);
}
