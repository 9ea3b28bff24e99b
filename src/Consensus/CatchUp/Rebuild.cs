using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// Brings back a node that has forgotten what it promised, in two stages. First its answers count for nothing, since it
/// may have promised a later leader to refuse this one. That ends when a leader proves itself by a majority without
/// this node. Then it gives no vote and does not stand, until it has all that the leader had at a moment after it began
/// anew: that includes whatever it once acknowledged and was committed.
/// <para>
/// A node whose folder was empty may be new, or may have lost its disk. While no node that it hears has entries, it
/// helps to begin a cluster, and counts from its first vote on.
/// </para>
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
    ILogger logger) : IAsyncDisposable
{
    private readonly TaskCompletionSource _termKnown = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private volatile bool _isOver = storage.RebuildReason is null;
    private volatile bool _isNew = storage.IsNew;
    private long _lostUpTo = storage.RebuildReason is null && !storage.IsNew ? 0 : long.MaxValue;
    private Task _running = Task.CompletedTask;

    /// <summary>Whether this node has what it acknowledged.</summary>
    public bool IsOver => _isOver;

    /// <summary>Whether nobody knows yet whether it ever acknowledged anything.</summary>
    public bool IsNew => _isNew;

    /// <summary>Both of these, for elections.</summary>
    public DiskState Disk => (_isOver, _isNew) switch
    {
        (false, _) => DiskState.Rebuilding,
        (_, true) => DiskState.New,
        _ => DiskState.Whole,
    };

    /// <summary>How far it has come, as leaders are told.</summary>
    public RecoveryStage Stage => Disk switch
    {
        DiskState.Whole => RecoveryStage.Done,
        _ when _termKnown.Task.IsCompleted => RecoveryStage.CatchingUp,
        _ => RecoveryStage.TermUnknown,
    };

    /// <summary>Completes when a node that did not know its term knows it.</summary>
    public Task TermKnown => _termKnown.Task;

    /// <summary>Why it has not; null when it has.</summary>
    public string? Reason => _isOver ? null : storage.RebuildReason;

    /// <summary>Up to which revision it may have acknowledged what it no longer has, besides the rows; 0 for none.</summary>
    public long LostUpTo => Volatile.Read(ref _lostUpTo);

    private PersistentLog Persistent => (PersistentLog)raft.AuditTrail;

    /// <summary>Begins to wait for the moment at which it has, if it has not.</summary>
    public void Start()
    {
        if (!_isOver)
        {
            Log.Begun(logger, storage.RebuildReason!);
            _running = BackgroundTasks.WatchAsync(
                "rebuild", OnFailure.EndNode, RunAsync(ComeBackAsync, _stopping.Token));
        }
        else if (_isNew)
        {
            _running = BackgroundTasks.WatchAsync(
                "rebuild", OnFailure.EndNode, RunAsync(GrowUpAsync, _stopping.Token));
        }
    }

    /// <summary>It is about to vote: a cluster begins, and this node with it.</summary>
    public void Found()
    {
        if (_isNew)
        {
            Volatile.Write(ref _lostUpTo, storage.Applied.Revision);
            storage.EndRebuild();
            _isNew = false;
            _termKnown.TrySetResult();
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _stopping.Dispose();
    }

    private async Task RunAsync(Func<CancellationToken, Task> catchUp, CancellationToken token)
    {
        try
        {
            await catchUp(token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            // The node stops; the next start goes on.
        }
        catch (LogFailedException)
        {
            // The vote's file has ended the node.
        }
        catch (DiskException failed)
        {
            stop(LogFaults.CodeOf(failed), failed.Message);
        }
    }

    private async Task ComeBackAsync(CancellationToken token)
    {
        while (!await HasCaughtUpAsync(token).ConfigureAwait(false))
        {
        }

        Volatile.Write(ref _lostUpTo, storage.Applied.Revision);
        storage.EndRebuild();
        _isOver = true;
        await raft.RevertToNormalModeAsync(token).ConfigureAwait(false);
        Log.Ended(logger, progress.Applied.Reached);
    }

    private async Task GrowUpAsync(CancellationToken token)
    {
        while (_isNew && !await HasCaughtUpAsync(token).ConfigureAwait(false))
        {
        }

        if (_isNew)
        {
            Found();
            Log.Grown(logger, progress.Applied.Reached);
        }
    }

    private async Task<bool> HasCaughtUpAsync(CancellationToken token)
    {
        var leader = await leaders.WaitAsync(token).ConfigureAwait(false);
        if (peers.Find(leader.Id) is not { Link: { } link } peer
            || await FollowerReadIndex.AskAsync(link, token).ConfigureAwait(false) is not { } readIndex
            || !await LearnTermAsync(peer, token).ConfigureAwait(false))
        {
            await leaders.WaitForChangeAsync(leader, options.HeartbeatInterval, token).ConfigureAwait(false);
            return false;
        }

        using var limit = new CancellationTokenSource(options.ElectionTimeout * 10, time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(token, limit.Token);
        try
        {
            await progress.Applied.WaitAsync(readIndex.LastIndex, expiry.Token).ConfigureAwait(false);
            Persistent.StandBy(leader.Id); // Its vote in this term may be forgotten, too.
            return true;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // A snapshot may take long, or a later leader's log is shorter: the next answer names what to wait for then.
            return false;
        }
    }

    /// <summary>
    /// Takes the term of a leader that has just proved itself. That term may be later than the one in which it was
    /// heard. A pre-vote brings it, which nodes of every version answer.
    /// </summary>
    private async Task<bool> LearnTermAsync(PeerMember leader, CancellationToken token)
    {
        if (_termKnown.Task.IsCompleted)
        {
            return true;
        }

        var question = new VoteRequest(VoteKind.Before, raft.Term, 0, 0);
        if (await leader.AskVoterAsync(question, static () => true, token).ConfigureAwait(false) is not { } reply)
        {
            return false;
        }

        Persistent.RaiseTerm(reply.Term);
        _termKnown.TrySetResult();
        return true;
    }

    private static partial class Log
    {
        [LoggerMessage(1241, LogLevel.Warning, "is being rebuilt from the other nodes, and gives no vote and no read until then: {Reason}")]
        public static partial void Begun(ILogger logger, string reason);

        [LoggerMessage(1242, LogLevel.Information, "is rebuilt, up to entry {Index}, and counts again")]
        public static partial void Ended(ILogger logger, long index);

        [LoggerMessage(1243, LogLevel.Information, "is new, has caught up with the others to entry {Index}, and counts from now on")]
        public static partial void Grown(ILogger logger, long index);
    }
}
