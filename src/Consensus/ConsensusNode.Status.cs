using RaftCluster.Node.Consensus.Members;

namespace RaftCluster.Node.Consensus;

/// <content>Who leads, as this node sees it, and how it and the others stand.</content>
public sealed partial class ConsensusNode
{
    private LeadershipInfo? _leadership;

    /// <inheritdoc/>
    public ConsensusStatus Status
    {
        get
        {
            var term = _votes.Term;
            var leader = LeaderIn(term);
            var leads = leader?.Id == _options.Self.Id;
            var configuration = _configurations.Newest(_log);
            return new ConsensusStatus(
                Self,
                RoleUnder(leader),
                leader,
                term,
                _log.LastIndex,
                _progress.Committed,
                _progress.Applied.Reached,
                [.. configuration.Configuration.Members.Select(member => StatusOf(member, leads, leader, term))])
            {
                Configuration = configuration.Index,
                ConfigurationTerm = configuration.Term,
                IsConfigurationCommitted = configuration.Index <= _progress.Committed,
                FirstIndex = _log.FirstIndex,
                RebuildReason = _rebuild.Reason,
                IsNew = _rebuild.IsNew,
                StateVersion = StateVersionOf(configuration.Configuration),
                OwnStateVersion = _options.StateVersion,
                Failover = _candidacy.Mode,
                IsDrained = _candidacy.IsDrained,
            };
        }
    }

    /// <inheritdoc/>
    public LeadershipInfo Leadership
    {
        get
        {
            var term = _votes.Term;
            var leader = LeaderIn(term);
            var (role, rebuilding) = (RoleUnder(leader), !_rebuild.IsOver);
            var kept = Volatile.Read(ref _leadership);
            if (kept is null || kept.Role != role || !ReferenceEquals(kept.Leader, leader) || kept.Term != term
                || kept.IsRebuilding != rebuilding)
            {
                kept = new LeadershipInfo(role, leader, term, rebuilding);
                Volatile.Write(ref _leadership, kept);
            }

            return kept;
        }
    }

    /// <inheritdoc/>
    /// <remarks>A newer term's number may be here before this node has stepped down: the term it was elected in counts.</remarks>
    public long LedTerm => _raft.LeadsWithCommit ? _persistent.LeaderTerm : 0;

    private Member? Leader => _raft.Leader switch
    {
        { IsRemote: false } => _raft.LeadsWithCommit ? Self : null,
        { } other => other.Member,
        null => null,
    };

    /// <summary>This node as the members have it; as it was started, when it is none.</summary>
    private Member Self => _peers.Local?.Member ?? _options.Self;

    /// <summary>
    /// The leader, to be named beside a term that was read before: this node may know a newer term's number before it has stepped
    /// down, and would seem to be a second leader of that term.
    /// </summary>
    private Member? LeaderIn(long term) => Leader is { } leader && (leader.Id != _options.Self.Id || _persistent.LeaderTerm == term) ? leader : null;

    private Role RoleUnder(Member? leader) =>
        leader?.Id == _options.Self.Id ? Role.Leader
        : !_peers.LocalVotes ? Role.Learner
        : leader is null && _persistent.VotedForSelf ? Role.Candidate
        : Role.Follower;

    private MemberStatus StatusOf(ConfiguredMember configured, bool leads, Member? leader, long term)
    {
        var member = configured.Member;
        if (member.Id == _options.Self.Id)
        {
            return new MemberStatus(configured, _log.SyncedIndex, TimeSpan.Zero, _receiver.Progress) { StateVersion = _options.StateVersion };
        }

        var peer = _peers.Find(member.Id);
        var status = !leads ? new MemberStatus(configured, null, member == leader ? _contact.Heard : null)
            : peer is null ? new MemberStatus(configured, 0, null)
            : new MemberStatus(configured, peer.MatchIndex(term), peer.LastContact, peer.Snapshots?.Progress) { Room = peer.Room };
        return status with
        {
            StateVersion = peer?.Link is { StateVersion: > 0 and var said } ? said : null,
            RoundTrips = peer?.RoundTrips,
        };
    }
}
