using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Makes the deliberate changes of leader: hand-over, failover and draining on an operator's request, and resigning
/// when the node stops or its row store fails.
/// </summary>
/// <remarks>
/// In a hand-over, a working leader makes another node lead. In a failover, this node campaigns because there is no
/// working leader. The known leader is null while there is none, and also while this node is elected but has not
/// committed an entry yet.
/// </remarks>
internal sealed partial class LeadershipChanges(
    ConsensusOptions options,
    PersistentLog persistent,
    PeerTable peers,
    RaftNode raft,
    KnownLeader knownLeader,
    ClusterReadIndex readIndex,
    Proposer proposer,
    HandOver handOver,
    Elector elector,
    ICoreStorage storage,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    // Lets one DrainAsync run at a time, so that undoing a failed drain can't undo another call's.
    private readonly AsyncLock _drains = new();
    private readonly CancellationTokenSource _disposing = new();

    // The hand-over that started when this node was last elected although it is drained.
    private Task _drainedHandOver = Task.CompletedTask;

    /// <summary>Called before the library starts. The only voter leads without an election, if it may lead.</summary>
    public void LeadIfOnlyVoter()
    {
        var voters = storage.Configurations.Newest(storage.Log).Configuration.Voters.ToArray();
        if (voters is not [var alone] || alone.Id != options.Self.Id)
        {
            return;
        }

        if (!elector.MayLeadAmong([alone.Id]))
        {
            raft.MustNotLeadAlone = true;
            return;
        }

        if (storage.Log.LastIndex == 0)
        {
            Log.Bootstraps(logger);
        }

        persistent.LeadAlone();
    }

    /// <summary>
    /// Hands the leadership over to the node <paramref name="to"/>, or if that is null to the best voter.
    /// If the transfer fails, this node continues to lead.
    /// </summary>
    public async ValueTask<LeadershipResult> HandOverAsync(string? to, CancellationToken cancellation)
    {
        if (knownLeader.Leader?.Id != options.Self.Id)
        {
            return new LeadershipResult.NotLeader();
        }

        var term = persistent.LeaderTerm;
        var result = to is null ? await handOver.ToAnyAsync(cancellation) : await handOver.ToAsync(to, cancellation);
        switch (result)
        {
            // A hand-over to this node itself succeeds without any change, and is not logged.
            case LeadershipResult.Done { Leader: { } successor } when successor.Id != options.Self.Id:
                Log.HandedOver(logger, term, successor.Id);
                break;
            case LeadershipResult.Rejected rejected:
                Log.NotHandedOver(logger, term, rejected.Why);
                break;
        }

        return result;
    }

    /// <summary>Makes this node campaign on an operator's request, even if automatic failover is off.</summary>
    public async ValueTask<LeadershipResult> FailOverAsync(CancellationToken cancellation)
    {
        // A failover is only for a cluster without a working leader.
        if (await LiveLeaderAsync(cancellation) is { } alive)
        {
            return alive.Id == options.Self.Id
                ? new LeadershipResult.Done(alive)
                : new LeadershipResult.Rejected(
                    $"{alive.Id} is the leader and still has a quorum: transfer the leadership instead"
                );
        }

        // This node may be unable to campaign, for example because it is drained.
        if (elector.ReasonNotToCampaign is { } rejection)
        {
            return new LeadershipResult.Rejected($"{options.Self.Id} {rejection}");
        }

        // Keep campaigning until some node leads, or the caller cancels.
        var term = raft.Term;
        try
        {
            while (true)
            {
                // Wait until a leader is known, but at most about as long as one election takes.
                elector.RequestCampaign(isRequested: true);
                await knownLeader.Watch.WaitForChangeAsync(
                    known: null,
                    ElectionRules.SlotOf(options.ElectionTimeout),
                    cancellation
                );
                if (knownLeader.Leader is { } leader)
                {
                    return leader.Id == options.Self.Id
                        ? new LeadershipResult.Done(leader)
                        : new LeadershipResult.Rejected($"{leader.Id} became the leader instead");
                }
            }
        }
        catch (OperationCanceledException)
        {
            // Tell the operator what the other voters last responded.
            var responses = elector.LastResponses;

            // First, so that no campaign begins after the result has said that there was none.
            elector.RequestCampaign(isRequested: false);
            return new LeadershipResult.Rejected(
                $"{options.Self.Id} was not elected{(responses.Length > 0 ? $": {responses}" : "")}"
            )
            {
                HasCampaign = elector.IsCampaigning || raft.Term != term,
            };
        }
        finally
        {
            elector.RequestCampaign(isRequested: false);
        }
    }

    /// <summary>
    /// Drains this node, so that it hands over the leadership and avoids it from then on, or ends that.
    /// </summary>
    public async ValueTask<LeadershipResult> DrainAsync(bool drained, CancellationToken cancellation)
    {
        using (await _drains.AcquireAsync(cancellation))
        {
            if (elector.IsDrained != drained)
            {
                // Set the flag before the hand-over, so that this node is not elected again at once. Store it on disk,
                // so that it survives a restart in between.
                storage.IsDrained = drained;
                elector.IsDrained = drained;
                Log.Drained(logger, drained ? "drained: it avoids leadership" : "no longer drained");
            }

            // If no other node can lead, undo the drain. On a follower the result is NotLeader, and the drain stands.
            if (drained && await HandOverAsync(to: null, cancellation) is LeadershipResult.Rejected rejected)
            {
                elector.IsDrained = false;
                storage.IsDrained = false;
                return new LeadershipResult.Rejected(
                    $"no node can take over the leadership from {options.Self.Id}: {rejected.Why}"
                );
            }

            return new LeadershipResult.Done(knownLeader.Leader);
        }
    }

    /// <summary>
    /// Whether this node leads and accepts proposals. If it was just elected, this waits for its first commit.
    /// </summary>
    public async ValueTask<bool> LeadsSoonAsync(CancellationToken cancellation)
    {
        try
        {
            await knownLeader.WaitForFirstCommitAsync(cancellation);
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        // The proposer is paused during a hand-over.
        return knownLeader.Leader?.Id == options.Self.Id && !proposer.IsPaused;
    }

    /// <summary>Hands the leadership over before this node stops, if there is another voter.</summary>
    public async ValueTask ResignAsync(CancellationToken cancellation)
    {
        elector.BeginStop();
        if (peers.Voters.Length > 1)
        {
            await HandOverAsync(to: null, cancellation);
        }
    }

    /// <summary>
    /// Ends the process because the row store has failed, after trying to hand over the leadership. Until then, the
    /// rows serve no worse than before.
    /// </summary>
    public async Task FailAsync(StorageException failed, Action<int, string> stopOnStoreFailure)
    {
        await ResignBeforeExitAsync();
        stopOnStoreFailure(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
    }

    /// <summary>Hands over if this node leads, but waits only briefly for that.</summary>
    public async Task ResignBeforeExitAsync()
    {
        using var expiry = new CancellationTokenSource(options.ElectionTimeout * 2, time);
        try
        {
            await ResignAsync(expiry.Token);
        }
        catch (OperationCanceledException) when (expiry.IsCancellationRequested)
        {
            // No node took over in time. The process ends anyway.
        }
    }

    /// <summary>Called when this node was elected. If it is drained, it hands over as soon as it can.</summary>
    public void OnElected()
    {
        if (elector.IsDrained)
        {
            _drainedHandOver = BackgroundTasks.WatchAsync(
                "drain",
                OnFailure.EndNode,
                HandOverWhileDrainedAsync(_drainedHandOver, _disposing.Token)
            );
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _disposing.CancelAsync();
        await _drainedHandOver;
        _disposing.Dispose();
    }

    /// <summary>
    /// Hands over as soon as another node can lead. This node is drained, and leads only because no other node did.
    /// </summary>
    /// <param name="before">This method's task from an earlier term.</param>
    private async Task HandOverWhileDrainedAsync(Task before, CancellationToken token)
    {
        // Chain the tasks, so that they don't overlap, and DisposeAsync need only await the last.
        await before;
        try
        {
            while (elector.IsDrained && raft.IsLeading)
            {
                await knownLeader.WaitForFirstCommitAsync(token);
                if (await HandOverAsync(to: null, token) is not LeadershipResult.Done)
                {
                    // Try again after an election timeout, or as soon as the leader changes.
                    await knownLeader.Watch.WaitForChangeAsync(knownLeader.Leader, options.ElectionTimeout, token);
                }
            }
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The node is stopping, or no longer leads.
        }
    }

    /// <summary>The leader, if it confirms its leadership within an election timeout; otherwise null.</summary>
    private async ValueTask<Member?> LiveLeaderAsync(CancellationToken cancellation)
    {
        if (knownLeader.Leader is not { } leader)
        {
            return null;
        }

        using var limit = new TimeLimit(options.ElectionTimeout, time, cancellation);
        return await readIndex.ConfirmLeadershipAsync(limit.Token) is not null
            // The leader may have changed during the confirmation, so prefer the one that is known now.
            ? knownLeader.Leader ?? leader
            : null;
    }

    private static partial class Log
    {
        [LoggerMessage(1002, LogLevel.Information, "handed over the leadership of term {Term} to {Heir}")]
        public static partial void HandedOver(ILogger logger, long term, string heir);

        [LoggerMessage(1004, LogLevel.Warning, "the leadership of term {Term} was not handed over: {Reason}")]
        public static partial void NotHandedOver(ILogger logger, long term, string reason);

        [LoggerMessage(1005, LogLevel.Information, "this node is {State}")]
        public static partial void Drained(ILogger logger, string state);

        [LoggerMessage(
            1265,
            LogLevel.Warning,
            "bootstrapping a new, empty cluster with this node as its only voter. That is expected at its first start. "
                + "If it has had data before, stop it and mount its volume. --first-start never prevents this"
        )]
        public static partial void Bootstraps(ILogger logger);
    }
}
