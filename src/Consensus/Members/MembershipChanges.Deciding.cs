namespace RaftCluster.Node.Consensus.Members;

/// <content>Gets current facts about the members, and has the rules decide on them.</content>
internal sealed partial class MembershipChanges
{
    private async Task<MemberChange> ProbeAsync(MemberChange.Alter move, CancellationToken cancellation)
    {
        var members = MembershipRules.ProbesFor(View, move);
        var found = await Task.WhenAll(members.Select(member => claim.LocateAsync(member, cancellation)));
        return move with
        {
            Found = members.Zip(found).ToDictionary(),
            IsUrlDead =
                members is [var old, var moved, ..]
                && moved.Url != old.Url
                && found[1]?.Contradicts(moved) == true
                && !await _replicas.IsListening(new PeerAddress(moved.Url.IdnHost, moved.Url.Port)),
        };
    }

    private static string? UrlWarning(MemberChange change) =>
        change is MemberChange.Alter { IsUrlDead: true, Url: { } url }
            ? $"{change.Id} is running, but nothing listens at {Addresses.Format(url)}: restart it with that URL, "
                + "or move it back"
            : null;

    /// <summary>
    /// Decides on a change. A rejection due to a member's state is retried briefly if the next heartbeat may change
    /// that state: a new leader has not heard from all members yet, and a member may have just caught up or restarted.
    /// </summary>
    /// <returns>Null if this node has lost the leadership.</returns>
    private async ValueTask<MembershipDecision?> DecideAsync(MemberChange change, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        var isConfirmed = false;
        while (true)
        {
            var view = View;
            var decision = rules.Decide(view, change);
            var mayStateChange =
                view.LedFor < settleTime || (time.GetElapsedTime(started) < settleTime && IsAnyMemberUnsettled(view));
            var dependsOnMembers =
                decision is MembershipDecision.Reject
                {
                    Reason: MembershipRejection.WouldLoseQuorum
                        or MembershipRejection.LearnerBehind
                        or MembershipRejection.MembersTooOld,
                };

            if (
                decision is not MembershipDecision.Reject
                && RejectionWithoutSilent(view, change, started) is { } unproven
            )
            {
                // A partitioned leader must not blame the others. The round also brings most responses at once.
                if (!isConfirmed)
                {
                    if (!await ConfirmLeadershipAsync(cancellation))
                    {
                        return null;
                    }

                    isConfirmed = true;
                    continue;
                }

                if (cancellation.IsCancellationRequested)
                {
                    return unproven;
                }
            }
            else if (!dependsOnMembers || !mayStateChange || cancellation.IsCancellationRequested)
            {
                return decision;
            }

            await Task.Delay(_pause, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// The rejection of a change if only the members count that have responded since it was requested. One that was
    /// stopped or partitioned a moment earlier still looks healthy.
    /// </summary>
    private MembershipDecision.Reject? RejectionWithoutSilent(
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
