using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Decides what a majority is, by the newest configuration in this node's log. The Raft library (DotNext) counts by its
/// own list of members, which is replaced shortly before or after the log gets a new configuration. In between it could
/// count a wrong majority, so commits and elections are checked again here.
/// </summary>
internal sealed class QuorumRules(string self, IRaftLog log, ConfigurationStore configurations, PeerTable peers)
{
    private readonly Lock _gate = new();
    private readonly HashSet<string> _granted = new(StringComparer.Ordinal);

    // The term of the votes in _granted. A vote of a later term discards them, and one of an earlier term is ignored.
    private long _votesTerm;

    public void RecordVote(long term, string voter)
    {
        lock (_gate)
        {
            if (_votesTerm < term)
            {
                _votesTerm = term;
                _granted.Clear();
            }

            if (_votesTerm == term)
            {
                _granted.Add(voter);
            }
        }
    }

    /// <summary>Whether this node has the votes of a majority in a term.</summary>
    public bool IsElected(long term)
    {
        var configuration = configurations.Newest(log).Configuration;
        lock (_gate)
        {
            return _votesTerm == term
                && configuration.Voters.Count(voter => _granted.Contains(voter.Id)) >= configuration.Majority;
        }
    }

    /// <summary>Whether this node and one other are a majority of the voters.</summary>
    public bool IsMajorityWith(string other)
    {
        var configuration = configurations.Newest(log).Configuration;
        var areTwoEnough = configuration.Majority <= 2;
#if CHAOS
        areTwoEnough |= StateMachine.Mutant.Is(StateMachine.ReplicationMutants.ConfirmByAnyPair);
#endif
        return areTwoEnough
            && configuration.Find(self) is { IsVoter: true }
            && configuration.Find(other) is { IsVoter: true };
    }

    /// <summary>
    /// The highest index that a majority has on disk, or will have once this node's own sync is done. Only entries of
    /// this leader's term are counted.
    /// </summary>
    /// <param name="index">The last index to consider.</param>
    /// <returns>At most <paramref name="index"/>; 0 for nothing.</returns>
    public long Committable(long term, long index)
    {
        var majorityIndex = Math.Min(index, ReachedByMajority(log.LastIndex, term, static stream => stream.Match));

        // An earlier term's entry is never committed by counting replicas, because a later leader could still lack it.
        return log.TermAt(majorityIndex) == term ? majorityIndex : 0;
    }

    /// <summary>The highest value that a majority of the voters have reached.</summary>
    /// <param name="valueOf">Returns another voter's value. One without a stream has 0.</param>
    public long ReachedByMajority(long own, long term, Func<AppendStream, long> valueOf)
    {
        var configuration = configurations.Newest(log).Configuration;
        Span<long> values = stackalloc long[ClusterConfiguration.MaximumMembers];
        var count = 0;
        foreach (var voter in configuration.Members)
        {
            if (voter.IsVoter)
            {
                var other = peers.Find(voter.Id)?.StreamIn(term) is { } stream ? valueOf(stream) : 0;
                values[count++] = voter.Id == self ? own : other;
            }
        }

        // In ascending order, the voters from this position on are a majority, and all have at least its value. For
        // example, [3, 7, 9] gives 7.
        values[..count].Sort();
        return count == 0 ? 0 : values[count - configuration.Majority];
    }
}
