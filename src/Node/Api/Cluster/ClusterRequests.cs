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
    public static ValueTask ChangeMembersAsync(RequestContext request, MemberChange? change, ReadOnlyMemory<byte> body) =>
        RequestAccess.OfRole(request, change is null ? Right.Monitor : Right.Admin) is { } forbidden
            ? request.RefuseAsync(forbidden)
            : ChangeAtLeaderAsync(request, change, body);

    private static ValueTask ChangeAtLeaderAsync(RequestContext request, MemberChange? change, ReadOnlyMemory<byte> body) => LeaderPath.RunAsync(
        request,
        async (request, cancellation) => (change is null ? null : await request.Node.Consensus.ChangeMembersAsync(change, cancellation)) switch
        {
            null => new Result.MembersListed(Members(request.Node), IsAdded: false),
            MembershipAnswer.Done done => new Result.MembersListed(
                Members(request.Node) with { Warning = done.Warning }, done.Changed && change is MemberChange.Add),
            MembershipAnswer.NotLeader => null,
            // An operator must restart the older members first, so a client's retry would only delay the message.
            MembershipAnswer.Refused { Reason: MembershipRefusal.MembersTooOld } old when change is MemberChange.Raise
                => new Result.Refused(ProblemOf(old) with { Retryable = false }),
            var answer => new Result.Refused(ProblemOf(answer)),
        },
        body,
        // A retry of a change whose outcome is unknown might apply it twice.
        isRepeatable: false);

    /// <summary>The members, as this node knows them.</summary>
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
            [.. status.Members.Select(member => Place(MemberBody.Of(member, status.LastIndex)))],
            status.StateVersion,
            (node.History.ClusterId ^ status.Origin).ToString("x16", CultureInfo.InvariantCulture));

        MemberBody Place(MemberBody member) => node.Leaderless?.Placement.Settings.Of(member.Id) is { } place
            ? member with { Zone = place.Zone, Weight = place.Weight }
            : member;
    }

    /// <summary>The current member with the given id; null when there is none.</summary>
    public static Member? MemberOf(NodeServices node, string id) =>
        node.Consensus.Status.Members.Select(status => status.Member).FirstOrDefault(member => member.Id == id);

    /// <summary>The error for a change of the members that was rejected, or whose outcome is unknown.</summary>
    public static Problem ProblemOf(MembershipAnswer answer) => answer switch
    {
        MembershipAnswer.Refused refused => new Problem(CodeOf(refused.Reason), $"{refused.Detail}; nothing was done")
        {
            Retryable = refused.Reason is MembershipRefusal.ChangeInProgress or MembershipRefusal.LearnerBehind or MembershipRefusal.MembersTooOld,
        },
        MembershipAnswer.Unknown unknown => new Problem(
            ProblemCode.CommitTimeout, $"the change may or may not be made: {unknown.Why}")
        { Outcome = ProblemOutcome.Unknown },
        _ => throw new InvariantException($"no answer for {answer}"),
    };

    /// <summary>The error for a change of the leader that did not happen.</summary>
    public static Problem ProblemOf(NodeServices node, LeadershipResult result) => result switch
    {
        LeadershipResult.Refused refused => NotChanged(refused.Why),
        LeadershipResult.NotLeader => new Problem(ProblemCode.NoLeader, $"{node.Options.Node} does not lead") { Retryable = true },
        _ => throw new InvariantException($"no answer for {result}"),
    };

    /// <summary>The error that the leader can't be changed now, for the given reason.</summary>
    public static Problem NotChanged(string why) => new(ProblemCode.LeaderNotChanged, why);

    /// <summary>The error code for a rejected change of the members.</summary>
    public static ProblemCode CodeOf(MembershipRefusal refusal) => refusal switch
    {
        MembershipRefusal.ChangeInProgress => ProblemCode.ChangeInProgress,
        MembershipRefusal.NoSuchMember => ProblemCode.NoSuchMember,
        MembershipRefusal.MemberExists => ProblemCode.MemberExists,
        MembershipRefusal.AddressTaken => ProblemCode.AddressTaken,
        MembershipRefusal.WouldLoseQuorum => ProblemCode.WouldLoseQuorum,
        MembershipRefusal.LearnerBehind => ProblemCode.LearnerBehind,
        MembershipRefusal.TooManyMembers => ProblemCode.TooManyMembers,
        MembershipRefusal.NobodyToLead => ProblemCode.LeaderNotChanged,
        MembershipRefusal.MembersTooOld => ProblemCode.NotSupported,
        _ => throw new InvariantException($"no problem for {refusal}"),
    };
}
