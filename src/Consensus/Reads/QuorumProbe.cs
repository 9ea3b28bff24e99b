using DotNext.Net.Cluster;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// The fast path of a read index: confirms the leadership with a heartbeat to only as many of the nearest voters as a
/// majority needs. The library's round wakes every voter, and switches threads four times. In any doubt the probe
/// fails, and the caller falls back to that round.
/// </summary>
internal sealed class QuorumProbe(
    string self,
    RaftNode raft,
    IRaftLog log,
    ConfigurationStore configurations,
    PeerTable peers,
    TimeProvider time
)
{
    /// <summary>A voter that hangs delays one read by this time. Later reads skip it.</summary>
    private static readonly TimeSpan _limit = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Slower voters are not probed: they would often miss the time limit, and the probe would save little compared
    /// with their round trip.
    /// </summary>
    private static readonly TimeSpan _maxRoundTrip = TimeSpan.FromMilliseconds(5);

    /// <summary>Whether a majority has followed this node at some moment after the call.</summary>
    /// <param name="committed">The commit index, taken before the call.</param>
    public async ValueTask<bool> TryConfirmLeadershipAsync(long committed)
    {
        var term = raft.Term;
        var members = configurations.Newest(log);

        // The probe needs a committed configuration, and a commit in this term. Before such a commit, a new leader's
        // commit index may lag behind its predecessor's.
        var isConfigurationCommitted = members.Index <= committed;
        if (!isConfigurationCommitted || log.TermAt(committed) != term || !raft.IsLeading)
        {
            return false;
        }

        if (ChooseNearestVoters(members.Configuration, term, committed) is not { } chosen)
        {
            return false;
        }

        // A single voter is a majority by itself, and probes no other node.
        if (chosen.Length > 0)
        {
            var probing = chosen is [var one]
                ? ProbeAsync(one, term, committed)
                : ProbeAllAsync(chosen, term, committed);

            // Wait without throwing. A timeout or an error fails the probe, like a voter that does not follow.
            await ((Task)probing.WaitAsync(_limit, time)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (probing is not { IsCompletedSuccessfully: true, Result: true })
            {
                return false;
            }
        }

        // The responses prove nothing if the term or the members have changed meanwhile: those who responded may no
        // longer be a majority.
        return raft.Term == term && configurations.Newest(log).Index == members.Index;
    }

    private static async Task<bool> ProbeAllAsync(PeerMember[] voters, long term, long committed)
    {
        var probing = Array.ConvertAll(voters, voter => ProbeAsync(voter, term, committed));
        return Array.TrueForAll(await Task.WhenAll(probing).ConfigureAwait(false), static follows => follows);
    }

    private static async Task<bool> ProbeAsync(PeerMember voter, long term, long committed)
    {
        try
        {
            return await voter.FollowsAsync(term, committed).ConfigureAwait(false);
        }
        catch (Exception lost)
            when (lost is MemberUnavailableException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>The other voters of a majority; null when too few are near, idle and up to date.</summary>
    private PeerMember[]? ChooseNearestVoters(ClusterConfiguration configuration, long term, long committed)
    {
        if (configuration.Find(self) is not { IsVoter: true })
        {
            return null;
        }

        var chosen = new PeerMember[configuration.Majority - 1];
        for (var at = 0; at < chosen.Length; at++)
        {
            // Take the nearest voter that is not chosen yet. IdleRoundTrip is null while a request to it is in flight,
            // or if it did not respond. The heartbeat refers to the committed entry, so the voter must have that.
            var nearest = _maxRoundTrip;
            foreach (var member in configuration.Members)
            {
                if (
                    member.IsVoter
                    && peers.Find(member.Id) is { IdleRoundTrip: { } trip } peer
                    && trip <= nearest
                    && peer.MatchIndex(term) >= committed
                    && Array.IndexOf(chosen, peer, 0, at) < 0
                )
                {
                    chosen[at] = peer;
                    nearest = trip;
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
