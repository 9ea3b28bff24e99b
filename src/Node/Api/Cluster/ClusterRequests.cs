using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Handles requests that list or change the members, and translates failed changes of the members or the leader into
/// errors.
/// </summary>
internal static class ClusterRequests
{
    /// <summary>
    /// Applies a change of the members on the leader, and responds with the list of members. With a null change it only
    /// lists them.
    /// </summary>
    public static ValueTask ChangeMembersAsync(
        RequestContext request,
        MemberChange? change,
        ReadOnlyMemory<byte> body
    ) =>
        CheckRight(request, change) is { } forbidden
            ? request.RejectAsync(forbidden)
            : ChangeAtLeaderAsync(request, change, body);

    // A read replica joins, moves and leaves with its own token, so that it needs no administrator's. That token must
    // affect no other kind of member, and give no vote.
    private static Problem? CheckRight(RequestContext request, MemberChange? change) =>
        request.Caller?.Right == Right.Replica && AffectsOnlyReplicas(request.Node, change)
            ? null
            : RequestAccess.CheckRight(request, change is null ? Right.Monitor : Right.Admin);

    private static bool AffectsOnlyReplicas(NodeServices node, MemberChange? change)
    {
        var nonReplicas = node.Consensus.Status.Members.Select(one => one.Configured).Where(one => !one.IsReplica);
        return change switch
        {
            null => true,
            MemberChange.Add { IsReplica: true, Member.Peer: var peer } => !nonReplicas.Any(one =>
                one.Member.Peer.Equals(peer)
            ),
            // Such an Alter changes only addresses.
            MemberChange.Remove or MemberChange.Alter { Role: null, Promotion: null, Priority: null } =>
                nonReplicas.All(one => one.Id != change.Id),
            _ => false,
        };
    }

    private static ValueTask ChangeAtLeaderAsync(
        RequestContext request,
        MemberChange? change,
        ReadOnlyMemory<byte> body
    ) =>
        LeaderPath.RunAsync(
            request,
            async (request, cancellation) =>
                change is null ? List(request.Node)
                // The members may have changed while the request waited for a leader.
                : CheckRight(request, change) is { } forbidden ? new Result.Declined(forbidden)
                : ResultOf(request.Node, change, await request.Node.Consensus.ChangeMembersAsync(change, cancellation)),
            body,
            // A retry of a change whose outcome is unknown might apply it twice.
            isIdempotent: false
        );

    // A leader is below the floor only for a moment, and a joining node would take its cluster for too old.
    private static Result.MembersListed? List(NodeServices node) =>
        node.Consensus.StateVersion < EntryFormats.Floor ? null : new(Members(node), IsAdded: false);

    private static Result ResultOf(NodeServices node, MemberChange change, MembershipResponse response)
    {
        switch (response)
        {
            case MembershipResponse.Done done:
                var members = Members(node) with { Warning = done.Warning ?? PromotionWarning(change, done) };
                return new Result.MembersListed(members, IsAdded: done.Changed && change is MemberChange.Add);
            case MembershipResponse.NotLeader:
                return new Result.Declined();
            case MembershipResponse.Rejected { Reason: MembershipRejection.ChangeInProgress } waiting
                when change is MemberChange.Remove:
                return new Result.Declined(
                    ProblemOf(response) with
                    {
                        Detail = $"{waiting.Detail}; {change.Id} was not removed",
                        // Its partitions keep moving, whether or not the caller retries.
                        Outcome = waiting.HasBegun ? ProblemOutcome.Unknown : ProblemOutcome.NotApplied,
                    }
                );
            case MembershipResponse.Rejected { Reason: MembershipRejection.TooManyMembers }
                when change is MemberChange.Add { IsReplica: true }:
                // Other replicas come and go, so this one waits for a place.
                return new Result.Declined(ProblemOf(response) with { Retryable = true });
            default:
                return new Result.Declined(ProblemOf(response));
        }
    }

