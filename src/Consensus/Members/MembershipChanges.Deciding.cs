using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Members;

/// <content>Gets current facts about the members, and has the rules decide on them.</content>
internal sealed partial class MembershipChanges
{
    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(1);

    /// <summary>What may still turn a rejection into an acceptance.</summary>
    private enum WaitFor
    {
        /// <summary>The decision is final.</summary>
        Nothing,

        /// <summary>
        /// The change is safe only with members that have not responded since it was requested. One that was stopped or
        /// partitioned a moment earlier still looks healthy.
        /// </summary>
        FreshResponses,

        /// <summary>
        /// A member's state forbids the change, but may be outdated: a new leader has not heard from all members yet,
        /// and a member may have just caught up or restarted.
        /// </summary>
        NextHeartbeat,
    }

    /// <summary>Adds to a move which processes respond at the member's old and new addresses.</summary>
    private async Task<MemberChange> ProbeAsync(MemberChange.Alter move, CancellationToken cancellation)
    {
        if (MembershipRules.ProbesFor(View, move) is not var (old, moved, holders))
        {
            return move with { Found = new Dictionary<Member, ProcessStamp?>(), IsUrlDead = false };
        }

        Member[] members = [old, moved, .. holders];
        var processes = await Task.WhenAll(members.Select(member => claim.LocateAsync(member, cancellation)));
        var found = members.Zip(processes).ToDictionary();
        return move with
        {
            Found = found,
            IsUrlDead =
                moved.Url != old.Url && found[moved]?.Contradicts(moved) == true && !await IsListeningAsync(moved.Url),
        };
    }

    private static async Task<bool> IsListeningAsync(Uri url)
    {
        using var timeout = new CancellationTokenSource(_connectTimeout);
        try
        {
            await using var connection = await HappyEyeballs.ConnectAsync(
                HostResolver.Members,
                url.IdnHost,
                url.Port,
                timeout.Token
            );
            return true;
        }
        catch (Exception absent) when (absent is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    private static string? UrlWarning(MemberChange change) =>
        change is MemberChange.Alter { IsUrlDead: true, Url: { } url }
            ? $"{change.Id} is running, but nothing listens at {Addresses.Format(url)}: restart it with that URL, "
                + "or move it back"
            : null;

    /// <summary>
    /// Decides on a change, again and again until there is nothing to <see cref="WaitFor"/>. Cancellation makes the
    /// latest rejection final.
    /// </summary>
    /// <returns>Null if this node has lost the leadership.</returns>
    private async ValueTask<MembershipDecision?> DecideAsync(MemberChange change, CancellationToken cancellation)
    {
        var requestedAt = time.GetTimestamp();
        var isLeadershipConfirmed = false;
        while (true)
        {
            var (decision, waitFor) = DecideNow(change, requestedAt);
            if (waitFor == WaitFor.FreshResponses && !isLeadershipConfirmed)
            {
                // A partitioned leader must not blame the others. The round also brings most responses at once.
                isLeadershipConfirmed = await ConfirmLeadershipAsync(cancellation);
                if (!isLeadershipConfirmed)
                {
                    return null;
                }
            }
            else if (waitFor == WaitFor.Nothing || cancellation.IsCancellationRequested)
            {
                return decision;
            }
            else
            {
                await Task.Delay(_pause, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private (MembershipDecision Decision, WaitFor WaitFor) DecideNow(MemberChange change, long requestedAt)
    {
        var view = View;
        var decision = rules.Decide(view, change);
        if (decision is not MembershipDecision.Reject rejection)
        {
            return RejectionWithoutUnresponsive(view, change, requestedAt) is { } provisional
                ? (provisional, WaitFor.FreshResponses)
                : (decision, WaitFor.Nothing);
        }

        var dependsOnMemberState =
            rejection.Reason
            is MembershipRejection.WouldLoseQuorum
                or MembershipRejection.LearnerBehind
                or MembershipRejection.MembersTooOld;
        var mayStateChange =
            view.LedFor < settleTime || (time.GetElapsedTime(requestedAt) < settleTime && IsAnyMemberUnsettled(view));
        return (rejection, dependsOnMemberState && mayStateChange ? WaitFor.NextHeartbeat : WaitFor.Nothing);
    }

    /// <summary>The rejection of a change if only the members count that have responded since its request.</summary>
    private MembershipDecision.Reject? RejectionWithoutUnresponsive(
        MembershipView view,
        MemberChange change,
        long requestedAt
    )
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.MemberMutants.TrustEarlierContact))
        {
            return null;
        }
#endif
        return rules.Decide(view with { HealthOf = SinceRequest }, change) as MembershipDecision.Reject;

        MemberHealth SinceRequest(string id) =>
            peers.Find(id)?.HasAnsweredSince(requestedAt) == true
                ? view.HealthOf(id)
                : view.HealthOf(id) with
                {
                    HasFailed = true,
                };
    }

    private async Task<bool> ConfirmLeadershipAsync(CancellationToken cancellation) =>
        replicator.Current is { } leadership
        && await leadership.ConfirmAsync(progress.Committed).WaitAsync(cancellation);

    // Whether a member that responded recently is recovering or has just failed a request, so that its state may soon
    // change.
    private bool IsAnyMemberUnsettled(MembershipView view) =>
        view.Current.Members.Any(member =>
            view.HealthOf(member.Id) is var health
            && health.LastContact <= settleTime
            && (health.IsRecovering || health.HasFailed)
        );
}
