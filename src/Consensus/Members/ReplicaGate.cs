namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Delays a membership change until the replicas of tables without a leader are ready for it. The voters store those
/// replicas, so any change of the voters moves rows. This class decides whether the member must hand its rows over, or
/// counts as dead, so that rows which only it has are lost.
/// </summary>
/// <remarks>
/// One call waits only a few seconds, and the caller retries until the rows have moved. A member that does not respond
/// may only be partitioned, and still acknowledge writes. So a change that can lose its rows takes it for dead only if
/// the request says so. Any other change does after some seconds of silence.
/// </remarks>
internal sealed class ReplicaGate(MembershipRules rules, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan _cancelTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Prepares the replicas of tables without a leader; null while this node serves none.</summary>
    public IReplicaMembership? Handler { get; set; }

    /// <summary>Waits, a few seconds at most, until the replicas are ready for a change.</summary>
    /// <param name="next">The resulting configuration.</param>
    public async ValueTask<ReplicaVerdict> WaitUntilReadyAsync(
        MemberChange change,
        ClusterConfiguration next,
        Func<MembershipView> view,
        CancellationToken cancellation
    )
    {
        var changesVoters = next.Voters.Count() != view().Current.Voters.Count();
        var movesRows =
            changesVoters
            || (change is MemberChange.Remove && view().Current.Find(change.Id) is not { IsReplica: true });
        if (Handler is not { } handler || !movesRows)
        {
            return new ReplicaVerdict(Rejection: null, Warning: null);
        }

        // 1. Ask the replicas to prepare. A member that is alive must hand its rows over first. The obstacle says why
        // the change must wait; it is null if the replicas are ready.
        var mayLoseRows =
            change is MemberChange.Remove
            && handler.HasTables
            && view().Current.Find(change.Id) is { } member
            && !UnstartedMember.Is(member);
        var mayCountAsDead = !mayLoseRows || change is MemberChange.Remove { IsDead: true };
        var isDead = IsDead(change, mayCountAsDead, view());
        var obstacle = await PrepareAsync(handler, change, changesVoters, isAlive: !isDead, cancellation);

        // 2. The member may have just died. Wait until that is clear, and if so, prepare without it.
        if (obstacle is not null && !isDead && mayCountAsDead)
        {
            await AwaitResponseOrDeathAsync(change.Id, view, cancellation);
            isDead = IsDead(change, mayCountAsDead, view());
            if (isDead)
            {
                obstacle = await PrepareAsync(handler, change, changesVoters, isAlive: false, cancellation);
            }
        }

        if (obstacle is null)
        {
            return new ReplicaVerdict(Rejection: null, Warning: isDead && mayLoseRows ? DescribeLoss(change.Id) : null);
        }

        // 3. The replicas are not ready, so reject the change. ChangeInProgress tells the caller to retry, which can't
        // help if too few owners of a partition would remain.
        var isSilentButNotDead = !isDead && !rules.Responds(view(), change.Id);
        var rejection = obstacle.IsFinal
            ? new MembershipResponse.Rejected(MembershipRejection.WouldLoseQuorum, obstacle.Why)
            : new MembershipResponse.Rejected(
                MembershipRejection.ChangeInProgress,
                isSilentButNotDead ? DescribeSilence(change.Id, mayCountAsDead) : obstacle.Why
            )
            {
                HasBegun = obstacle.HasBegun,
            };
        return new ReplicaVerdict(rejection, Warning: null);
    }

    /// <summary>Undoes what earlier attempts at a removal have begun, now that its caller will not retry.</summary>
    public async Task<MembershipResponse.Rejected> AbandonRemovalAsync(
        string id,
        MembershipResponse.Rejected rejection,
        MembershipView view
    )
    {
        if (Handler is not { } handler || !handler.IsLeaving(id))
        {
            return rejection;
        }

        // The request may have used up its own time.
        using var timeout = new CancellationTokenSource(_cancelTimeout, time);
        WeightRestoration restoration;
        try
        {
            restoration = await handler.CancelLeavingAsync(id, rules.Responds(view, id), timeout.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            restoration = WeightRestoration.Failed;
        }

        var note = restoration switch
        {
            WeightRestoration.Committed => $"The removal is cancelled, and {id} has its placement weight again",
            WeightRestoration.Failed => $"The placement weight of {id} could not be restored yet, so retry",
            _ => $"The placement weight of {id} may still be 0: to keep it, run 'raftctl member set {id} --weight N'",
        };
        var reason = restoration is WeightRestoration.Failed ? MembershipRejection.ChangeInProgress : rejection.Reason;
        return new MembershipResponse.Rejected(reason, $"{rejection.Detail}. {note}")
        {
            HasBegun = restoration is WeightRestoration.Failed,
        };
    }

    private static string DescribeSilence(string id, bool mayCountAsDead) =>
        mayCountAsDead
            ? $"{id} does not respond, but has not been unresponsive long enough to count as dead: retry later"
            : $"{id} does not respond, and may have the only copy of writes to leaderless tables: start or reconnect "
                + $"it. If it is permanently lost, run 'raftctl member remove {id} --dead', which abandons them";

    private static string DescribeLoss(string id) =>
        $"{id} did not respond, and was removed without transferring its rows. Writes to leaderless tables that only "
        + $"{id} has, such as those with w=1, are lost";

    /// <summary>Has the replicas move the rows for a change, and returns why it must still wait, or null.</summary>
    private static async ValueTask<RemovalWait?> PrepareAsync(
        IReplicaMembership handler,
        MemberChange change,
        bool changesVoters,
        bool isAlive,
        CancellationToken cancellation
    )
    {
        // A member that is removed first transfers its partitions of sharded tables.
        if (
            change is MemberChange.Remove
            && await handler.PrepareLeavingAsync(change.Id, isAlive, cancellation) is { } obstacle
        )
        {
            return obstacle;
        }

        string? why = null;
        if (changesVoters)
        {
            why = await handler.PrepareVoteChangeAsync(change.Id, isAlive, cancellation);
        }
        else if (isAlive)
        {
            // No vote changes, so a learner is removed. It may still have rows to deliver, if it was a voter before.
            why = await handler.PrepareRemovalAsync(change.Id, cancellation);
        }

        return why is null ? null : new RemovalWait(why, IsFinal: false);
    }

    /// <summary>Whether the member counts as dead, so that the change need not wait for its rows.</summary>
    private bool IsDead(MemberChange change, bool mayCountAsDead, MembershipView view)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DeadAtOnce))
        {
            return !rules.Responds(view, change.Id);
        }
#endif
        // A member that is declared dead and responds hands its rows over all the same.
        return change is MemberChange.Remove { IsDead: true }
            ? !rules.Responds(view, change.Id)
            : mayCountAsDead && rules.UntilDead(view, change.Id) <= TimeSpan.Zero;
    }

    /// <summary>Waits until a member responds, or has been silent long enough to count as dead.</summary>
    private async Task AwaitResponseOrDeathAsync(string id, Func<MembershipView> view, CancellationToken cancellation)
    {
        while (
            view() is var now
            && !rules.Responds(now, id)
            && rules.UntilDead(now, id) > TimeSpan.Zero
            && !cancellation.IsCancellationRequested
        )
        {
            await Task.Delay(_pause, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}

/// <summary>Whether the replicas are ready for a membership change.</summary>
/// <param name="Rejection">Why the change can't be made now; null when it can.</param>
/// <param name="Warning">What may be lost through the change; null for nothing.</param>
internal readonly record struct ReplicaVerdict(MembershipResponse.Rejected? Rejection, string? Warning);
