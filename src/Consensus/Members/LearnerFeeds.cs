using System.Collections.Immutable;
using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Replicates the leader's committed entries to learners, and for a while to removed members so that they learn of
/// their removal. A feed is the task that does so for one member. The Raft library can't do this, because it counts
/// every member that it knows as a voter.
/// </summary>
internal sealed class LearnerFeeds(
    RaftNode raft,
    PersistentLog persistent,
    IRaftLog log,
    CommitProgress progress,
    ConfigurationStore configurations,
    PeerTable peers,
    ConsensusOptions options,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>
    /// How long the leader tries to notify a removed member. After that, other nodes tell it when it calls them.
    /// </summary>
    private static readonly TimeSpan _removalNoticeTimeout = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();

    // The running feeds, and the former members with the timestamps of their removal. Both guarded by the gate.
    private readonly Dictionary<PeerMember, Task> _feeds = [];
    private ImmutableDictionary<PeerMember, long> _formerMembers = ImmutableDictionary<PeerMember, long>.Empty;

    // Completed and replaced at a commit, but only while some feed waits for it. The counter says how many do.
    private TaskCompletionSource _commit = NewSignal();
    private int _waitingFeeds;

    /// <summary>
    /// Starts a feed for each member that needs one and has none. Called periodically, and when the members change.
    /// </summary>
    public void StartFeeds()
    {
        if (!raft.IsLeading || _stopping.IsCancellationRequested)
        {
            return;
        }

        var term = persistent.LeaderTerm;
        lock (_gate)
        {
            foreach (var finished in _feeds.Where(run => run.Value.IsCompleted).Select(run => run.Key).ToArray())
            {
                _feeds.Remove(finished);
            }

            // The learners (members that are not voters) and the former members need a feed, except for this node.
            foreach (
                var peer in peers.All.Except(peers.Voters).Concat(_formerMembers.Keys).Where(peer => peer.IsRemote)
            )
            {
                if (!_feeds.ContainsKey(peer))
                {
                    _feeds[peer] = BackgroundTasks.WatchAsync(
                        "learner",
                        OnFailure.EndNode,
                        Task.Run(() => FeedAsync(peer, term), CancellationToken.None)
                    );
                }
            }
        }
    }

    /// <summary>Called when the commit index rises.</summary>
    public void Wake()
    {
        if (Volatile.Read(ref _waitingFeeds) > 0)
        {
            Interlocked.Exchange(ref _commit, NewSignal()).TrySetResult();
        }
    }

    /// <summary>Called with the members that were removed or have changed their address.</summary>
    public void OnMembersLeft(IReadOnlyList<PeerMember> gone)
    {
        lock (_gate)
        {
            _formerMembers = _formerMembers.AddRange(
                gone.Select(peer => KeyValuePair.Create(peer, time.GetTimestamp()))
            );
        }

        StartFeeds();
        CloseFinishedLinks();
    }

    /// <summary>Closes the links to former members that need no notification any more, or can't get one.</summary>
    public void CloseFinishedLinks()
    {
        foreach (var (peer, since) in _formerMembers)
        {
            // Only a leader notifies, and not itself. A name that is still in the table has only changed its address.
            var needsNotice = raft.IsLeading && peer.IsRemote && peers.Find(peer.Member.Id) is null;
            if (!needsNotice || time.GetElapsedTime(since) > _removalNoticeTimeout)
            {
                Close(peer);
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        Task[] running;
        lock (_gate)
        {
            running = [.. _feeds.Values];
        }

        await Task.WhenAll(running).ConfigureAwait(false);
        foreach (var peer in _formerMembers.Keys)
        {
            peer.Close();
        }

        _stopping.Dispose();
    }

    private async Task FeedAsync(PeerMember peer, long term)
    {
        try
        {
            while (raft.IsLeading && persistent.LeaderTerm == term && NeedsFeed(peer))
            {
                var committed = progress.Committed;
                var fed = await FeedOnceAsync(peer, term, committed).ConfigureAwait(false);
                if (fed == LearnerProgress.CaughtUp && KnowsOfRemoval(peer, committed))
                {
                    Close(peer);
                    return;
                }

                if (fed != LearnerProgress.Behind)
                {
                    // A learner that has caught up waits for the next commit or heartbeat. One that can't receive
                    // entries now waits even if more is committed already: no commit index exceeds long.MaxValue.
                    var wakeAbove = fed == LearnerProgress.CaughtUp ? committed : long.MaxValue;
                    await WaitForCommitOrHeartbeatAsync(wakeAbove).ConfigureAwait(false);
                }
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    // Sends the next entries, or a heartbeat. If the member does not respond, the feed waits and tries again.
    private async Task<LearnerProgress> FeedOnceAsync(PeerMember peer, long term, long committed)
    {
        try
        {
            return await peer.FeedAsync(term, log, committed, _stopping.Token).ConfigureAwait(false);
        }
        catch (Exception lost) when (lost is MemberUnavailableException or ObjectDisposedException)
        {
            return LearnerProgress.Waiting;
        }
    }

    private bool NeedsFeed(PeerMember peer) =>
        _formerMembers.ContainsKey(peer) || (peers.All.Contains(peer) && !peers.Voters.Contains(peer));

    // Whether a former member that has all entries up to "committed" has thereby received its own removal.
    private bool KnowsOfRemoval(PeerMember peer, long committed) =>
        _formerMembers.ContainsKey(peer)
        && configurations.NewestUpTo(log, committed).Configuration.Find(peer.Member.Id) is null;

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Waits until the commit index exceeds <paramref name="committed"/>, or it is time for a heartbeat.
    /// </summary>
    private async Task WaitForCommitOrHeartbeatAsync(long committed)
    {
        Interlocked.Increment(ref _waitingFeeds);
        try
        {
            var commit = Volatile.Read(ref _commit).Task;
            if (progress.Committed <= committed)
            {
                await commit.WaitAsync(options.HeartbeatInterval, time, _stopping.Token).ConfigureAwait(false);
            }
        }
        catch (TimeoutException)
        {
            // Time for a heartbeat.
        }
        finally
        {
            Interlocked.Decrement(ref _waitingFeeds);
        }
    }

    private void Close(PeerMember peer)
    {
        lock (_gate)
        {
            _formerMembers = _formerMembers.Remove(peer);
        }

        peer.Close();
    }
}
