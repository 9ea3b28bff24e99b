using System.Diagnostics;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// This node's replication in one term in which it leads: a stream to each other member, and what their replies add up
/// to. An entry is committed when a majority has it. A read is confirmed when a majority has replied to requests that
/// were sent after it began.
/// </summary>
/// <param name="currentTerm">Returns this node's term, which may rise before the library steps down.</param>
/// <param name="state">Returns this node's state hash, which the members compare with their own.</param>
/// <param name="progress">How far it is committed.</param>
/// <param name="quorum">Decides what a majority is.</param>
/// <param name="peers">The members.</param>
/// <param name="ended">Cancelled when this node steps down.</param>
internal sealed class Leadership(
    long term,
    Func<long> currentTerm,
    Func<StateAt> state,
    IRaftLog log,
    CommitProgress progress,
    QuorumRules quorum,
    PeerTable peers,
    ConsensusOptions options,
    CancellationToken ended
)
{
    /// <summary>A voter that hangs delays one read by this time. Later reads skip it.</summary>
    private static readonly TimeSpan _nearestLimit = TimeSpan.FromMilliseconds(20);

    /// <summary>With slower voters, asking only some would save little, and often miss that limit.</summary>
    private static readonly TimeSpan _maxNearRoundTrip = TimeSpan.FromMilliseconds(5);

    // Guards all fields. A stream's lock may be taken under it, but not the other way round.
    private readonly Lock _gate = new();
    private readonly Queue<(long Read, TaskCompletionSource<bool> Confirmed)> _reads = new();
    private volatile AppendStream[] _streams = [];
    private Task _learnerHeartbeats = Task.CompletedTask;
    private long _newestRead;
    private bool _isCommitting;

    // Since when a commit has been waiting for this node's own disk; 0 while none does.
    private long _syncingSince;

    public long Term => term;

    public CancellationToken Ended => ended;

    public bool HasEnded => ended.IsCancellationRequested || currentTerm() != term;

    /// <summary>
    /// Whether this node's own disk holds a commit up. It then sends nothing, so that the others replace a leader whose
    /// disk hangs.
    /// </summary>
    public bool IsStalled =>
        Volatile.Read(ref _syncingSince) is not 0 and var since
        && Stopwatch.GetElapsedTime(since) > options.HeartbeatInterval;

    public long Committed => progress.Committed;

    public StateAt State => state();

    /// <summary>The number of the newest read that has begun.</summary>
    public long NewestRead => Volatile.Read(ref _newestRead);

    /// <summary>The round trip to the nearest majority, for <see cref="Pacing"/>.</summary>
    public TimeSpan RoundTrip
    {
        get
        {
            // Of negated times, the highest that a majority reaches is the shortest. Silent voters come last.
            var negated = quorum.ReachedByMajority(
                own: 0,
                term,
                static stream => stream.IsDown ? long.MinValue : -stream.Peer.Link!.PacingOf(PeerChannel.Entries).Ticks
            );
            return negated == long.MinValue ? TimeSpan.Zero : TimeSpan.FromTicks(-negated);
        }
    }

    /// <summary>The last entry that a member may get: only voters get entries that are not committed.</summary>
    public long LastIndexFor(PeerMember peer)
    {
        // Read the log first. A member loses its vote before the entry that says so is appended, and must not get it.
        var last = log.LastIndex;
        return peers.Voters.Contains(peer) ? last : progress.Committed;
    }

    /// <summary>Starts the streams that are missing. A former member keeps its own until it is closed.</summary>
    public void AddStreams()
    {
        lock (_gate)
        {
            var streams = _streams.Where(stream => !stream.Peer.IsClosed).ToList();
            foreach (var peer in peers.All.Where(peer => peer.IsRemote && (peer.Stream?.Term ?? 0) < term))
            {
                // Assume that the member has all but this leader's first entry, or all if that is committed.
                var last = LastIndexFor(peer);
                var next = last > progress.Committed ? last : last + 1;
                var window = new AppendWindow(term, next, options.MaximumChunkBytes);
                streams.Add(peer.Stream = new AppendStream(this, peer, log, window));
            }

            _streams = [.. streams];
            if (_learnerHeartbeats.IsCompleted && Learners.Any())
            {
                _learnerHeartbeats = BackgroundTasks.WatchAsync("learner", OnFailure.EndNode, TimeLearnersAsync());
            }
        }

        Send();
    }

    /// <summary>Sends each member what is due, as after a new entry or commit.</summary>
    public void Send()
    {
        foreach (var stream in _streams)
        {
            stream.Send();
        }
    }

    /// <summary>Commits what a majority has. If another thread is committing, that one finds it.</summary>
    public void TryCommit()
    {
        if (NextCommit(isCommitter: false) is > 0 and var index)
        {
            BackgroundTasks.Forget("replication", OnFailure.EndNode, CommitAsync(index));
        }
    }

    /// <summary>Whether a majority has followed this node at some moment after the call.</summary>
    /// <param name="committed">A commit index that all voters are sent, because the reader may be any of them.</param>
    public async Task<bool> ConfirmAsync(long committed)
    {
        // Its continuation runs on the thread of the deciding reply, which saves a thread switch.
        var confirmed = new TaskCompletionSource<bool>();
        long read;
        lock (_gate)
        {
            read = Interlocked.Increment(ref _newestRead);
            _reads.Enqueue((read, confirmed));
        }

        var nearest = ChooseNearestVoters();
        Ask(nearest);
        CompleteReads();
        if (nearest is not null)
        {
            await ((Task)confirmed.Task)
                .WaitAsync(_nearestLimit)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!confirmed.Task.IsCompleted)
            {
                Ask(only: null);
            }
        }

        return await confirmed.Task;

        void Ask(PeerMember[]? only)
        {
            foreach (var voter in peers.Others)
            {
                voter.StreamIn(term)?.Want(only is null || Array.IndexOf(only, voter) >= 0 ? read : 0, committed);
            }
        }
    }

    /// <summary>Completes the reads that a majority has confirmed, or fails all if the leadership has ended.</summary>
    public void CompleteReads()
    {
        while (true)
        {
            TaskCompletionSource<bool> confirmed;
            bool leads;
            lock (_gate)
            {
                if (!_reads.TryPeek(out var oldest))
                {
                    return;
                }

                // This node counts itself, so check its term after the others' replies.
                var newest = quorum.ReachedByMajority(own: long.MaxValue, term, static stream => stream.ConfirmedRead);
                leads = !HasEnded;
                if (leads && oldest.Read > newest)
                {
                    return;
                }

                confirmed = _reads.Dequeue().Confirmed;
            }

            confirmed.SetResult(leads);
        }
    }

    private IEnumerable<AppendStream> Learners =>
        _streams.Where(stream => !stream.Peer.IsClosed && !peers.Voters.Contains(stream.Peer));

    /// <summary>Times the heartbeats of members without a vote. The library's rounds do that for the voters.</summary>
    private async Task TimeLearnersAsync()
    {
        do
        {
            await Task.Delay(options.HeartbeatInterval, ended).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            foreach (var stream in Learners)
            {
                stream.OnHeartbeatDue();
            }
        } while (Learners.Any());
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask CommitAsync(long index)
    {
        try
        {
            for (; index > 0; index = NextCommit(isCommitter: true))
            {
                // A leader counts itself, so it must have the entry too. Only a later term can have replaced it.
                Volatile.Write(ref _syncingSince, Stopwatch.GetTimestamp());
                var isSynced = await log.SyncAsync(index);
                Volatile.Write(ref _syncingSince, 0);
                if (isSynced && !HasEnded)
                {
                    progress.Commit(index);
                }
            }
        }
        catch (LogFailedException)
        {
            // The log has already ended the node.
        }
    }

    /// <summary>The next index to commit, or 0. The caller is the committing thread while it gets one.</summary>
    private long NextCommit(bool isCommitter)
    {
        lock (_gate)
        {
            if (_isCommitting && !isCommitter)
            {
                return 0;
            }

            var index = quorum.Committable(term, log.LastIndex);
            _isCommitting = index > progress.Committed && !HasEnded;
            return _isCommitting ? index : 0;
        }
    }

    /// <summary>
    /// The other voters of a majority, so that a read does not wake them all; null when too few are near and idle.
    /// </summary>
    private PeerMember[]? ChooseNearestVoters()
    {
        var others = peers.Others;
        var chosen = new PeerMember[(others.Length + 1) / 2];
        for (var at = 0; at < chosen.Length; at++)
        {
            var nearest = _maxNearRoundTrip;
            foreach (var voter in others)
            {
                var trip = voter.Link!.RoundTripOf(PeerChannel.Entries);
                if (
                    trip <= nearest
                    && voter.StreamIn(term) is { IsIdle: true }
                    && Array.IndexOf(chosen, voter, 0, at) < 0
                )
                {
                    (chosen[at], nearest) = (voter, trip);
                }
            }

            if (chosen[at] is null)
            {
                return null;
            }
        }

        return chosen;
    }
}
