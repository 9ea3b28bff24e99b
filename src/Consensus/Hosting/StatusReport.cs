using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Builds the status and the metrics of this node and the other members from the components of consensus, for
/// <see cref="IClusterStatus"/>.
/// </summary>
internal sealed class StatusReport(
    ConsensusOptions options,
    IRaftLog log,
    IVoteStore votes,
    CommitProgress progress,
    ConfigurationStore configurations,
    PeerTable peers,
    KnownLeader knownLeader,
    Proposer proposer,
    Elector elector,
    LeaderContact contact,
    StateComparison states,
    SnapshotReceiver receiver,
    Rebuild rebuild,
    RollbackDetector rollback,
    LeaderReachability reachability,
    CloneGate clones,
    LinkWatch links,
    DiskWatch disk,
    FirstWrite firstWrite,
    TimeProvider time
)
{
    private string? _lastLeader;
    private LeadershipInfo? _leadership;

    /// <summary>This node's current view of the cluster, built for each call.</summary>
    public ConsensusStatus Status
    {
        get
        {
            var term = votes.Term;
            var leader = knownLeader.LeaderIn(term);
            var leads = leader?.Id == options.Self.Id;
            var configuration = configurations.Newest(log);
            var verdict = disk.Verdict;
            return new ConsensusStatus(
                knownLeader.Self,
                knownLeader.RoleUnder(leader),
                leader,
                term,
                log.LastIndex,
                progress.Committed,
                progress.Applied.Reached,
                [.. configuration.Configuration.Members.Select(member => StatusOf(member, leads, leader, term))]
            )
            {
                Configuration = configuration.Index,
                ConfigurationTerm = configuration.Term,
                IsConfigurationCommitted = configuration.Index <= progress.Committed,
                Nonce = configuration.Configuration.Nonce,
                FirstIndex = log.FirstIndex,
                FirstWriteTime = firstWrite.Time,
                RebuildReason = rebuild.Reason ?? rollback.Reason,
                LeaderUnreachable = reachability.UnreachableReason(leader?.Id),
                AddressProblem = leader is null ? clones.AddressProblem : null,
                DiskHealth = verdict.Health,
                DiskProblem = verdict.Problem,
                IsNew = rebuild.IsNew,
                StateVersion = options.StateVersionOf(configuration.Configuration),
                LocalStateVersion = options.StateVersion,
                Failover = options.Failover,
                IsDrained = elector.IsDrained,
            };
        }
    }

    /// <summary>The newest entry format that may be proposed.</summary>
    public int StateVersion => options.StateVersionOf(configurations.Newest(log).Configuration);

    /// <inheritdoc cref="IClusterStatus.FloorProblem"/>
    public string? FloorProblem =>
        StateVersion is < EntryFormats.Floor and var version && !rebuild.IsNew
            ? ExclusionMessages.BelowFloor(version)
            : null;

    /// <summary>This node's role, the leader and the term.</summary>
    public LeadershipInfo Leadership
    {
        get
        {
            var term = votes.Term;
            var leader = knownLeader.LeaderIn(term);
            var role = knownLeader.RoleUnder(leader);
            var rebuilding =
                !rebuild.IsComplete || rollback.Reason is not null || (rebuild.IsNew && role == Role.Learner);
            // Every request reads this, so reuse the last instance while nothing has changed.
            var cached = Volatile.Read(ref _leadership);
            if (
                cached is null
                || cached.Role != role
                || !ReferenceEquals(cached.Leader, leader)
                || cached.Term != term
                || cached.IsRebuilding != rebuilding
            )
            {
                cached = new LeadershipInfo(role, leader, term, rebuilding);
                Volatile.Write(ref _leadership, cached);
            }

            return cached;
        }
    }

    /// <summary>The voters whose disks are low, if no majority without them is left; otherwise none.</summary>
    public IReadOnlyList<MemberStatus> VotersLowOnSpace =>
        peers.DiskSpaceOfMajority() is { Room.IsLow: true }
            ? [.. Status.Members.Where(static member => member is { Configured.IsVoter: true, DiskSpace.IsLow: true })]
            : [];

    /// <summary>The numbers for the metrics. Only a leader has those about its followers.</summary>
    public ConsensusFigures Figures
    {
        get
        {
            var (waiting, bytes) = proposer.Waiting;
            var state = states.Checkpoint;
            var figures = new ConsensusFigures
            {
                SyncedIndex = log.SyncedIndex,
                LogBytes = log.BytesFrom(log.FirstIndex),
                ProposalsWaiting = waiting,
                BytesWaiting = bytes,
                StateCheckIndex = state.Index,
                // Only the upper 48 bits of the hash, which a metric's floating-point value can hold exactly.
                StateCheckHash = (long)(state.Hash.High >> 16),
            };
            var status = Status;
            return status.Role != Role.Leader
                ? figures
                : figures with
                {
                    Lags = [.. LagsOf(status)],
                    VotersInContact = status.Members.Count(member =>
                        member is { Configured.IsVoter: true, DiskHealth: not DiskHealth.Stalled }
                        && member.LastContact <= options.ElectionTimeout
                    ),
                };
        }
    }

    /// <summary>Counts a change of leader. A period without a leader is not a change.</summary>
    public void CountLeader(string? leader)
    {
        if (leader is null)
        {
            return;
        }

        var previous = Interlocked.Exchange(ref _lastLeader, leader);
        if (previous != leader)
        {
            options.Measures.LeaderChanges.Add();
        }
    }

    private IEnumerable<FollowerLag> LagsOf(ConsensusStatus status)
    {
        var now = time.GetUtcNow();
        return status
            .Members.Where(member => member.Member.Id != options.Self.Id)
            .Select(member => FollowerLags.Of(member.Member.Id, member.MatchIndex ?? 0, log, now));
    }

    private MemberStatus StatusOf(ConfiguredMember configured, bool leads, Member? leader, long term)
    {
        var member = configured.Member;
        if (member.Id == options.Self.Id)
        {
            return new MemberStatus(configured, log.SyncedIndex, LastContact: TimeSpan.Zero, receiver.Progress)
            {
                StateVersion = options.StateVersion,
                DiskHealth = disk.Verdict.Health,
                HasCaughtUp = leads ? true : null,
            };
        }

        var peer = peers.Find(member.Id);
        MemberStatus status;
        if (!leads)
        {
            // A follower does not know the others' logs, and has contact only with the leader.
            status = new MemberStatus(
                configured,
                MatchIndex: null,
                LastContact: member == leader ? contact.SinceLastContact : null
            );
        }
        else if (peer is null)
        {
            // This leader has no link to the member yet.
            status = new MemberStatus(configured, MatchIndex: 0, LastContact: null) { HasCaughtUp = false };
        }
        else
        {
            // The former leader sent requests, not responses, so its last response may be much older.
            var asLeader = member.Id == contact.LastLeader ? contact.SinceLastContact : null;
            var heard = asLeader < peer.LastContact ? asLeader : peer.LastContact ?? asLeader;
            status = new MemberStatus(configured, peer.MatchIndex(term), heard, peer.Snapshots?.Progress)
            {
                DiskSpace = peer.DiskSpace,
                HasCaughtUp = peer.HasCaughtUp(log, term),
                FedBy = peer.StreamIn(term)?.FedBy,
            };
        }

        return status with
        {
            // A link has the version 0 before its first handshake.
            StateVersion = peer?.Link is { StateVersion: > 0 and var reported } ? reported : null,
            RoundTrips = peer?.RoundTrips?.Recent,
            LinkFailure = peer is null ? null : links.FailureOf(peer),
            DiskHealth = peer?.DiskHealth ?? DiskHealth.Ok,
        };
    }
}
