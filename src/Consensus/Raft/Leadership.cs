using System.Diagnostics;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// This node's replication during one term in which it leads. It has an <see cref="AppendStream"/> to each other
/// member, and draws two conclusions from their replies. An entry is committed when a majority has it. A linearizable
/// read is confirmed when a majority has replied to requests that were sent after the read began. "The library" is
/// DotNext's Raft, which elects this node and makes it step down.
/// </summary>
/// <param name="isOver">Whether the term has risen or the node has withdrawn, before the library steps down.</param>
/// <param name="state">Returns this node's state hash, which the members compare with their own.</param>
/// <param name="ended">Cancelled when this node steps down.</param>
internal sealed class Leadership(
    long term,
    Func<bool> isOver,
    Func<StateAt> state,
    IRaftLog log,
    CommitProgress progress,
    QuorumRules quorum,
    PeerTable peers,
    ConsensusOptions options,
    CancellationToken ended
) : IAppendSource
{
    /// <summary>
    /// A read first asks only the nearest voters that make a majority, and all voters after this time. So a voter that
    /// hangs delays one read. Later reads skip it, because its stream is not idle.
    /// </summary>
    private static readonly TimeSpan _nearestLimit = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The longest round trip of a voter that counts as near. Asking only some of the slower ones would save little,
    /// and often take longer than <see cref="_nearestLimit"/>.
    /// </summary>
    private static readonly TimeSpan _maxNearRoundTrip = TimeSpan.FromMilliseconds(5);

    // Guards all fields. A stream's lock may be taken under it, but not the other way round.
    private readonly Lock _gate = new();

    // The reads that wait for confirmation, with their numbers, oldest first.
    private readonly Queue<(long Read, TaskCompletionSource<bool> Confirmed)> _reads = new();
    private volatile AppendStream[] _streams = [];
    private Task _learnerHeartbeats = Task.CompletedTask;
    private long _newestRead;
    private bool _isCommitting;

    // Since when a commit has been waiting for this node's own disk; 0 while none does.
    private long _syncingSince;

    public long Term => term;

    public string? OnBehalfOf => null;

    /// <summary>Called in each heartbeat interval while there are members without a vote.</summary>
    public Action? OnLearnerHeartbeat { get; init; }

    public CancellationToken Ended => ended;

    public bool HasEnded => ended.IsCancellationRequested || isOver();

    /// <summary>Whether the voters' disks are no better, so that a long sync is no reason for an election.</summary>
    public required Func<bool> IsSyncUsual { private get; init; }

    /// <summary>
    /// Whether a commit has waited for this node's own disk for longer than a heartbeat interval, and that is unusual.
    /// The streams then send nothing, not even heartbeats, so that the others replace a leader whose disk hangs.
    /// </summary>
    public bool IsStalled =>
        Volatile.Read(ref _syncingSince) is not 0 and var since
        && Stopwatch.GetElapsedTime(since) > options.HeartbeatInterval
        && !IsSyncUsual();

    public long Committed => progress.Committed;

    public StateAt State => state();

    /// <summary>The number of the newest read that has begun.</summary>
    public long NewestRead => Volatile.Read(ref _newestRead);

    /// <summary>
    /// The round trip within which a majority responds, for <see cref="Pacing"/>; zero if no majority responds. With
    /// two other voters at 2 ms and 80 ms, it is 2 ms.
    /// </summary>
    public TimeSpan RoundTrip
    {
        get
        {
            // ReachedByMajority finds the highest value that a majority reaches. This needs the lowest, so negate the
            // times. A voter that is down counts as infinitely far.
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
        // Read the log before the voters. A member leaves the voters before the entry that demotes or removes it is
        // appended. In this order, it can never get that entry as a voter.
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
                // Guess that the member is up to date, and start after the last entry. If that entry is not committed,
                // like a new leader's first one, the member probably lacks it, so start with it.
                var last = LastIndexFor(peer);
                var next = last > progress.Committed ? last : last + 1;
                var window = new AppendWindow(term, next, options.MaximumChunkBytes);
                streams.Add(
                    peer.Stream = new AppendStream(this, peer, log, window)
                    {
                        OnlyPolls = peers.Replicas.Contains(peer),
                    }
                );
            }

            // A replica that was removed learns of that from the leader.
            foreach (var stream in streams.Where(stream => !peers.Replicas.Contains(stream.Peer)))
            {
                stream.OnlyPolls = false;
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

    /// <summary>Commits what a majority has. If another thread is committing, this leaves the work to it.</summary>
    public void TryCommit()
    {
        if (NextCommit(isAlreadyCommitter: false) is > 0 and var index)
        {
            BackgroundTasks.Forget("replication", OnFailure.EndNode, CommitAsync(index));
        }
    }

    /// <summary>
    /// Confirms a linearizable read: returns true once a majority has replied to requests that were sent after this
    /// call, and false if the leadership ends first.
    /// </summary>
    /// <param name="committed">
    /// The commit index that the read will wait for. Every voter is told it, because the reader may be on any of them,
    /// and can't apply that far before it knows of the commit.
    /// </param>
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

        // Ask the nearest voters first, or all if that is null. A cluster with one voter needs no reply, so try to
        // complete the read at once.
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

        // Asks the given voters, or all for null, to confirm the read. The others get only the commit index.
        void Ask(PeerMember[]? only)
        {
            foreach (var voter in peers.Others)
            {
                var isAsked = only is null || Array.IndexOf(only, voter) >= 0;
                voter.StreamIn(term)?.Want(isAsked ? read : 0, committed);
            }
        }
    }

    /// <summary>
    /// Confirms a follower's reads without a round, if it and this node are a majority. Both were in this term after
    /// the reads began, so no later leader can have been elected before.
    /// </summary>
    /// <param name="committed">The commit index that the reads will wait for. The follower is told it at once.</param>
    public bool TryConfirmWith(Asker asker, long committed)
    {
        // Only the process that a round would reach counts. A clone may ask while its original follows a later leader.
        if (
            asker.Term != term
            || peers.Find(asker.Name) is not { Link: { } link } voter
            || link.Process != asker.Process
            || !quorum.IsMajorityWith(asker.Name)
        )
        {
            return false;
        }

        voter.StreamIn(term)?.Want(read: 0, committed);

        // Check this last, because a later leader may have replaced the voters in the log.
        return !HasEnded;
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

                // Find the newest read that a majority has confirmed. This node counts as confirming every read, which
                // is right only if it still leads. So check that after reading the others' replies.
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

    /// <summary>
    /// Triggers the heartbeats of members without a vote. The library's timer does that for the voters.
    /// </summary>
    private async Task TimeLearnersAsync()
    {
        do
        {
            await Task.Delay(options.HeartbeatInterval, ended).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            OnLearnerHeartbeat?.Invoke();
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
            for (; index > 0; index = NextCommit(isAlreadyCommitter: true))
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

    /// <summary>
    /// The next index to commit; 0 if there is none, or if another thread is committing. A caller that gets an index
    /// becomes the only committer, and must call again, with <paramref name="isAlreadyCommitter"/>, until it gets 0.
    /// </summary>
    private long NextCommit(bool isAlreadyCommitter)
    {
        lock (_gate)
        {
            if (_isCommitting && !isAlreadyCommitter)
            {
                return 0;
            }

            var index = quorum.Committable(term, log.LastIndex);
            _isCommitting = index > progress.Committed && !HasEnded;
            return _isCommitting ? index : 0;
        }
    }

    /// <summary>
    /// Chooses the nearest idle voters that make a majority with this node, so that a read need not wake all voters.
    /// Null if too few are near and idle.
    /// </summary>
    private PeerMember[]? ChooseNearestVoters()
    {
        var others = peers.Others;

        // One other voter is needed among 3, and two among 4 or 5. Each pass picks the nearest that is not chosen yet.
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
