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
/// A cluster member as the Raft library (DotNext) sees it: this node itself, or a remote node behind a link. It sends
/// the member requests, and records what the replies say about its health.
/// </summary>
/// <param name="link">The connections to it; null for this node itself.</param>
/// <remarks>
/// The library's own calls, the explicit interface methods, send nothing: this project sends the real requests, through
/// <see cref="AppendAsync"/> and <see cref="RequestVoteAsync"/>, and only reports the results to the library. A round
/// is the library's call of all voters, which a leader makes once in each heartbeat interval.
/// </remarks>
internal sealed class PeerMember(Member member, IPeerLink? link, TimeProvider time) : IRaftClusterMember, IDisposable
{
    /// <summary>How many entries a member may lack and count as caught up.</summary>
    private const long MaxLagEntries = 1000;

    /// <summary>The same in bytes: a few times what a healthy member has in flight under load.</summary>
    private const long MaxLagBytes = 4L * AppendWindow.MaxBytes;

    /// <summary>A member with a troubled disk repeats its report several times within this time.</summary>
    private static readonly TimeSpan _diskReportLife = TimeSpan.FromSeconds(3);

    private readonly bool _remote = link is not null;

    // Vote requests wait for each other, so that one which is no longer needed by then is not sent.
    private readonly AsyncLock _voting = new();

    // The interface requires a place for the library's own next index. This project's replication does not use it.
    private IRaftClusterMember.ReplicationState _libraryProgress;
    private RaftNode? _node;
    private volatile AppendStream? _stream;
    private volatile bool _isClosed;
    private volatile DiskHealth _diskHealth;

    // The timestamp of the last contact; 0 for never.
    private long _contactAt;

    // The timestamp at which the last answered request was sent.
    private long _askedAt;
    private long _diskReportedAt;
    private PeerDiskSpace? _diskSpace;
    private ClusterMemberStatus _status = link is not null
        ? ClusterMemberStatus.Unknown
        : ClusterMemberStatus.Available;

    public event Action<ClusterMemberStatusChangedEventArgs>? MemberStatusChanged;

    public Member Member => member;

    /// <summary>The connection to the member; null for this node itself.</summary>
    public IPeerLink? Link => link;

    /// <summary>This node's side of elections; null for a node that never stands.</summary>
    public ICandidate? Candidate { get; init; }

    /// <summary>Sends it snapshots; null for this node itself.</summary>
    public SnapshotSender? Snapshots { get; init; }

    /// <summary>Called with the term and this member's name when it votes for this node, before that counts.</summary>
    public Action<long, string>? OnVoteGranted { get; init; }

    /// <summary>Called in each of the library's rounds. Returns whether the member responds.</summary>
    public Func<PeerMember, bool>? OnRound { get; init; }

    /// <summary>Raised when this member's match index rises.</summary>
    public event Action? Matched;

    public EndPoint EndPoint { get; } = member.Peer.ToEndPoint();

    public bool IsRemote => _remote;

    public bool IsLeader => _node?.Leader == this;

    public ClusterMemberStatus Status => _status;

    ref IRaftClusterMember.ReplicationState IRaftClusterMember.State => ref _libraryProgress;

    /// <summary>The timestamp at which this node learned of it.</summary>
    public long KnownSince { get; } = time.GetTimestamp();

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
    public long MatchIndex(long term) => StreamIn(term)?.Match ?? 0;

    /// <summary>
    /// Replicates this node's log to the member. It is that of the last term in which this node has led; null for none.
    /// </summary>
    public AppendStream? Stream
    {
        get => _stream;
        set => _stream = value;
    }

    /// <summary>The stream by which this node feeds it on a leader's order; null for none.</summary>
    public AppendStream? Feed { get; set; }

    /// <summary>The stream on which it depends now, as this node leads or feeds it; null for none.</summary>
    public AppendStream? Supply =>
        _stream is { IsSupplying: true } led ? led
        : Feed is { IsSupplying: true } fed ? fed
        : null;

    /// <summary>Its stream in a leader's term; null for none.</summary>
    public AppendStream? StreamIn(long term) => _stream is { } stream && stream.Term == term ? stream : null;

    /// <summary>Whether it has left, and its connections are closed.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>
    /// The latest term and committed index that the member was seen to have. If it comes back with less, it has lost
    /// data.
    /// </summary>
    public Watermark Watermark { get; } = new();

    /// <summary>Whether its connections to this leader fail, as it reported last.</summary>
    public bool CannotConnectToLeader { get; private set; }

    /// <inheritdoc cref="AppendReply.VotersReached"/>
    public int VotersReached { get; private set; }

    /// <summary>The free disk space that it reported last; null if it has reported none.</summary>
    public PeerDiskSpace? DiskSpace => Volatile.Read(ref _diskSpace);

    /// <inheritdoc cref="MemberStatus.DiskHealth"/>
    public DiskHealth DiskHealth
    {
        get =>
            _diskHealth is not DiskHealth.Ok and var health
            && time.GetElapsedTime(Volatile.Read(ref _diskReportedAt)) < _diskReportLife
                ? health
                : DiskHealth.Ok;
        set
        {
            Volatile.Write(ref _diskReportedAt, time.GetTimestamp());
            _diskHealth = value;
        }
    }

    /// <summary>Its round-trip times; null for this node itself.</summary>
    public RoundTripWatch? RoundTrips { get; init; }

    /// <summary>
    /// Its stage of recovery from a lost disk, as it reported last. In <c>TermUnknown</c> it has lost its term.
    /// </summary>
    public RecoveryStage Recovery { get; private set; }

