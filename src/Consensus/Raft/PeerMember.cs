using System.Net;
using DotNext.IO;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>A member of the cluster as the library calls it: this node itself, or another one behind a link.</summary>
internal sealed partial class PeerMember(
    Member member, IPeerLink? link, Func<long> currentTerm, Func<StateAt> state, ConsensusOptions options, TimeProvider time)
    : IRaftClusterMember, IDisposable
{
    private readonly bool _remote = link is not null;
    private readonly MatchProgress _match = new();
    private readonly AsyncLock _voting = new();
    private IRaftClusterMember.ReplicationState _state;
    private RaftNode? _node;
    private (long Term, long Index) _feeding;
    private long _contactAt;
    private PeerRoom? _room;
    private ClusterMemberStatus _status = link is not null ? ClusterMemberStatus.Unknown : ClusterMemberStatus.Available;

    /// <inheritdoc/>
    public event Action<ClusterMemberStatusChangedEventArgs>? MemberStatusChanged;

    public Member Member => member;

    /// <summary>The way there; null for this node itself.</summary>
    public IPeerLink? Link => link;

    /// <summary>This node's side of elections; null for a node that never stands.</summary>
    public ICandidate? Candidate { get; init; }

    /// <summary>Sends it snapshots; null for this node itself.</summary>
    public SnapshotSender? Snapshots { get; init; }

    /// <summary>Told each vote that this member gives to this node, before the library counts it: the term, and its name.</summary>
    public Action<long, string>? Granted { get; init; }

    /// <summary>Says that more of this node's log is known to be on this member's disk: its new match index.</summary>
    public event Action? Matched;

    public EndPoint EndPoint { get; } = member.Peer.ToEndPoint();

    public bool IsRemote => _remote;

    public bool IsLeader => _node?.Leader == this;

    public ClusterMemberStatus Status => _status;

    ref IRaftClusterMember.ReplicationState IRaftClusterMember.State => ref _state;

    /// <summary>Time since it last answered; null for never.</summary>
    public TimeSpan? LastContact
    {
        get
        {
            var at = Volatile.Read(ref _contactAt);
            return at == 0 ? null : time.GetElapsedTime(at);
        }
    }

    /// <summary>The last index that this member is known to have on its disk, in a leader's term; 0 when that is not known.</summary>
    public long MatchIndex(long term) => _match.In(term);

    /// <summary>The free bytes of its disk, and whether that is less than its reserve, as it said last; null when it did not.</summary>
    public PeerRoom? Room => Volatile.Read(ref _room);

    /// <summary>How long it takes to answer; null for this node itself.</summary>
    public RoundTripWatch? RoundTrips { get; init; }

    /// <summary>How far it has recovered from a lost disk, as it said last.</summary>
    public RecoveryStage Recovery { get; private set; }

    public void Attach(RaftNode to) => _node = to;

    public void Contacted() => Volatile.Write(ref _contactAt, time.GetTimestamp());

    /// <summary>Asks for its vote or pre-vote, once the request before has ended.</summary>
    /// <returns>Its answer; null when it gave none, or the request was not wanted any more by then.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async Task<VoteReply?> AskVoterAsync(VoteRequest request, Func<bool> isWanted, CancellationToken token)
    {
        using var turn = await _voting.TakeAsync(token).ConfigureAwait(false);
        try
        {
            return isWanted()
                ? await AskAsync(link!.VoteAsync, request, request.Kind == VoteKind.Before, token).ConfigureAwait(false)
                : null;
        }
        catch (MemberUnavailableException)
        {
            return null;
        }
    }

    async Task<Result<bool>> IRaftClusterMember.VoteAsync(long term, long lastLogIndex, long lastLogTerm, CancellationToken token)
    {
        var isYes = (await Candidate!.CanvassAsync(term).WaitAsync(token).ConfigureAwait(false)).Contains(member.Id);
        if (isYes)
        {
            Granted?.Invoke(term, member.Id);
        }

        return new Result<bool> { Term = term, Value = isYes };
    }

    /// <summary>The pre-vote is over before the library asks.</summary>
    Task<Result<PreVoteResult>> IRaftClusterMember.PreVoteAsync(long term, long lastLogIndex, long lastLogTerm, CancellationToken token) =>
        Task.FromResult(new Result<PreVoteResult>
        {
            Term = term,
            Value = Candidate?.IsCleared(term) == true ? PreVoteResult.Accepted : PreVoteResult.RejectedByLeader,
        });

    Task<Result<ReplicationStatus>> IRaftClusterMember.AppendEntriesAsync<TEntry, TList>(
        long term, TList entries, long prevLogIndex, long prevLogTerm, long commitIndex, CancellationToken token)
    {
        Invariant.Holds(entries is EntryRange, "entries to send come from this project's log");
        var range = (EntryRange)(object)entries;
        return _remote
            ? SendAsync(term, range, prevLogIndex, prevLogTerm, commitIndex, isRound: true, token)
            : Task.FromResult(Reply(term, HeartbeatResult.ReplicatedWithLeaderTerm, range.Last));
    }

    Task<Result<HeartbeatResult>> IRaftClusterMember.InstallSnapshotAsync(
        long term, IRaftLogEntry snapshot, long snapshotIndex, IDataTransferObject configuration, long configurationVersion, CancellationToken token) =>
        GoBehindAsync(term, snapshotIndex, snapshot.Term, isRound: true, token);

    Task<long?> IRaftClusterMember.SynchronizeAsync(long commitIndex, CancellationToken token) => Task.FromResult<long?>(null);

    ValueTask IRaftClusterMember.CancelPendingRequestsAsync() => ValueTask.CompletedTask;

    ValueTask<IReadOnlyDictionary<string, string>> IClusterMember.GetMetadataAsync(bool refresh, CancellationToken token) =>
        ValueTask.FromResult<IReadOnlyDictionary<string, string>>(new Dictionary<string, string>());

    Task<bool> IClusterMember.ResignAsync(CancellationToken token) =>
        _remote || _node is null ? Task.FromResult(false) : _node.OnResignAsync(token).AsTask();

    /// <summary>The library lets go of a member that has no vote any more; it may still be a learner, and is closed by its owner.</summary>
    void IDisposable.Dispose()
    {
    }

    /// <summary>Lets go of the connections.</summary>
    public void Close()
    {
        Snapshots?.Dispose();
        link?.Dispose();
    }

    /// <summary>
    /// Sends a member that the library does not know, a learner, what it lacks up to an entry, or a heartbeat. Only
    /// committed entries go this way.
    /// </summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="log">This node's log.</param>
    /// <param name="committed">Up to where.</param>
    /// <param name="token">Ends it.</param>
    /// <returns>How far it is.</returns>
    /// <exception cref="MemberUnavailableException">It gave no answer, or this node leads no more.</exception>
    public async Task<LearnerProgress> FeedAsync(long term, IRaftLog log, long committed, CancellationToken token)
    {
        var previous = _feeding.Term == term ? _feeding.Index : committed;
        var floor = log.FirstIndex - 1;
        if (previous < floor || log.TermAt(previous) is not { } previousTerm)
        {
            if (log.TermAt(floor) is not { } floorTerm)
            {
                return LearnerProgress.Part; // Cut further between the two questions.
            }

            var behind = await GoBehindAsync(term, floor, floorTerm, isRound: false, token).ConfigureAwait(false);
            var hasFloor = behind.Value == HeartbeatResult.Replicated;
            _feeding = (term, hasFloor ? floor : floor - 1);
            return hasFloor ? LearnerProgress.Part : LearnerProgress.Waits;
        }

        var last = Math.Max(previous, committed);
        var range = new EntryRange(log, previous + 1, last);
        var sent = await SendAsync(term, range, previous, previousTerm, committed, isRound: false, token)
            .ConfigureAwait(false);
        var taken = sent.Value.Result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm;
        _feeding = (term, taken ? last : Math.Max(0, Math.Min(previous - 1, sent.Value.LastIndex)));
        return taken ? LearnerProgress.All : LearnerProgress.Part;
    }

    /// <summary>
    /// The next entry that the member lacks is not in this node's log any more. The round is a heartbeat to it then,
    /// and asks whether it has the log's first entry's predecessor by now; if not, a snapshot is sent beside the rounds.
    /// Never an acknowledgement: at best the library's "replicated, but nothing of this term", which commits nothing.
    /// </summary>
    private async Task<Result<HeartbeatResult>> GoBehindAsync(
        long term, long index, long indexTerm, bool isRound, CancellationToken token)
    {
        ThrowIfDeposed(term);
        var request = new AppendRequest(term, index, indexTerm, index, state(), []);
        var reply = await AppendAsync(request, token).ConfigureAwait(false);
        var result = (HeartbeatResult)reply.Answer;
        if (result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            RaiseMatch(term, index, reply);
            result = HeartbeatResult.Replicated;
        }
        else if (reply.Term <= term)
        {
            _match.Forget(term);
            Snapshots!.Need(term);
#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot))
            {
                result = HeartbeatResult.ReplicatedWithLeaderTerm;
            }
#endif
        }

        ThrowIfUncounted(reply, isRound, next: result == HeartbeatResult.Replicated ? index + 1 : _state.NextIndex);
        return new Result<HeartbeatResult> { Term = reply.Term, Value = result };
    }

    /// <summary>
    /// Sends a round's entries in chunks, each under its own time limit, and reports success only when all of them
    /// arrived: the library takes the answers of a round for equal.
    /// </summary>
    private async Task<Result<ReplicationStatus>> SendAsync(
        long term, EntryRange range, long previousIndex, long previousTerm, long committed, bool isRound,
        CancellationToken token)
    {
        // What arrived in this term stays there: a round that was cut off goes on where it ended.
        var known = MatchIndex(term);
        if (known > previousIndex && known <= range.Last && range.Log.TermAt(known) is { } knownTerm)
        {
            (previousIndex, previousTerm) = (known, knownTerm);
        }

        var (goneBack, isAsked) = (false, false);
        while (true)
        {
            var first = previousIndex + 1;
            var entries = first <= range.Last ? range.Log.Read(first, range.Last, options.MaximumChunkBytes) : [];
            // After the reading: what was just read may be a newer leader's, and must not be sent in the old term's name.
            ThrowIfDeposed(term);
            if (entries.Count == 0 && first <= range.Last)
            {
                // Cut since the round began, or before it was resumed here: the next round finds that out by itself. The library
                // takes an answer for a sign that the member still follows, so there is none when it was not asked.
                return isAsked && Recovery != RecoveryStage.TermUnknown
                    ? Reply(term, HeartbeatResult.Rejected, previousIndex)
                    : throw new MemberUnavailableException(this, "what it lacks was cut from the log meanwhile");
            }

            var request = new AppendRequest(term, previousIndex, previousTerm, committed, state(), entries);
            var reply = await AppendAsync(request, token).ConfigureAwait(false);
            isAsked = true;
            if (reply.Answer is (byte)HeartbeatResult.Rejected or (byte)HeartbeatResult.UnsupportedVersion)
            {
#if CHAOS
                if (StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot) && reply.Term <= term && range.Log.TermAt(reply.LastIndex) is null)
                {
                    // QuorumRules, which goes by matches, would put the library's count right: these lie, too.
                    Snapshots!.Need(term);
                    RaiseMatch(term, range.Last, reply);
                    return Reply(term, HeartbeatResult.ReplicatedWithLeaderTerm, range.Last);
                }

#endif
                // It has less than it had: its disk was lost or set aside since.
                _match.Forget(term);
                if (!goneBack && reply.Term <= term && reply.LastIndex < previousIndex && range.Log.TermAt(reply.LastIndex) is { } lastTerm)
                {
                    // It only lacks entries, as every follower lacks a new leader's first one: to tell the library so would
                    // end the round, the next of which is a heartbeat away, or as far as a member that hangs.
                    (previousIndex, previousTerm, goneBack) = (reply.LastIndex, lastTerm, true);
                    continue;
                }

                ThrowIfUncounted(reply, isRound, next: Math.Max(1, Math.Min(previousIndex, reply.LastIndex + 1)));
                return Reply(reply.Term, (HeartbeatResult)reply.Answer, reply.LastIndex);
            }

            if (entries.Count > 0)
            {
                (previousIndex, previousTerm) = (entries[^1].Index, entries[^1].Term);
            }

            RaiseMatch(term, previousIndex, reply);
            Watermark.Raise(term, Math.Min(previousIndex, committed));
            if (previousIndex >= range.Last)
            {
                ThrowIfUncounted(reply, isRound, next: previousIndex + 1);

                // Judged by our own log: the library's test of it remembers an earlier request's result.
                var result = previousTerm == term ? HeartbeatResult.ReplicatedWithLeaderTerm : HeartbeatResult.Replicated;
                return Reply(reply.Term, result, previousIndex);
            }
        }
    }

    private void ThrowIfDeposed(long term)
    {
        if (currentTerm() != term)
        {
            throw new MemberUnavailableException(this, "this node leads no more");
        }
    }

    /// <summary>
    /// A member that lost its term gets entries, but it may have promised a later leader to refuse them. The library
    /// counts any answer as a confirmation of this leader, so it gets none, and is told here where the next round
    /// begins.
    /// </summary>
    private void ThrowIfUncounted(in AppendReply reply, bool isRound, long next)
    {
        if (isRound && reply.Recovery == RecoveryStage.TermUnknown)
        {
            _state.NextIndex = next;
            throw new MemberUnavailableException(this, "it lost its term, and does not count yet");
        }
    }

    private void RaiseMatch(long term, long index, in AppendReply reply)
    {
        if (reply.Recovery == RecoveryStage.TermUnknown)
        {
            _match.Forget(term);
        }
        else if (_match.Raise(term, index))
        {
            Matched?.Invoke();
        }
    }

    private async Task<TReply> AskAsync<TRequest, TReply>(
        Func<TRequest, CancellationToken, ValueTask<TReply>> ask, TRequest request, bool isTimed,
        CancellationToken token)
    {
        var (trips, begun) = isTimed ? (RoundTrips, time.GetTimestamp()) : default;
        try
        {
            var reply = await ask(request, token).ConfigureAwait(false);
            trips?.Add(time.GetElapsedTime(begun), isUsual: request is AppendRequest);
            Contacted();
            Become(ClusterMemberStatus.Available);
            return reply;
        }
        catch (PeerUnavailableException lost)
        {
            if (lost is { IsSent: true, InnerException: OperationCanceledException })
            {
                trips?.Add(time.GetElapsedTime(begun), isUsual: false);
            }

            Become(ClusterMemberStatus.Unavailable);
            throw new MemberUnavailableException(this, lost.Message, lost);
        }
    }

    private void Become(ClusterMemberStatus now)
    {
        var before = _status;
        _status = now;
        if (before != now)
        {
            MemberStatusChanged?.Invoke(new ClusterMemberStatusChangedEventArgs<PeerMember>(this, before, now));
        }
    }

    private static Result<ReplicationStatus> Reply(long term, HeartbeatResult result, long lastIndex) => new()
    {
        Term = term,
        Value = new ReplicationStatus { Result = result, LastIndex = lastIndex },
    };
}
