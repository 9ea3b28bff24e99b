namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// The leader as this node knows it. This node counts as the leader only once it has committed in its term.
/// </summary>
internal sealed class KnownLeader
{
    private readonly ConsensusOptions _options;
    private readonly RaftNode _raft;
    private readonly PersistentLog _persistent;
    private readonly PeerTable _peers;

    public KnownLeader(ConsensusOptions options, RaftNode raft, PersistentLog persistent, PeerTable peers)
    {
        _options = options;
        _raft = raft;
        _persistent = persistent;
        _peers = peers;
        Watch = new LeaderWatch(() => Leader);
    }

    public LeaderWatch Watch { get; }

    /// <summary>The term in which this node leads and has committed an entry; 0 when it does not lead.</summary>
    /// <remarks>
    /// A newer term may be stored before this node has stepped down, so this uses the term in which it was elected.
    /// </remarks>
    public long LedTerm => _raft.LeadsWithCommit ? _persistent.LeaderTerm : 0;

    /// <summary>The leader; null if none is known, or if this node is elected and has not committed yet.</summary>
    public Member? Leader =>
        _raft.Leader switch
        {
            // A stalled node may be unable to process the messages that would tell it of a new leader.
            _ when _raft.IsWithdrawn => null,
            { IsRemote: false } => _raft.LeadsWithCommit ? Self : null,
            { } other => other.Member,
            null => null,
        };

    /// <summary>This node as the configuration lists it; as it was started, if it is not a member.</summary>
    public Member Self => _peers.Local?.Member ?? _options.Self;

    /// <summary>
    /// The leader to report together with a term that was read earlier. This node may know a newer term before it has
    /// stepped down, and must not appear as a second leader of that term.
    /// </summary>
    public Member? LeaderIn(long term) =>
        Leader is { } leader && (leader.Id != _options.Self.Id || _persistent.LeaderTerm == term) ? leader : null;

    /// <summary>This node's role, given the leader that the caller has read; null for none.</summary>
    public Role RoleUnder(Member? leader)
    {
        if (leader?.Id == _options.Self.Id)
        {
            return Role.Leader;
        }

        if (!_peers.LocalVotes)
        {
            return Role.Learner;
        }

        if (leader is null && _persistent.VotedForSelf && !_raft.IsWithdrawn)
        {
            return Role.Candidate;
        }

        return Role.Follower;
    }

    /// <summary>Waits while this node is elected and has committed nothing in its term yet.</summary>
    public async ValueTask WaitForFirstCommitAsync(CancellationToken cancellation)
    {
        while (Leader is null && _raft.IsLeading)
        {
            // Stepping down leaves the leader null, which is no change. So check again after each heartbeat interval.
            await Watch.WaitForChangeAsync(known: null, _options.HeartbeatInterval, cancellation);
        }
    }
}
