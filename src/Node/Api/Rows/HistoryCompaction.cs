using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The write that compacts history: it drops the revisions below a given one, or those older than a given age.
/// </summary>
/// <param name="revision">The oldest revision that stays readable; 0 when an age is given.</param>
/// <param name="age">How long a revision stays readable after the next one; null when a revision is named.</param>
/// <param name="raises">
/// Whether the cluster jumps ahead to <paramref name="revision"/> if that is in the future. After an import, this keeps
/// it from reusing revisions that clients have already seen.
/// </param>
/// <param name="isForced">Whether to also drop the history that subscriptions have not delivered yet.</param>
internal sealed class HistoryCompaction(long revision, TimeSpan? age, bool raises, bool isForced) : Write
{
    // The members of the request's JSON body.
    public const string ForceMember = "force";
    public const string RevisionMember = "revision";
    public const string RaiseMember = "raise";
    public const string AgeMember = "olderThan";

    // The subscriptions that have limited the compaction. Prepare finds them, and the response lists them.
    private IReadOnlyList<string> _heldBy = [];

    /// <summary>
    /// Lowers the floor (the oldest revision that stays readable), so that subscriptions keep the history which they
    /// have not delivered yet. While a disk is low on space, they keep none. Other clusters that replicate from this
    /// one are not considered here.
    /// </summary>
    public static HeldHistory LimitByHolds(NodeServices node, IRowReader rows, long floor) =>
        HeldHistory.Of(
            rows,
            HoldersOf(node),
            floor,
            node.Consensus.Clock.GetUtcNow(),
            HeldHistory.IsDiskLow(node.Consensus, node.Space?.GetRecent())
        );

    /// <summary>
    /// Saves the positions of all subscriptions, so that <see cref="LimitByHolds"/> sees how far they have read.
    /// </summary>
    public static Task SavePositionsAsync(NodeServices node, CancellationToken cancellation) =>
        Task.WhenAll(HoldersOf(node).Select(holder => holder.SavePositionsAsync(cancellation)));

    /// <summary>Rejects arguments that do not go together.</summary>
    public static Problem? Check(long revision, TimeSpan? age, bool raises)
    {
        var hasRevision = revision > 0;
        if (age is not null)
        {
            if (hasRevision)
            {
                return Problem.Malformed(AgeMember, $"'{RevisionMember}' and '{AgeMember}' can't both be specified");
            }

            return raises ? Problem.Malformed(RaiseMember, $"'{RaiseMember}' requires '{RevisionMember}'") : null;
        }

        if (!hasRevision)
        {
            return Problem.Malformed(
                RevisionMember,
                "revision is missing: specify the oldest revision to keep readable"
            );
        }

        return raises && revision > Operation.Compact.HighestRaise
            ? Problem.Malformed(RevisionMember, $"a revision can be raised to {Operation.Compact.HighestRaise} at most")
            : null;
    }

    public override async ValueTask<Decision> DecideAsync(
        RequestContext request,
        IdempotencyOptions? key,
        Deadline deadline
    )
    {
        await SavePositionsAsync(request.Node, deadline.Token);
        return await base.DecideAsync(request, key, deadline);
    }

    public override Plan Prepare(RequestContext request)
    {
        if (revision > request.Node.Store.Applied.Revision && !raises)
        {
            return Plan.Reject(
                Problem.Malformed(
                    RevisionMember,
                    $"revision {revision} has not happened yet; add \"{RaiseMember}\":true to raise the cluster's "
                        + "revision to it"
                )
            );
        }

        using var rows = request.ReadRows();
        var now = request.Node.Consensus.Clock.GetUtcNow();

        // The floor is the oldest revision that stays readable.
        var floor = age is null ? revision : HeldHistory.FloorOf(rows, new RetentionPolicy(age, Revisions: null), now);

        // A floor in the future raises the revision, which drops all history. Subscriptions can't survive that.
        if (!isForced && floor > rows.Position.Revision && SubscriptionNames(request.Node, rows) is [_, ..] names)
        {
            return Plan.Reject(
                new Problem(
                    ProblemCode.Conflict,
                    "raising the revision drops all history, and these subscriptions would be lost: "
                        + $"{string.Join(", ", names)}; add \"{ForceMember}\":true to raise it anyway",
                    RaiseMember
                )
            );
        }

        var allowed = isForced
            ? new HeldHistory(rows.Gaps.AtOrBefore(floor), HeldBy: [])
            : LimitByHolds(request.Node, rows, floor);
        _heldBy = allowed.HeldBy;

        // The floor of a new cluster may be 0, but the lowest valid one is 1.
        return Plan.Propose(EntryCodec.EncodeTransaction(Compaction.Of(Math.Max(1, allowed.Floor), raises)));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.Compacted compacted] } => new Result.Compacted(
                outcome.Revision,
                compacted.Floor,
                _heldBy
            ),
            _ => throw Expect.Unhandled(outcome),
        };

    private static List<string> SubscriptionNames(NodeServices node, IRowReader rows) =>
        [.. HoldersOf(node).SelectMany(holder => holder.HoldsIn(rows)).Select(hold => hold.Name)];

    private static IEnumerable<IHistoryHolder> HoldersOf(NodeServices node) =>
        node.HistoryHolders.Where(static holder => !holder.YieldsToRequests);
}
