using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Transfers the leadership to another voter, the successor. First the leader waits, still accepting writes, until the
/// successor has nearly caught up. Then it pauses new writes, commits those in flight, waits until the successor has
/// the whole log, and tells it to campaign. This node leads until it is voted out, so if the successor fails, writes
/// simply resume here.
/// </summary>
/// <param name="raft">This node.</param>
/// <param name="log">Its log.</param>
/// <param name="peers">The voters, this node among them.</param>
/// <param name="proposer">Accepts the writes.</param>
/// <param name="leaders">Reports who leads.</param>
/// <param name="leaderTerm">The term that this node leads, or led, in.</param>
/// <param name="options">The time limits.</param>
internal sealed class HandOver(
    RaftNode raft, IRaftLog log, IReadOnlyList<PeerMember> peers, Proposer proposer, LeaderWatch leaders, Func<long> leaderTerm, ConsensusOptions options)
{
    private readonly AsyncLock _one = new();
    private readonly ConditionalWeakTable<PeerMember, VoterMatches> _matches = [];

    /// <summary>Hands over to one node.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="cancellation">Cancels the wait for an earlier transfer, and for the successor to catch up.</param>
    public async ValueTask<LeadershipResult> ToAsync(string id, CancellationToken cancellation)
    {
        if (peers.FirstOrDefault(peer => peer.Member.Id == id) is not { } heir)
        {
            return new LeadershipResult.Refused(
                $"{id} is no voter of this cluster: {string.Join(", ", peers.Select(peer => peer.Member.Id))} are");
        }

        using (await _one.TakeAsync(cancellation).ConfigureAwait(false))
        {
            if (!raft.LeadsWithCommit)
{
return new LeadershipResult.NotLeader();
}

if (heir.IsRemote)
{
return await ToAsync(heir, cancellation).ConfigureAwait(false);
}

return new LeadershipResult.Done(heir.Member);
        }
    }

    /// <summary>Hands over to the voter with the longest log, or to the next one if that fails.</summary>
    public async ValueTask<LeadershipResult> ToAnyAsync(CancellationToken cancellation)
    {
        using (await _one.TakeAsync(cancellation).ConfigureAwait(false))
        {
            var refusals = new List<string>();
            var term = leaderTerm();
            foreach (var heir in peers.Where(peer => peer.IsRemote).OrderByDescending(peer => IsNear(peer) ? peer.MatchIndex(term) : -1))
            {
                if (!raft.LeadsWithCommit)
                {
                    return new LeadershipResult.NotLeader();
                }

                var result = await ToAsync(heir, cancellation).ConfigureAwait(false);
                if (result is not LeadershipResult.Refused refused)
                {
                    return result;
                }

                refusals.Add(refused.Why);
            }

            return new LeadershipResult.Refused(refusals.Count == 0 ? "there is no other node" : string.Join("; ", refusals));
        }
    }

    private async ValueTask<LeadershipResult> ToAsync(PeerMember heir, CancellationToken cancellation)
    {
        var id = heir.Member.Id;
var term = leaderTerm();
        if (!IsNear(heir))
        {
            return new LeadershipResult.Refused($"{id} can't be reached");
        }

        if (!await HasAsync(heir, term, log.LastIndex, options.ElectionTimeout * 2, cancellation).ConfigureAwait(false))
        {
            return new LeadershipResult.Refused(TooFarBehind(heir, term));
        }

        proposer.Pause();
        try
        {
            return await ToReadyAsync(heir, term).ConfigureAwait(false);
        }
        finally
        {
            proposer.Resume();
        }
    }

    /// <summary>
    /// Completes the transfer while writes are paused. It can't be cancelled; each step has a timeout.
    /// </summary>
    private async ValueTask<LeadershipResult> ToReadyAsync(PeerMember heir, long term)
    {
        var id = heir.Member.Id;
        using var limit = new CancellationTokenSource(options.ElectionTimeout);
        try
        {
            await proposer.DrainAsync().WaitAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return new LeadershipResult.Refused("writes that are under way are not committed in time");
        }

        if (!await HasAsync(heir, term, log.LastIndex, options.ElectionTimeout, limit.Token).ConfigureAwait(false))
        {
            return new LeadershipResult.Refused(TooFarBehind(heir, term));
        }

        try
        {
            if (await heir.Link!.TakeOverAsync(term, CancellationToken.None).ConfigureAwait(false) is { } refusal)
            {
                return new LeadershipResult.Refused($"{id} {refusal}");
            }
        }
        catch (PeerUnavailableException)
        {
            // The successor may have received the order although its response was lost. The outcome of the election
            // decides.
        }

        return await OutcomeAsync(heir.Member, heir.Link!).ConfigureAwait(false);
    }

    private async ValueTask<LeadershipResult> OutcomeAsync(Member heir, IPeerLink link)
    {
        using var limit = new CancellationTokenSource(options.ElectionTimeout);
        var self = peers.First(peer => !peer.IsRemote).Member;
        try
        {
            await leaders.WaitForChangeAsync(self, options.ElectionTimeout, limit.Token).ConfigureAwait(false);
            var leader = await leaders.WaitAsync(limit.Token).ConfigureAwait(false);
            if (leader != heir)
            {
                return new LeadershipResult.Refused($"{heir.Id} did not take over in time, and {leader.Id} leads");
            }

            await ServesAsync(link, limit.Token).ConfigureAwait(false);
            return new LeadershipResult.Done(heir);
        }
        catch (OperationCanceledException)
        {
            return new LeadershipResult.Refused($"{heir.Id} stood for election, and no node was elected in time");
        }
    }

    /// <summary>
    /// Waits until the elected successor can serve requests. A leader that can confirm a read index has committed an
    /// entry of its own term.
    /// </summary>
    private static async ValueTask ServesAsync(IPeerLink link, CancellationToken limit)
    {
        try
        {
            await FollowerReadIndex.AskAsync(link, limit).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The successor leads, but is slow.
        }
    }

    private async ValueTask<bool> HasAsync(PeerMember heir, long term, long index, TimeSpan atMost, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(atMost);
        return await _matches.GetValue(heir, peer => new VoterMatches([peer], leaderTerm)).WaitAsync(term, index, limit.Token).ConfigureAwait(false);
    }

    private string TooFarBehind(PeerMember heir, long term) =>
        heir.MatchIndex(term) is var match and > 0
            ? $"{heir.Member.Id} is {log.LastIndex - match} entries behind"
            : $"{heir.Member.Id} has not confirmed anything to this leader";

    private bool IsNear(PeerMember peer) => peer.LastContact < options.ElectionTimeout * 2;
}
