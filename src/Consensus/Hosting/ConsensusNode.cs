using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// The entry point to consensus for the rest of the node: DotNext's Raft over this project's log and transport, feeding
/// a state machine. It delegates each call to a component of <see cref="ConsensusParts"/>.
/// </summary>
public sealed class ConsensusNode : IConsensus, IRowSnapshots, IAsyncDisposable
{
    private readonly ConsensusOptions _options;
    private readonly ConsensusParts _parts;
    private readonly RowStore _rows;
    private readonly AccessPoll _accessPoll;

    private ConsensusNode(
        ConsensusOptions options,
        NodeStorage storage,
        Action<int, string> stop,
        ILoggerFactory loggers,
        TimeProvider time
    )
    {
        _options = options;
        _rows = storage.Rows;
        _parts = new ConsensusParts(options, storage, stop, loggers, time);
        _accessPoll = new AccessPoll(
            ((ICoreStorage)storage).Log,
            Core.Peers,
            storage.Rows,
            isIntact: () => Core.Rebuild.Disk == DiskState.Intact,
            floor: () => Core.RollbackDetector.Floor
        );
    }

    /// <summary>Creates a node from its storage.</summary>
    /// <param name="storage">The node's rows, log, term and vote; the caller disposes them after the node.</param>
    /// <param name="time">The clock; the system's when null.</param>
    /// <param name="stop">
    /// Ends the process with an <see cref="ExitCode"/> and a line; <see cref="FailStop.Now"/> when null.
    /// </param>
    public static ConsensusNode Open(
        ConsensusOptions options,
        NodeStorage storage,
        ILoggerFactory loggers,
        TimeProvider? time = null,
        Action<int, string>? stop = null
    ) => new(options, storage, stop ?? FailStop.Now, loggers, time ?? TimeProvider.System);

    TimeProvider IClusterStatus.Clock => Clock;

    /// <inheritdoc cref="IClusterStatus.Clock"/>
    public ClusterClock Clock => _parts.Clock;

    public ConsensusStatus Status => _parts.Report.Status;

    public LeadershipInfo Leadership => _parts.Report.Leadership;

    public int StateVersion => _parts.Report.StateVersion;

    public string? FloorProblem => _parts.Report.FloorProblem;

    public ulong HistoryId => _parts.Replicas.HistoryId;

    /// <summary>
    /// The random number that the cluster drew before its first write, by which session tokens of another cluster are
    /// recognized. It is 0 if the cluster drew none then, and null while this node can't know yet.
    /// </summary>
    public ulong? SessionNonce
    {
        get
        {
            // The number is stored in a configuration. A node that has applied a write, or that leads (LedTerm is not
            // 0), would have that configuration by now. Check this before reading the configuration, or both could
            // arrive in between, and the result would wrongly be 0.
            var wouldKnowNonce = _parts.Revisions.Reached > 0 || LedTerm != 0;
            if (Core.Callers.Current is { NoncePrecedesWrites: true } configuration)
            {
                return configuration.Nonce;
            }

            return wouldKnowNonce ? 0UL : null;
        }
    }

    public ConsensusFigures Figures => _parts.Report.Figures;

    public IReadOnlyList<MemberStatus> VotersLowOnSpace => _parts.Report.VotersLowOnSpace;

    /// <summary>
    /// On a leader, the maximum disk space in bytes that a transaction may need now; unlimited if space is not
    /// monitored.
    /// </summary>
    public long CostLimit => Core.Proposer.Admission?.MaxCost ?? long.MaxValue;

    public long LedTerm => Core.KnownLeader.LedTerm;

    public bool HasBacklog => _rows.Applied.Term < LedTerm;

    public CancellationToken Withdrawn => Core.DiskWatch.Withdrawn;

    public bool IsSlow => Core.DiskWatch.IsSlow;

    /// <inheritdoc cref="ConfigurationWatch.Removed"/>
    public Task<string> Removed => Core.ConfigurationWatch.Removed;

    /// <summary>The nodes that store the replicas of tables without a leader.</summary>
    internal IReplicaNodes ReplicaNodes => _parts.Replicas;

    internal RaftCore Core => _parts.Core;

    /// <inheritdoc cref="ConsensusParts.StartAsync"/>
    public Task StartAsync(CancellationToken token = default) => _parts.StartAsync(token);

    /// <inheritdoc cref="ConsensusParts.StopAsync"/>
    public Task StopAsync(CancellationToken token = default) => _parts.StopAsync(token);

    /// <summary>Has the disk tested whenever a write outside consensus waits for it.</summary>
    public void WatchOtherWrites(Func<bool> isPending) => Core.DiskWatch.IsOtherWritePending = isPending;

    /// <summary>Makes followers forward the whole request, instead of a transaction for which this is true.</summary>
    public void DeclineForwarded(Func<ReadOnlyMemory<byte>, bool> needsRequest) =>
        Core.Proposer.NeedsRequest = needsRequest;

    /// <summary>Has scrubbing check another store too, once it exists.</summary>
    internal void ScrubAlso(Func<Log.ILoggedStore?> store) => _parts.Scrubber.OtherStore = store;

    /// <inheritdoc cref="Scrubber.Suspect"/>
    internal void Suspect(StorageException corruption) => _parts.Scrubber.Suspect(corruption);

    /// <summary>Serves one connection of another node to its end: the handler of the peer port.</summary>
    public Task ServePeerAsync(ConnectionContext connection) => _parts.Server.ServeAsync(connection);

