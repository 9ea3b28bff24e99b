using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Node.Consensus.CatchUp;

/// <summary>
/// A node whose log or rows were damaged has forgotten what it acknowledged. It gives no vote, stands for no election and
/// answers no read, until it has all that a leader had at a moment after it began anew: whatever it once acknowledged
/// and was committed is in that, for the elections it took no part in were decided by nodes that have it.
/// <para>
/// A node whose folder was empty may be new, or have lost its disk, which is the same but for what it forgot. While its log is empty it
/// helps to elect those who have as little, as all do when a cluster begins, and counts from its first vote on; to whoever has
/// more it gives none before it has caught up.
/// </para>
/// </summary>
internal sealed partial class Rebuild(
    NodeStorage storage, IReadOnlyList<PeerMember> peers, CommitProgress progress, LeaderWatch leaders, RaftNode raft, Action<string> standBy,
    ConsensusOptions options, Action<int, string> stop, ILogger logger) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private volatile bool _isOver = storage.RebuildReason is null;
    private volatile bool _isNew = storage.IsNew;
    private long _lostUpTo = storage.RebuildReason is null && !storage.IsNew ? 0 : long.MaxValue;
    private Task _running = Task.CompletedTask;

    /// <summary>Whether this node has what it acknowledged.</summary>
    public bool IsOver => _isOver;

    /// <summary>Whether nobody knows yet whether it ever acknowledged anything.</summary>
    public bool IsNew => _isNew;

    /// <summary>Why it has not; null when it has.</summary>
    public string? Reason => _isOver ? null : storage.RebuildReason;

    /// <summary>Up to which revision it may have acknowledged what it no longer has, besides the rows; 0 for none.</summary>
    public long LostUpTo => Volatile.Read(ref _lostUpTo);

    /// <summary>Begins to wait for the moment at which it has, if it has not.</summary>
    public void Start()
    {
        if (!_isOver)
        {
            Log.Begun(logger, storage.RebuildReason!);
            _running = RunAsync(ComeBackAsync, _stopping.Token);
        }
        else if (_isNew)
        {
            _running = RunAsync(GrowUpAsync, _stopping.Token);
        }
    }

    /// <summary>It is about to vote: a cluster begins, and this node with it.</summary>
    public void Found()
    {
        if (_isNew)
        {
            Volatile.Write(ref _lostUpTo, storage.Rows.Applied.Revision);
            storage.Folders.EndRebuild();
            _isNew = false;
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

        Volatile.Write(ref _lostUpTo, storage.Rows.Applied.Revision);
        storage.Folders.EndRebuild();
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
        var link = peers.FirstOrDefault(peer => peer.Member == leader)?.Link;
        if (link is null || await FollowerReadIndex.AskAsync(link, token).ConfigureAwait(false) is not { } readIndex)
        {
            await leaders.WaitForChangeAsync(leader, options.HeartbeatInterval, token).ConfigureAwait(false);
            return false;
        }

        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(token);
        expiry.CancelAfter(options.ElectionTimeout * 10);
        try
        {
            await progress.Applied.WaitAsync(readIndex.LastIndex, expiry.Token).ConfigureAwait(false);
            standBy(leader.Id); // Its vote in this term may be forgotten, too.
            return true;
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // A snapshot may take long, or a later leader's log is shorter: the next answer names what to wait for then.
            return false;
        }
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
