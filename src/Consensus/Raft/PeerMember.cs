using System.Net;
using DotNext.IO;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// A cluster member as the Raft library sees it: this node itself, or a remote node behind a link. It turns the
/// library's calls into requests, and tracks the member's match index and health. A round is one pass of the library's
/// replication to all voters; learners are fed outside the rounds. PeerMember.Appends.cs sends the single requests.
/// Each carries <c>state</c>, this node's state hash, which the member compares with its own.
/// </summary>
internal sealed partial class PeerMember(
    Member member,
    IPeerLink? link,
    Func<long> currentTerm,
    Func<StateAt> state,
    ConsensusOptions options,
    TimeProvider time
) : IRaftClusterMember, IDisposable
{
    private readonly bool _remote = link is not null;
    private readonly MatchProgress _match = new();

    // A connection carries one request at a time, so vote requests wait for each other.
    private readonly AsyncLock _voting = new();

    // The library's position in replicating to this member. Its NextIndex is where the next round starts.
    private IRaftClusterMember.ReplicationState _state;
    private RaftNode? _node;

    // For a learner: the last entry that it is thought to have, and the term in which that was learned.
    private (long Term, long Index) _feeding;

    // The timestamp of the last contact; 0 for never.
    private long _contactAt;
    private PeerDiskSpace? _diskSpace;
    private ClusterMemberStatus _status = link is not null
        ? ClusterMemberStatus.Unknown
        : ClusterMemberStatus.Available;

    /// <inheritdoc/>
    public event Action<ClusterMemberStatusChangedEventArgs>? MemberStatusChanged;

    public Member Member => member;

    /// <summary>The connection to the member; null for this node itself.</summary>
    public IPeerLink? Link => link;

    /// <summary>This node's side of elections; null for a node that never stands.</summary>
    public ICandidate? Candidate { get; init; }

    /// <summary>Sends it snapshots; null for this node itself.</summary>
    public SnapshotSender? Snapshots { get; init; }

    /// <summary>Called with the term and this member's name when it votes for this node, before that counts.</summary>
    public Action<long, string>? Granted { get; init; }

    /// <summary>Raised when this member's match index rises.</summary>
    public event Action? Matched;

    public EndPoint EndPoint { get; } = member.Peer.ToEndPoint();

    public bool IsRemote => _remote;

    public bool IsLeader => _node?.Leader == this;

    public ClusterMemberStatus Status => _status;

    ref IRaftClusterMember.ReplicationState IRaftClusterMember.State => ref _state;

    /// <summary>The time since it last responded; null for never.</summary>
    public TimeSpan? LastContact
    {
        get
        {
            var at = Volatile.Read(ref _contactAt);
            return at == 0 ? null : time.GetElapsedTime(at);
        }
    }

    /// <summary>The last index that it is known to have on disk, in a leader's term; 0 if that is unknown.</summary>
    public long MatchIndex(long term) => _match.In(term);

    /// <summary>The free disk space that it reported last; null if it has reported none.</summary>
    public PeerDiskSpace? DiskSpace => Volatile.Read(ref _diskSpace);

    /// <summary>Its round-trip times; null for this node itself.</summary>
    public RoundTripWatch? RoundTrips { get; init; }

    /// <summary>
    /// Its stage of recovery from a lost disk, as it reported last. In <c>TermUnknown</c> it has lost its term.
    /// </summary>
    public RecoveryStage Recovery { get; private set; }

    public void Attach(RaftNode to) => _node = to;

    public void Contacted() => Volatile.Write(ref _contactAt, time.GetTimestamp());

    /// <summary>Requests its vote or pre-vote, after the previous request has ended.</summary>
    /// <returns>Its response; null when it gave none, or the request was no longer needed by then.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async Task<VoteReply?> RequestVoteAsync(VoteRequest request, Func<bool> isNeeded, CancellationToken token)
    {
        using var permit = await _voting.AcquireAsync(token).ConfigureAwait(false);
        try
        {
            return isNeeded()
                ? await CallAsync(link!.VoteAsync, request, isTimed: request.Kind == VoteKind.PreVote, token)
                    .ConfigureAwait(false)
                : null;
        }
        catch (MemberUnavailableException)
        {
            return null;
        }
    }

    async Task<Result<bool>> IRaftClusterMember.VoteAsync(
        long term,
        long lastLogIndex,
        long lastLogTerm,
        CancellationToken token
    )
    {
        // No request is sent here. The candidate polls all voters once, and this reports the member's part of that.
        var voters = await Candidate!.CollectVotesAsync(term).WaitAsync(token).ConfigureAwait(false);
        var isYes = voters.Contains(member.Id);
        if (isYes)
        {
            Granted?.Invoke(term, member.Id);
        }

        return new Result<bool> { Term = term, Value = isYes };
    }

    /// <summary>
    /// Sends no request, because the real pre-vote has finished before the library calls this. It only reports whether
    /// the candidate is cleared to start the election.
    /// </summary>
    Task<Result<PreVoteResult>> IRaftClusterMember.PreVoteAsync(
        long term,
        long lastLogIndex,
        long lastLogTerm,
        CancellationToken token
    ) =>
        Task.FromResult(
            new Result<PreVoteResult>
            {
                Term = term,
                Value = Candidate?.IsCleared(term) == true ? PreVoteResult.Accepted : PreVoteResult.RejectedByLeader,
            }
        );

    Task<Result<ReplicationStatus>> IRaftClusterMember.AppendEntriesAsync<TEntry, TList>(
        long term,
        TList entries,
        long prevLogIndex,
        long prevLogTerm,
        long commitIndex,
        CancellationToken token
    )
    {
        Invariant.Holds(entries is EntryRange, "entries to send come from this project's log");
        var range = (EntryRange)(object)entries;

        // The library also replicates to this node itself, whose log has the entries already.
        return _remote
            ? SendAsync(term, range, prevLogIndex, prevLogTerm, commitIndex, isRound: true, token)
            : Task.FromResult(Reply(term, HeartbeatResult.ReplicatedWithLeaderTerm, range.Last));
    }

    Task<Result<HeartbeatResult>> IRaftClusterMember.InstallSnapshotAsync(
        long term,
        IRaftLogEntry snapshot,
        long snapshotIndex,
        IDataTransferObject configuration,
        long configurationVersion,
        CancellationToken token
    ) => ProbeOrSendSnapshotAsync(term, snapshotIndex, snapshot.Term, isRound: true, token);

    // Reads use this project's own read index, so the library's is never requested.
    Task<long?> IRaftClusterMember.SynchronizeAsync(long commitIndex, CancellationToken token) =>
        Task.FromResult<long?>(null);

    ValueTask IRaftClusterMember.CancelPendingRequestsAsync() => ValueTask.CompletedTask;

    ValueTask<IReadOnlyDictionary<string, string>> IClusterMember.GetMetadataAsync(
        bool refresh,
        CancellationToken token
    ) => ValueTask.FromResult<IReadOnlyDictionary<string, string>>(new Dictionary<string, string>());

    Task<bool> IClusterMember.ResignAsync(CancellationToken token) =>
        _remote || _node is null ? Task.FromResult(false) : _node.OnResignAsync(token).AsTask();

    /// <summary>
    /// Does nothing. The library disposes of a member that loses its vote, but that member may remain a learner.
    /// <see cref="Close"/> is called when it leaves.
    /// </summary>
    void IDisposable.Dispose() { }

    /// <summary>Closes the connections.</summary>
    public void Close()
    {
        Snapshots?.Dispose();
        link?.Dispose();
    }

    /// <summary>
    /// Sends a learner, which the library does not know, its missing entries or a heartbeat. Only committed entries are
    /// sent.
    /// </summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="log">This node's log.</param>
    /// <param name="committed">The last index to send.</param>
    /// <param name="token">Cancels the call.</param>
    /// <returns>The learner's progress.</returns>
    /// <exception cref="MemberUnavailableException">It gave no response, or this node leads no more.</exception>
    public async Task<LearnerProgress> FeedAsync(long term, IRaftLog log, long committed, CancellationToken token)
    {
        // Continue after the entry that the learner is thought to have. In a new term, assume that it is up to date.
        var previous = _feeding.Term == term ? _feeding.Index : committed;

        // The floor is the entry before the log's first. Only its term is known. A learner below it needs a snapshot.
        var floor = log.FirstIndex - 1;
        if (previous < floor || log.TermAt(previous) is not { } previousTerm)
        {
            if (log.TermAt(floor) is not { } floorTerm)
            {
                return LearnerProgress.Behind; // The log was compacted further between the two reads.
            }

            var probe = await ProbeOrSendSnapshotAsync(term, floor, floorTerm, isRound: false, token)
                .ConfigureAwait(false);
            var hasFloor = probe.Value == HeartbeatResult.Replicated;

            // With an index below the floor, the next call takes this branch again, and repeats the probe.
            _feeding = (term, hasFloor ? floor : floor - 1);
            return hasFloor ? LearnerProgress.Behind : LearnerProgress.Waiting;
        }

        var last = Math.Max(previous, committed);
        var range = new EntryRange(log, previous + 1, last);
        var sent = await SendAsync(term, range, previous, previousTerm, committed, isRound: false, token)
            .ConfigureAwait(false);
        var isAccepted = sent.Value.Result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm;
        // After a rejection, go back by one entry, or to the learner's last entry if that is earlier still.
        _feeding = (term, isAccepted ? last : Math.Max(0, Math.Min(previous - 1, sent.Value.LastIndex)));
        return isAccepted ? LearnerProgress.CaughtUp : LearnerProgress.Behind;
    }

    /// <summary>
    /// Handles a member whose next entry was compacted. A heartbeat checks whether it now has <paramref name="index"/>,
    /// the entry before the log's first. If not, a snapshot is sent in the background. The result is at best
    /// <c>Replicated</c>, which commits nothing: the library counts only <c>ReplicatedWithLeaderTerm</c>.
    /// </summary>
    private async Task<Result<HeartbeatResult>> ProbeOrSendSnapshotAsync(
        long term,
        long index,
        long indexTerm,
        bool isRound,
        CancellationToken token
    )
    {
        ThrowIfDeposed(term);
        var request = new AppendRequest(term, index, indexTerm, Committed: index, State: state(), Entries: []);
        var reply = await AppendAsync(request, token).ConfigureAwait(false);
        var result = (HeartbeatResult)reply.Response;
        if (result is HeartbeatResult.Replicated or HeartbeatResult.ReplicatedWithLeaderTerm)
        {
            RaiseMatch(term, index, reply);
            result = HeartbeatResult.Replicated;
        }
        else if (reply.Term <= term)
        {
            // The member accepts this leader's term but lacks the entry, so only a snapshot can help.
            _match.Forget(term);
            Snapshots!.StartIfIdle(term);
#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot))
            {
                result = HeartbeatResult.ReplicatedWithLeaderTerm;
            }
#endif
        }

        ThrowIfTermUnknown(reply, isRound, next: result == HeartbeatResult.Replicated ? index + 1 : _state.NextIndex);
        return new Result<HeartbeatResult> { Term = reply.Term, Value = result };
    }

    /// <summary>
    /// Sends a round's entries in chunks, each with its own timeout. It reports success only when all have arrived,
    /// because the library treats the responses of a round as equal.
    /// </summary>
    private async Task<Result<ReplicationStatus>> SendAsync(
        long term,
        EntryRange range,
        long previousIndex,
        long previousTerm,
        long committed,
        bool isRound,
        CancellationToken token
    )
    {
        // Entries that arrived in this term stay there, so an interrupted round resumes at the match index.
        var match = MatchIndex(term);
        if (match > previousIndex && match <= range.Last && range.Log.TermAt(match) is { } matchTerm)
        {
            previousIndex = match;
            previousTerm = matchTerm;
        }

        // Each pass sends the chunk after previousIndex. A rejection may move that index back, but only once.
        var hasBackedUp = false;
        var wasCalled = false;
        while (true)
        {
            var first = previousIndex + 1;
            var entries = first <= range.Last ? range.Log.Read(first, range.Last, options.MaximumChunkBytes) : [];
            // Check after reading: the entries may be a newer leader's, and must not be sent under the old term.
            ThrowIfDeposed(term);
            if (entries.Count == 0 && first <= range.Last)
            {
                // The entries were compacted meanwhile; the next round detects that. The library takes any result as
                // proof that the member follows this leader. So throw, unless the member has responded and knows its
                // term.
                return wasCalled && Recovery != RecoveryStage.TermUnknown
                    ? Reply(term, HeartbeatResult.Rejected, previousIndex)
                    : throw new MemberUnavailableException(this, "what it lacks was cut from the log meanwhile");
            }

            var request = new AppendRequest(term, previousIndex, previousTerm, committed, state(), entries);
            var reply = await AppendAsync(request, token).ConfigureAwait(false);
            wasCalled = true;
            if (reply.Response is (byte)HeartbeatResult.Rejected or (byte)HeartbeatResult.UnsupportedVersion)
            {
#if CHAOS
                if (
                    StateMachine.Mutant.Is(StateMachine.Mutant.CountSnapshot)
                    && reply.Term <= term
                    && range.Log.TermAt(reply.LastIndex) is null
                )
                {
                    // QuorumRules would correct the library's count from the match indexes, so the mutant falsifies
                    // those too.
                    Snapshots!.StartIfIdle(term);
                    RaiseMatch(term, range.Last, reply);
                    return Reply(term, HeartbeatResult.ReplicatedWithLeaderTerm, range.Last);
                }

#endif
                // The member may have lost entries: its disk was lost or its log set aside.
                _match.Forget(term);
                if (
                    !hasBackedUp
                    && reply.Term <= term
                    && reply.LastIndex < previousIndex
                    && range.Log.TermAt(reply.LastIndex) is { } lastTerm
                )
                {
                    // The member accepts this term, and its log is merely shorter, as it is after each election. Retry
                    // from its last entry at once. Reporting the rejection would end the round, and the next one waits
                    // for a heartbeat interval, or for a member that hangs.
                    previousIndex = reply.LastIndex;
                    previousTerm = lastTerm;
                    hasBackedUp = true;
                    continue;
                }

                // The next round starts one entry earlier, or after the member's last entry if that is earlier still.
                ThrowIfTermUnknown(reply, isRound, next: Math.Max(1, Math.Min(previousIndex, reply.LastIndex + 1)));
                return Reply(reply.Term, (HeartbeatResult)reply.Response, reply.LastIndex);
            }

            // The member has stored the chunk.
            if (entries.Count > 0)
            {
                previousIndex = entries[^1].Index;
                previousTerm = entries[^1].Term;
            }

            RaiseMatch(term, previousIndex, reply);

            // Remember what the member must still have after a restart, so that a rollback of its disk is detected.
            Watermark.Raise(term, Math.Min(previousIndex, committed));
            if (previousIndex >= range.Last)
            {
                ThrowIfTermUnknown(reply, isRound, next: previousIndex + 1);

                // Only an entry of the leader's own term may be committed by counting replicas. Decide that here,
                // because the library's check on the member remembers an earlier request's result.
                var result =
                    previousTerm == term ? HeartbeatResult.ReplicatedWithLeaderTerm : HeartbeatResult.Replicated;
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
    /// Keeps the library from counting the response of a member that has lost its term. Such a member receives entries,
    /// but may have promised a later leader to reject them. The library counts any response as a confirmation of this
    /// leader, so this throws instead, after setting the index at which the next round starts.
    /// </summary>
    private void ThrowIfTermUnknown(in AppendReply reply, bool isRound, long next)
    {
        if (isRound && reply.Recovery == RecoveryStage.TermUnknown)
        {
            _state.NextIndex = next;
            throw new MemberUnavailableException(this, "it lost its term, and does not count yet");
        }
    }

    /// <summary>Raises the match index, unless the member has lost its term and must not count for commits.</summary>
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

    /// <summary>
    /// Sends a request, and records whether the member responded. With <c>isTimed</c>, which is for heartbeats and
    /// pre-votes, it also records the round-trip time.
    /// </summary>
    private async Task<TReply> CallAsync<TRequest, TReply>(
        Func<TRequest, CancellationToken, ValueTask<TReply>> call,
        TRequest request,
        bool isTimed,
        CancellationToken token
    )
    {
        var trips = isTimed ? RoundTrips : null;
        var started = isTimed ? time.GetTimestamp() : 0;
        try
        {
            var reply = await call(request, token).ConfigureAwait(false);

            // Pre-votes are rare, so RoundTripWatch counts them only if several samples in a row are slow.
            trips?.Add(time.GetElapsedTime(started), isUsual: request is AppendRequest);
            Contacted();
            SetStatus(ClusterMemberStatus.Available);
            return reply;
        }
        catch (PeerUnavailableException lost)
        {
            // A request that timed out counts as a slow round trip.
            if (lost is { IsSent: true, InnerException: OperationCanceledException })
            {
                trips?.Add(time.GetElapsedTime(started), isUsual: false);
            }

            SetStatus(ClusterMemberStatus.Unavailable);
            throw new MemberUnavailableException(this, lost.Message, lost);
        }
    }

    private void SetStatus(ClusterMemberStatus now)
    {
        var before = _status;
        _status = now;
        if (before != now)
        {
            MemberStatusChanged?.Invoke(new ClusterMemberStatusChangedEventArgs<PeerMember>(this, before, now));
        }
    }

    private static Result<ReplicationStatus> Reply(long term, HeartbeatResult result, long lastIndex) =>
        new()
        {
            Term = term,
            Value = new ReplicationStatus { Result = result, LastIndex = lastIndex },
        };
}
