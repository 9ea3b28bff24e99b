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
/// <param name="raft">This node. It can hand over only once it has committed in its term (LeadsWithCommit).</param>
internal sealed class HandOver(
    RaftNode raft,
    IRaftLog log,
    IReadOnlyList<PeerMember> peers,
    Proposer proposer,
    LeaderWatch leaders,
    Func<long> leaderTerm,
    ConsensusOptions options,
    TimeProvider time
)
{
    /// <summary>
    /// The round trips of the longest step, the successor's election: the order to campaign, the vote, a new
    /// connection, the first entry, and a read index.
    /// </summary>
    private const int RoundTripsPerStep = 6;

    /// <summary>This node's syncs in that step: two for its vote, and two for the successor's first entries.</summary>
    private const int SyncsPerStep = 4;

    private readonly AsyncLock _transferLock = new();

    // For each successor, the object that waits for its log to catch up. An entry goes away with its member.
    private readonly ConditionalWeakTable<PeerMember, VoterMatches> _matches = [];

    /// <summary>Returns a voter's priority; null if priorities do not apply.</summary>
    public Func<string, int>? PriorityOf { private get; init; }

    /// <summary>Hands over to one node.</summary>
    /// <param name="cancellation">Cancels the wait for an earlier transfer, and for the successor to catch up.</param>
    public async ValueTask<LeadershipResult> ToAsync(string id, CancellationToken cancellation)
    {
        if (peers.FirstOrDefault(peer => peer.Member.Id == id) is not { } successor)
        {
            return new LeadershipResult.Rejected(
                $"{id} is not a voter of this cluster; the voters are "
                    + $"{string.Join(", ", peers.Select(peer => peer.Member.Id))}"
            );
        }

        using (await _transferLock.AcquireAsync(cancellation))
        {
            if (!raft.LeadsWithCommit)
            {
                return new LeadershipResult.NotLeader();
            }

            if (successor.IsRemote)
            {
                return await TransferAsync(successor, cancellation);
            }

            // The successor is this node, which already leads.
            return new LeadershipResult.Done(successor.Member);
        }
    }

    /// <summary>Hands over to the voter that is best suited, or to the next one if that fails.</summary>
    public async ValueTask<LeadershipResult> ToAnyAsync(CancellationToken cancellation)
    {
        using (await _transferLock.AcquireAsync(cancellation))
        {
            var rejections = new List<string>();
            var term = leaderTerm();
            var hasCampaign = false;

            // Unreachable voters come last, and are tried only so that the rejection lists them too.
            var bestFirst = peers
                .Where(peer => peer.IsRemote)
                .OrderByDescending(IsReachable)
                .ThenByDescending(peer => peer.HasCaughtUp(log, term))
                .ThenBy(peer => peer.DiskHealth)
                .ThenBy(peer => peer.DiskSpace is { IsLow: true })
                .ThenByDescending(peer => PriorityOf?.Invoke(peer.Member.Id))
                .ThenByDescending(peer => peer.MatchIndex(term));
            foreach (var successor in bestFirst)
            {
                if (!raft.LeadsWithCommit)
                {
                    return new LeadershipResult.NotLeader { HasCampaign = hasCampaign };
                }

                var result = await TransferAsync(successor, cancellation);
                if (result is not LeadershipResult.Rejected rejected)
                {
                    return result;
                }

                rejections.Add(rejected.Why);
                hasCampaign |= rejected.HasCampaign;
            }

            return new LeadershipResult.Rejected(
                rejections.Count == 0 ? "there is no other node" : string.Join("; ", rejections)
            )
            {
                HasCampaign = hasCampaign,
            };
        }
    }

    private async ValueTask<LeadershipResult> TransferAsync(PeerMember successor, CancellationToken cancellation)
    {
        var id = successor.Member.Id;
        var term = leaderTerm();
        if (successor.DiskHealth == DiskHealth.Stalled)
        {
            return new LeadershipResult.Rejected($"{id} has a stalled disk");
        }

        if (!IsReachable(successor))
        {
            return new LeadershipResult.Rejected($"{id} can't be reached");
        }

        // While writes continue, wait until the successor has the log as it is now, so that the pause is short.
        var isNearlyCaughtUp = await WaitForMatchAsync(
            successor,
            term,
            log.LastIndex,
            options.ElectionTimeout + StepLimit(successor),
            cancellation
        );
        if (!isNearlyCaughtUp)
        {
            return new LeadershipResult.Rejected(TooFarBehind(successor, term));
        }

        proposer.Pause();
        try
        {
            return await CompleteTransferAsync(successor, term);
        }
        finally
        {
            proposer.Resume();
        }
    }

    /// <summary>
    /// Completes the transfer while writes are paused. It can't be cancelled; each step has a timeout.
    /// </summary>
    private async ValueTask<LeadershipResult> CompleteTransferAsync(PeerMember successor, long term)
    {
        var id = successor.Member.Id;
        var timeout = StepLimit(successor);
        using var limit = new CancellationTokenSource(timeout, time);
        try
        {
            await proposer.DrainAsync().WaitAsync(limit.Token);
        }
        catch (OperationCanceledException)
        {
            return new LeadershipResult.Rejected("writes in progress were not committed in time");
        }

        var hasWholeLog = await WaitForMatchAsync(successor, term, log.LastIndex, timeout, limit.Token);
        if (!hasWholeLog)
        {
            return new LeadershipResult.Rejected(TooFarBehind(successor, term));
        }

        try
        {
            // Order the successor to campaign. It responds with a reason if it declines.
            var rejection = await successor.Link!.TakeOverAsync(term, CancellationToken.None);
            if (rejection is not null)
            {
                return new LeadershipResult.Rejected($"{id} {rejection}");
            }
        }
        catch (PeerUnavailableException lost) when (!lost.IsSent)
        {
            return new LeadershipResult.Rejected($"{id} can't be reached");
        }
        catch (PeerUnavailableException)
        {
            // The successor may have received the order although its response was lost. The outcome of the election
            // decides.
        }

        return await OutcomeAsync(successor.Member, successor.Link!, timeout);
    }

    // Waits for the election that the successor has started, and reports who won it.
    private async ValueTask<LeadershipResult> OutcomeAsync(Member successor, IPeerLink link, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout, time);
        var self = peers.First(peer => !peer.IsRemote).Member;
        try
        {
            await leaders.WaitForChangeAsync(self, timeout, limit.Token);
            var leader = await leaders.WaitAsync(limit.Token);
            if (leader != successor)
            {
                return new LeadershipResult.Rejected(
                    $"{successor.Id} did not take over in time, and {leader.Id} is now the leader"
                )
                {
                    HasCampaign = true,
                };
            }

            await WaitUntilServingAsync(link, limit.Token);
            return new LeadershipResult.Done(successor);
        }
        catch (OperationCanceledException)
        {
            return new LeadershipResult.Rejected($"{successor.Id} did not take over in time") { HasCampaign = true };
        }
    }

    /// <summary>
    /// Waits until the elected successor can serve requests. A leader that can confirm a read index has committed an
    /// entry of its own term.
    /// </summary>
    private static async ValueTask WaitUntilServingAsync(IPeerLink link, CancellationToken limit)
    {
        try
        {
            await FollowerReadIndex.GetAsync(link, limit);
        }
        catch (OperationCanceledException)
        {
            // The successor leads, but is slow.
        }
    }

    // Waits until the successor has the log up to the index on its disk. Returns false if the timeout expires first.
    private async ValueTask<bool> WaitForMatchAsync(
        PeerMember successor,
        long term,
        long index,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        using var limit = new TimeLimit(timeout, time, cancellation);
        return await _matches
            .GetValue(successor, peer => new VoterMatches([peer], leaderTerm))
            .WaitAsync(term, index, limit.Token);
    }

    // The timeout of one step: an election timeout, plus the step's round trips. A round trip counts as at most half an
    // election timeout, because on a saturated link it includes queueing, and writes must not pause for a multiple of
    // that. This node's own syncs count too, because a slow disk may be the reason for the transfer.
    private TimeSpan StepLimit(PeerMember successor)
    {
        var roundTrip = successor.Link!.RoundTripOf(PeerChannel.Entries).Ticks;
        var timeout = options.ElectionTimeout;
        var syncs = Math.Min(log.Syncs.Median.Ticks, timeout.Ticks) * SyncsPerStep;
        return timeout + TimeSpan.FromTicks((Math.Min(roundTrip, timeout.Ticks / 2) * RoundTripsPerStep) + syncs);
    }

    private string TooFarBehind(PeerMember successor, long term) =>
        successor.MatchIndex(term) is var match and > 0
            ? $"{successor.Member.Id} is {log.LastIndex - match} entries behind"
            : $"{successor.Member.Id} has not acknowledged any entries to this leader";

    private bool IsReachable(PeerMember peer) => peer.LastContact < options.ElectionTimeout * 2;
}
