using System.Collections.Concurrent;
using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Delays a membership change until the replicas of tables without a leader are ready for it. The voters store those
/// replicas, so any change of the voters moves rows. This class decides whether the member must hand its rows over, or
/// counts as dead, so that rows which only it has are lost.
/// </summary>
/// <remarks>
/// One call waits only a few seconds, and the caller retries until the rows have moved. A member that is to be removed
/// is in one of these states:
/// <code>
/// alive    It responds. The removal waits until it has handed its rows over.
/// leaving  It was alive during an earlier attempt. If it is silent now, it may only be restarting, so the removal
///          goes on waiting.
/// dead     It is not leaving, has been silent for some seconds, and nothing listens at its address. Or it is silent,
///          and an operator has declared it dead. The removal does not wait for its rows.
/// </code>
/// </remarks>
internal sealed class ReplicaGate(MembershipRules rules, TimeProvider time)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan _connectTimeout = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _cancelTimeout = TimeSpan.FromSeconds(2);

    /// <summary>A removal that has not been requested again for this long is abandoned.</summary>
    private static readonly TimeSpan _abandonedAfter = TimeSpan.FromMinutes(1);

    /// <summary>The leaving members, each with the timestamp at which its removal was last requested.</summary>
    private readonly ConcurrentDictionary<string, long> _leaving = new(StringComparer.Ordinal);

    /// <summary>Prepares the replicas of tables without a leader; null while this node serves none.</summary>
    public IReplicaMembership? Handler { get; set; }

    /// <summary>
    /// Whether a process listens at an address. The operating system accepts connections for a paused process too.
    /// </summary>
    public Func<PeerAddress, Task<bool>> IsListening { get; init; } = IsListeningAsync;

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
        var started = time.GetTimestamp();
        var isDead = await IsDeadAsync(handler, change, view());
        var obstacle = await PrepareAsync(handler, change, changesVoters, isAlive: !isDead, cancellation);

        // 2. The member may have just died. Wait until that is clear, and if so, prepare without it. Skip this for a
        // leaving member, because only an operator can declare that one dead.
        if (obstacle is not null && !isDead && !IsLeaving(handler, change))
        {
            await AwaitResponseOrDeathAsync(change.Id, view, cancellation);
            isDead = await IsDeadAsync(handler, change, view());
            if (isDead)
            {
                obstacle = await PrepareAsync(handler, change, changesVoters, isAlive: false, cancellation);
            }
        }

        if (obstacle is null)
        {
            // The replicas are ready. Warn if a dead member is removed from a cluster that has such tables.
            _leaving.TryRemove(change.Id, out _);
            var losesRows = isDead && change is MemberChange.Remove && handler.HasTables;
            return new ReplicaVerdict(Rejection: null, Warning: losesRows ? DescribeLoss(change.Id) : null);
        }

        // 3. The replicas are not ready, so reject the change.
        return new ReplicaVerdict(Reject(handler, change, view(), obstacle, isDead, started), Warning: null);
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
        return new MembershipResponse.Rejected(reason, $"{rejection.Detail}. {note}");
    }

    /// <summary>Words the rejection of a change, and records whether its member is now leaving.</summary>
    private MembershipResponse.Rejected Reject(
        IReplicaMembership handler,
        MemberChange change,
        MembershipView view,
        RemovalWait obstacle,
        bool isDead,
        long callStartedAt
    )
    {
        // A member becomes leaving if it has responded during this call. Each retry renews that record, so that it does
        // not expire. LastContact is the time since the member's last response.
        var responds = rules.Responds(view, change.Id);
        if (change is MemberChange.Remove && (IsLeaving(handler, change) || HasRespondedDuringCall()))
        {
            _leaving[change.Id] = time.GetTimestamp();
        }

        // A retry can't help, as when too few owners of a partition would remain.
        if (obstacle.IsFinal)
        {
            return new MembershipResponse.Rejected(MembershipRejection.WouldLoseQuorum, obstacle.Why);
        }

        // ChangeInProgress tells the caller to retry.
        var isSilentButNotDead = !responds && !isDead;
        var reason = isSilentButNotDead ? DescribeSilence(handler, change, view) : obstacle.Why;
        return new MembershipResponse.Rejected(MembershipRejection.ChangeInProgress, reason);

        bool HasRespondedDuringCall() =>
            responds && view.HealthOf(change.Id).LastContact < time.GetElapsedTime(callStartedAt);
    }

    private static async Task<bool> IsListeningAsync(PeerAddress address)
    {
        using var timeout = new CancellationTokenSource(_connectTimeout);
        try
        {
            await using var connection = await HappyEyeballs.ConnectAsync(
                HostResolver.Members,
                address.Host,
                address.Port,
                timeout.Token
            );
            return true;
        }
        catch (Exception absent) when (absent is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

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

    /// <summary>
    /// Whether the member counts as dead, so that the change need not wait for its rows. One that has begun to hand its
    /// rows over, or whose process still listens, counts as dead only if the operator says so.
    /// </summary>
    private async ValueTask<bool> IsDeadAsync(IReplicaMembership handler, MemberChange change, MembershipView view)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DeadAtOnce))
        {
            return !rules.Responds(view, change.Id);
        }
#endif
        if (change is MemberChange.Remove { IsDead: true })
        {
            // The operator has declared it dead, which holds unless it responds.
            return !rules.Responds(view, change.Id);
        }

        if (IsLeaving(handler, change) || rules.UntilDead(view, change.Id) > TimeSpan.Zero)
        {
            return false;
        }

        // It has been silent long enough. That suffices if no rows can be lost. A member that only loses its vote can
        // still deliver its rows later, and a cluster without such tables has none.
        var mayLoseRows = change is MemberChange.Remove && handler.HasTables;
        if (!mayLoseRows || view.Current.Find(change.Id) is not { } member)
        {
            return true;
        }

        // A paused process is silent too, so its address must not accept connections either. A partitioned member
        // still looks dead then, which only the strict rule covers.
        return !rules.StrictRemoval && !await IsListening(member.Member.Peer);
    }

    /// <summary>
    /// Whether the member has begun to hand its rows over, or has responded during a recent attempt to remove it.
    /// </summary>
    private bool IsLeaving(IReplicaMembership handler, MemberChange change) =>
        change is MemberChange.Remove
        && (
            handler.IsLeaving(change.Id)
            || (
                _leaving.TryGetValue(change.Id, out var requestedAt)
                && time.GetElapsedTime(requestedAt) < _abandonedAfter
            )
        );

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

    private string DescribeSilence(IReplicaMembership handler, MemberChange change, MembershipView view)
    {
        var advice =
            $"If it is permanently lost, run 'raftctl member remove {change.Id} --dead', which abandons the rows that "
            + "only it has";
        if (IsLeaving(handler, change))
        {
            return $"{change.Id} was handing its rows over, and does not respond now: start it again. {advice}";
        }

        if (rules.StrictRemoval && change is MemberChange.Remove)
        {
            return $"{change.Id} does not respond, and --strict-removal is set: start it again. {advice}";
        }

        return rules.UntilDead(view, change.Id) > TimeSpan.Zero
            ? $"{change.Id} does not respond, but has not been unresponsive long enough to count as dead: retry later"
            : $"{change.Id} does not respond, but its address accepts connections: resume or restart it. {advice}";
    }
}

/// <summary>Whether the replicas are ready for a membership change.</summary>
/// <param name="Rejection">Why the change can't be made now; null when it can.</param>
/// <param name="Warning">What may be lost through the change; null for nothing.</param>
internal readonly record struct ReplicaVerdict(MembershipResponse.Rejected? Rejection, string? Warning);