    /// <summary>Whether it is being rebuilt or gets a snapshot, and so can't stand in for another voter.</summary>
    public bool IsCatchingUp => Recovery != RecoveryStage.Done || Snapshots?.Progress is not null;

    /// <summary>Whether a leader can expect it to acknowledge new entries, as far as its replies show.</summary>
    public bool HelpsToCommit =>
        _status != ClusterMemberStatus.Unavailable && Snapshots?.Progress is null && DiskHealth != DiskHealth.Stalled;

    /// <summary>
    /// Whether a commit that needs this remote member would not have to wait for it: it needs no snapshot, and lacks
    /// few entries and few bytes of the leader's log. Membership changes, the choice of a successor and the decision
    /// whether a node may be stopped all depend on this.
    /// </summary>
    public bool HasCaughtUp(IRaftLog log, long term) =>
        MatchIndex(term) is > 0 and var match
        && Snapshots?.Progress is null
        && match + 1 >= log.FirstIndex
        && log.LastIndex - match <= MaxLagEntries
        && log.BytesFrom(match + 1) <= MaxLagBytes;

    /// <summary>Called when the member is added to the library's list of voters.</summary>
    public void Attach(RaftNode to) => _node = to;

    public void RecordContact() => Volatile.Write(ref _contactAt, time.GetTimestamp());

    /// <summary>Whether it has responded to a request that was sent at or after a timestamp.</summary>
    public bool HasAnsweredSince(long timestamp) => Volatile.Read(ref _askedAt) >= timestamp;

    public void OnMatched() => Matched?.Invoke();

    /// <summary>Sends entries or a heartbeat, and records what the reply says about the member.</summary>
    /// <exception cref="MemberUnavailableException">It gave no response.</exception>
    public async Task<AppendReply> AppendAsync(AppendRequest request, bool isBypass, CancellationToken token)
    {
        // Only heartbeats are timed, because entries add the time of the disk.
        Func<AppendRequest, CancellationToken, ValueTask<AppendReply>> send = isBypass
            ? link!.BypassAsync
            : link!.AppendAsync;
        var reply = await CallAsync(send, request, isTimed: request.Entries.Count == 0, token);
        Recovery = reply.Recovery;
        CannotConnectToLeader = reply.CannotConnectToLeader;
        VotersReached = reply.VotersReached;
        if (reply.Term > request.Term)
        {
            Candidate?.OnLaterTerm(reply.Term);
        }

        // Free is -1 if the member does not report its disk. Store it only if it has changed, to save an allocation.
        var isUnchanged = _diskSpace is { } stored && stored.Free == reply.Free && stored.IsLow == reply.IsLow;
        if (reply.Free >= 0 && !isUnchanged)
        {
            Volatile.Write(ref _diskSpace, new PeerDiskSpace(reply.Free, reply.IsLow));
        }

        return reply;
    }

    /// <summary>Requests its vote or pre-vote, after the previous request has ended.</summary>
    /// <returns>Its response; null when it gave none, or the request was no longer needed by then.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public async Task<VoteReply?> RequestVoteAsync(VoteRequest request, Func<bool> isNeeded, CancellationToken token)
    {
        using var permit = await _voting.AcquireAsync(token);
        try
        {
            return isNeeded()
                ? await CallAsync(link!.VoteAsync, request, isTimed: request.Kind == VoteKind.PreVote, token)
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
        var voters = await Candidate!.CollectVotesAsync(term).WaitAsync(token);
        var isYes = voters.Contains(member.Id);
        if (isYes)
        {
            OnVoteGranted?.Invoke(term, member.Id);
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

    /// <summary>
    /// Called in each round. It only tells the library whether the member responds, so that a leader without a majority
    /// steps down. The result <c>Replicated</c> makes the library commit nothing.
    /// </summary>
    Task<Result<ReplicationStatus>> IRaftClusterMember.AppendEntriesAsync<TEntry, TList>(
        long term,
        TList entries,
        long prevLogIndex,
        long prevLogTerm,
        long commitIndex,
        CancellationToken token
    )
    {
        var status = new ReplicationStatus { Result = HeartbeatResult.Replicated, LastIndex = prevLogIndex };
        return !_remote || OnRound?.Invoke(this) == true
            ? Task.FromResult(new Result<ReplicationStatus> { Term = term, Value = status })
            : Task.FromException<Result<ReplicationStatus>>(
                new MemberUnavailableException(this, "it does not respond")
            );
    }

    Task<Result<HeartbeatResult>> IRaftClusterMember.InstallSnapshotAsync(
        long term,
        IRaftLogEntry snapshot,
        long snapshotIndex,
        IDataTransferObject configuration,
        long configurationVersion,
        CancellationToken token
    ) => throw new InvariantException("the log must never pass a snapshot to the Raft library");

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

    public void Close()
    {
        _isClosed = true;
        Snapshots?.Dispose();
        link?.Dispose();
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
        // A troubled disk delays the replies too, and says nothing about the network.
        var trips = isTimed && DiskHealth == DiskHealth.Ok ? RoundTrips : null;
        var started = time.GetTimestamp();
        try
        {
            var reply = await call(request, token);

            // Heartbeats are the usual samples. A pre-vote counts only if several samples in a row are slow.
            trips?.Add(time.GetElapsedTime(started), isUsual: request is AppendRequest);
            RecordContact();
            Volatile.Write(ref _askedAt, started);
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
}
