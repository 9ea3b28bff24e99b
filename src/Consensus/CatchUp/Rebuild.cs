using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Brings a node back after it has lost its log or its vote. Such a node has forgotten its promises, so it must not act
/// as a full member until it has passed two stages:
/// <code>
/// 1. TermUnknown   Its responses do not count, because it may have promised a later leader to reject the current
///                  one. This ends when a majority without this node confirms a leader, whose term it then adopts.
/// 2. CatchingUp    It neither votes nor campaigns until it has applied all that the leader had at that moment.
///                  That includes every committed entry that it once acknowledged.
/// </code>
/// A node that knows where its lost log ended has forgotten no promise. It skips the first stage, and in the second it
/// votes for candidates whose logs reach that far.
/// A node whose folder was empty may be new, or may have lost its disk. It passes the same stages, with one exception:
/// as long as no node that it hears from has entries, it helps to bootstrap a cluster, and counts from its first vote.
/// </summary>
internal sealed partial class Rebuild(
    ICoreStorage storage,
    PeerTable peers,
    CommitProgress progress,
    LeaderWatch leaders,
    RaftNode raft,
    ConsensusOptions options,
    TimeProvider time,
    Action<int, string> stop,
    ILogger logger
) : IAsyncDisposable
{
    // The special values of LostUpTo.
    private const long NothingLost = 0;
    private const long LossUnknown = long.MaxValue;

    private volatile bool _isTermKnown;
    private readonly BackgroundLoops _loops = new();
    private volatile bool _isComplete = storage.RebuildReason is null;
    private volatile bool _isNew = storage.IsNew;
    private long _lostUpTo = storage.RebuildReason is null && !storage.IsNew ? NothingLost : LossUnknown;

    /// <summary>Whether the rebuild is complete or was not needed: this node has all that it acknowledged.</summary>
    public bool IsComplete => _isComplete;

    /// <summary>
    /// Whether the node started with an empty folder, and it is still unknown whether it ever acknowledged anything.
    /// </summary>
    public bool IsNew => _isNew;

    /// <summary><see cref="IsComplete"/> and <see cref="IsNew"/> combined, for elections.</summary>
    public DiskState Disk =>
        (_isComplete, _isNew) switch
        {
            (false, _) => DiskState.Rebuilding,
            (_, true) => DiskState.New,
            _ => DiskState.Intact,
        };

    /// <summary>The stage of the rebuild, as reported to leaders.</summary>
    public RecoveryStage Stage =>
        Disk switch
        {
            DiskState.Intact => RecoveryStage.Done,
            _ when _isTermKnown => RecoveryStage.CatchingUp,
            _ => RecoveryStage.TermUnknown,
        };

    /// <summary>Why the node is being rebuilt; null when it is not.</summary>
    public string? Reason => _isComplete ? null : storage.RebuildReason;

    /// <summary>
    /// For tables without a leader, whose replicas the log does not refill: the revision up to which this node may have
    /// lost writes that it acknowledged. It is 0 if nothing was lost, and <see cref="long.MaxValue"/> until the node
    /// has caught up. From then on it is the revision at which it did.
    /// </summary>
    public long LostUpTo => Volatile.Read(ref _lostUpTo);

    private PersistentLog Persistent => (PersistentLog)raft.AuditTrail;

    /// <summary>Starts to catch up in the background, if the node is being rebuilt or is new.</summary>
    public void Start()
    {
        if (!_isComplete)
        {
            Log.Begun(logger, storage.RebuildReason!);
            if (storage.LostLogEnd is not null)
            {
                _isTermKnown = true;
            }

            Run(RebuildAsync);
        }
        else if (_isNew)
        {
            Run(CatchUpAsNewNodeAsync);
        }
    }

    /// <summary>
    /// Ends the state of being new. Called before the node votes in a cluster that is bootstrapping, or when it has
    /// caught up.
    /// </summary>
    public void MarkEstablished()
    {
        if (_isNew)
        {
            Volatile.Write(ref _lostUpTo, storage.Applied.Revision);
            storage.EndRebuild();
            _isNew = false;
            _isTermKnown = true;
        }
    }

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private void Run(Func<CancellationToken, Task> catchUp) =>
        _loops.Add(BackgroundTasks.WatchAsync("rebuild", OnFailure.EndNode, RunAsync(catchUp, _loops.Token)));

    private async Task RunAsync(Func<CancellationToken, Task> catchUp, CancellationToken token)
    {
        try
        {
            await catchUp(token);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The node is stopping. The rebuild continues after the next start.
        }
        catch (LogFailedException)
        {
            // The vote store has failed, and has already stopped the node.
        }
        catch (DiskException failed)
        {
            stop(LogFaults.CodeOf(failed), failed.Message);
        }
    }

    private async Task RebuildAsync(CancellationToken token)
    {
        // Each failed attempt has already waited, so the loop needs no delay.
        while (!await TryCatchUpAsync(token)) { }

        Volatile.Write(ref _lostUpTo, storage.Applied.Revision);
        storage.EndRebuild();
        _isComplete = true;

        // Leave the library's standby mode, which has kept the node from campaigning.
        await raft.RevertToNormalModeAsync(token);
        Log.Ended(logger, progress.Applied.Reached);
    }

    /// <summary>
    /// Catches up with an existing cluster, unless the node stops being new first, by voting in a bootstrap.
    /// </summary>
    private async Task CatchUpAsNewNodeAsync(CancellationToken token)
    {
        while (_isNew && !await TryCatchUpAsync(token)) { }

        if (_isNew)
        {
            MarkEstablished();
            Log.Grown(logger, progress.Applied.Reached);
        }
    }

    /// <summary>Makes one attempt at both stages. Returns false, after a wait, if it must be repeated.</summary>
    private async Task<bool> TryCatchUpAsync(CancellationToken token)
    {
        var leader = await leaders.WaitAsync(token);
        // Ask the leader for a read index, which it returns only after a majority has confirmed it. Then adopt its
        // term.
        if (
            peers.Find(leader.Id) is not { Link: { } link } peer
            || await FollowerReadIndex.GetAsync(link, token) is not { } readIndex
            || !await LearnTermAsync(peer, token)
        )
        {
            await leaders.WaitForChangeAsync(leader, options.HeartbeatInterval, token);
            return false;
        }

        // Wait until this node has applied the leader's log as it was at that moment.
        using var limit = new CancellationTokenSource(options.ElectionTimeout * 10, time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(token, limit.Token);
        try
        {
            await progress.Applied.WaitAsync(readIndex.LastIndex, expiry.Token);

            // This node may have voted in this term and forgotten it. Record a vote, so that it can't give a second.
            Persistent.AssumeVotedFor(leader.Id);
            return true;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // A snapshot may take long, or a later leader's log may be shorter. The next attempt gets a new index to
            // wait for.
            return false;
        }
    }

    /// <summary>
    /// Adopts the term of a leader that a majority has just confirmed. That term may be later than the one in which
    /// this node last heard from it. The term is fetched with a pre-vote, which nodes of every version support.
    /// </summary>
    private async Task<bool> LearnTermAsync(PeerMember leader, CancellationToken token)
    {
        if (_isTermKnown)
        {
            return true;
        }

        // Only the term in the reply matters, so the request names an empty log.
        var request = new VoteRequest(VoteKind.PreVote, raft.Term, LastIndex: 0, LastTerm: 0);
        if (await leader.RequestVoteAsync(request, isNeeded: static () => true, token) is not { } reply)
        {
            return false;
        }

        Persistent.RaiseTerm(reply.Term);
        _isTermKnown = true;
        return true;
    }

    private static partial class Log
    {
        [LoggerMessage(
            1241,
            LogLevel.Warning,
            "this node is being rebuilt from the other nodes, and can't become leader or serve reads until that is "
                + "complete: {Reason}"
        )]
        public static partial void Begun(ILogger logger, string reason);

        [LoggerMessage(
            1242,
            LogLevel.Information,
            "this node is rebuilt, up to entry {Index}, and is a full member again"
        )]
        public static partial void Ended(ILogger logger, long index);

        [LoggerMessage(
            1243,
            LogLevel.Information,
            "this node is new, has caught up with the others to entry {Index}, and is now a full member"
        )]
        public static partial void Grown(ILogger logger, long index);
    }
}