    // An only voter with corrupt rows must exit if it can't apply an entry, so even its own tasks add none. Probes
    // pass, because a retry must still learn that its first attempt was applied.
    public bool IsReadOnly => _options.Measures.CorruptOnlyRows is not null;

    public bool IsExpiryBlocked => _options.Measures.IsExpiryBlocked;

    public void ReportMissedExpiry() => _options.Measures.IsExpiryBlocked = IsReadOnly;

    public ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    ) =>
        IsReadOnly && !KeyProbe.IsProbe(transaction.Span)
            ? new(new Proposal.Overloaded())
            : Core.Proposer.ProposeAsync(transaction, durability, cancellation, deferred, origin);

    public ValueTask<bool> TryCommitAheadAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
        IsReadOnly ? new(false) : Core.Proposer.TryCommitAheadAsync(transaction, Core.Progress, cancellation);

    public ReadOnlyMemory<byte>? ReadCommitted(long index) => Core.Persistent.ReadCommitted(index);

    public void ProposeDeferred() => Core.Proposer.ProposeWaiting();

    public ValueTask WaitForAppliedAsync(long index, CancellationToken cancellation) =>
        Core.Progress.Applied.WaitAsync(index, cancellation);

    public ValueTask WaitForRevisionAsync(long revision, CancellationToken cancellation) =>
        _parts.Revisions.WaitAsync(revision, cancellation);

    public ValueTask<Member> WaitForLeaderAsync(CancellationToken cancellation) =>
        Core.KnownLeader.Watch.WaitAsync(cancellation);

    public ValueTask<long> WaitForLedTermAsync(long known, CancellationToken cancellation) =>
        Core.KnownLeader.Watch.WaitForTermAsync(() => LedTerm, known, _options.HeartbeatInterval * 2, cancellation);

    public bool TryContain(StorageException failed) => _parts.Scrubber.TryContain(failed);

    public void Fail(StorageException failed) =>
        _parts.StopOnStoreFailure(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);

    public ViewHold HoldView() => _parts.Snapshots.HoldView();

    public TokenBucket? CopyRate => _parts.SnapshotRate;

    /// <summary>
    /// Returns a snapshot of the rows' files with everything that is applied now. Disposing of it returns it to the
    /// cache of snapshots.
    /// </summary>
    public async ValueTask<RowSnapshot> TakeCopyAsync(CancellationToken token)
    {
        // A cached copy may have been damaged since its check. A member checks what it receives, but a backup's caller
        // would find that out only at a restore.
        var copy = await _parts.Snapshots.AcquireAsync(atLeast: null, resumable: null, token);
        return new RowSnapshot(
            copy.Folder,
            copy.Manifest.Position,
            [.. copy.Manifest.Files.Select(file => (file.Name, file.Length))],
            () => _parts.Snapshots.Return(copy)
        )
        {
            Revoked = copy.Revocation.Token,
            Verified = copy.Verified,
        };
    }

    public ValueTask<Proposal[]?> ProposeToAsync(
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        TimeSpan wait,
        long authorizedAt,
        CancellationToken cancellation,
        ProposalOrigin? origin = null
    ) =>
        // Only the leader knows how to encode a write for a cluster that may be below the floor.
        Core.Versions.IsBelowFloor
            ? default
            : _parts.Forwarder.ProposeAsync(leader, new(transactions, wait, authorizedAt, origin), cancellation);

    public TimeSpan? ClockLeadOf(string node) => Clock.LeadOf(node);

    public IAttemptWatch? WatchAttempt(long term, TimeSpan? timeLeft, int firstPart, int parts) =>
        // Below the floor, a leader may not tag the transactions, so the log would not show what became of them.
        _parts.Attempts.Begin(term, timeLeft, firstPart, Core.Versions.IsBelowFloor ? 0 : parts);

    public ValueTask<ReadIndex?> ConfirmLeadershipAsync(CancellationToken cancellation) =>
        Core.ReadIndex.ConfirmLeadershipAsync(cancellation);

    public Task<bool> ConfirmAccessAsync(CancellationToken cancellation) => _accessPoll.ConfirmAsync(cancellation);

    public ValueTask<MembershipResponse> ChangeMembersAsync(MemberChange change, CancellationToken cancellation) =>
        Core.ChangeMembersAsync(change, cancellation);

    public ValueTask WaitForChangeAsync(Member? known, TimeSpan limit, CancellationToken cancellation) =>
        Core.KnownLeader.Watch.WaitForChangeAsync(known, limit, cancellation);

    public CancellationToken WhenReplaced(Member leader) => Core.KnownLeader.Watch.Replacement.WhenReplaced(leader);

    public ValueTask<LeadershipResult> HandOverAsync(string? to, CancellationToken cancellation) =>
        Core.LeadershipChanges.HandOverAsync(to, cancellation);

    public ValueTask<LeadershipResult> FailOverAsync(CancellationToken cancellation) =>
        Core.LeadershipChanges.FailOverAsync(cancellation);

    public ValueTask<LeadershipResult> DrainAsync(bool drained, CancellationToken cancellation) =>
        Core.LeadershipChanges.DrainAsync(drained, cancellation);

    public ValueTask<bool> LeadsSoonAsync(CancellationToken cancellation) =>
        Core.LeadershipChanges.LeadsSoonAsync(cancellation);

    public ValueTask ResignAsync(CancellationToken cancellation) => Core.LeadershipChanges.ResignAsync(cancellation);

    public ValueTask DisposeAsync() => _parts.DisposeAsync();
}