    /// <summary>Warns if the promotion that an operator names does not take effect for an existing learner.</summary>
    private static string? PromotionWarning(MemberChange change, MembershipResponse.Done done)
    {
        if (
            change is not MemberChange.Add { IsPromotionAssigned: true, Id: var id } add
            || done.Now.Configuration.Find(id) is not { IsVoter: false } learner
            || add.Promotion == learner.Promotion
        )
        {
            return null;
        }

        return $"{id} is already a member, and keeps its promotion. "
            + (
                add.Promotion is Promotion.Auto
                    ? $"If it stays a learner, run 'raftctl member promote {id}'"
                    : $"To change that, use PATCH /v1/members/{id}"
            );
    }

    public static MembersBody Members(NodeServices node)
    {
        var status = node.Consensus.Status;
        return new MembersBody(
            node.Options.Cluster,
            node.History.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            node.History.Epoch,
            status.Configuration,
            status.ConfigurationTerm,
            status.IsConfigurationCommitted,
            [.. status.Members.Select(member => WithPlacement(MemberBody.Of(member, status.LastIndex)))],
            status.StateVersion,
            // The nonce is a random number, which tells clusters apart that were created with the same id.
            HistoryId: (node.History.ClusterId ^ status.Nonce).ToString("x16", CultureInfo.InvariantCulture)
        );

        MemberBody WithPlacement(MemberBody member) => node.Leaderless?.WithPlacement(member) ?? member;
    }

    /// <summary>The current member with the given id; null when there is none.</summary>
    public static Member? MemberOf(NodeServices node, string id) =>
        node.Consensus.Status.Members.Select(status => status.Member).FirstOrDefault(member => member.Id == id);

    /// <summary>The error for a change of the members that was rejected, or whose outcome is unknown.</summary>
    public static Problem ProblemOf(MembershipResponse response) =>
        response switch
        {
            MembershipResponse.Rejected rejected => new Problem(
                CodeOf(rejected.Reason),
                $"{rejected.Detail}; nothing was done"
            )
            {
                Retryable =
                    rejected.Reason is MembershipRejection.ChangeInProgress or MembershipRejection.LearnerBehind,
            },
            MembershipResponse.Unknown unknown => new Problem(
                ProblemCode.CommitTimeout,
                $"the change may or may not be applied: {unknown.Why}"
            )
            {
                Outcome = ProblemOutcome.Unknown,
            },
            _ => throw Expect.Unhandled(response),
        };

    /// <summary>The error for a change of the leader that did not happen.</summary>
    public static Problem ProblemOf(NodeServices node, LeadershipResult result) =>
        result switch
        {
            LeadershipResult.Rejected rejected => NotChanged(rejected.Why) with
            {
                Outcome = result.HasCampaign ? ProblemOutcome.Unknown : ProblemOutcome.NotApplied,
            },
            LeadershipResult.NotLeader => new Problem(ProblemCode.NoLeader, $"{node.Options.Node} is not the leader")
            {
                Retryable = true,
            },
            _ => throw Expect.Unhandled(result),
        };

    /// <summary>The error that the leader can't be changed now, for the given reason.</summary>
    public static Problem NotChanged(string why) => new(ProblemCode.LeaderNotChanged, why);

    public static ProblemCode CodeOf(MembershipRejection rejection) =>
        rejection switch
        {
            MembershipRejection.ChangeInProgress => ProblemCode.ChangeInProgress,
            MembershipRejection.NoSuchMember => ProblemCode.NoSuchMember,
            MembershipRejection.MemberExists => ProblemCode.MemberExists,
            MembershipRejection.AddressTaken => ProblemCode.AddressTaken,
            MembershipRejection.WouldLoseQuorum => ProblemCode.WouldLoseQuorum,
            MembershipRejection.LearnerBehind => ProblemCode.LearnerBehind,
            MembershipRejection.TooManyMembers => ProblemCode.TooManyMembers,
            MembershipRejection.NobodyToLead => ProblemCode.LeaderNotChanged,
            MembershipRejection.MembersTooOld or MembershipRejection.IsReplica => ProblemCode.NotSupported,
            _ => throw Expect.Unhandled(rejection),
        };
}
