using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Membership;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The results of requests about members and the leader.</summary>
internal static class ClusterRequests
{
    /// <summary>Has the leader change the members, and list them. Without a change it only lists them.</summary>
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
        // Sent again, a change whose fate is not known might be made twice.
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

    /// <summary>The member of an id, of those there are now; null when there is none.</summary>
    public static Member? MemberOf(NodeServices node, string id) =>
        node.Consensus.Status.Members.Select(status => status.Member).FirstOrDefault(member => member.Id == id);

    /// <summary>The problem of a change of the members that is not known to be made.</summary>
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

    /// <summary>The problem of a change of the leader that was not made.</summary>
    public static Problem ProblemOf(NodeServices node, LeadershipResult result) => result switch
    {
        LeadershipResult.Refused refused => NotChanged(refused.Why),
        LeadershipResult.NotLeader => new Problem(ProblemCode.NoLeader, $"{node.Options.Node} does not lead") { Retryable = true },
        _ => throw new InvariantException($"no answer for {result}"),
    };

    /// <summary>The leader can't be changed now, for the reason given.</summary>
    public static Problem NotChanged(string why) => new(ProblemCode.LeaderNotChanged, why);

    /// <summary>The problem that a refused change of the membership is.</summary>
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
