using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Shows without a leader that this node has applied every committed change of tokens, roles and issuers. That takes
/// two facts. A majority of the voters grants it a pre-vote, so its log has every committed entry. And none of the
/// entries that it has yet to apply is such a change, because only a leader can tell which of them are committed.
/// </summary>
/// <remarks>Not thread-safe: one poll runs at a time.</remarks>
/// <param name="isIntact">Whether this node has all that it acknowledged. If not, its log proves nothing.</param>
/// <param name="floor">What other nodes have reported as committed.</param>
internal sealed class AccessPoll(
    IRaftLog log,
    PeerTable peers,
    IStateMachine rows,
    Func<bool> isIntact,
    Func<VoteFloor> floor
)
{
    private const int BytesPerRead = 1 << 20;

    // The unapplied entries up to this one change no access. After a crash they can be many, so they are read once.
    private LogMark _scanned;

    /// <inheritdoc cref="IReadIndex.ConfirmAccessAsync"/>
    public async Task<bool> ConfirmAsync(CancellationToken cancellation)
    {
        var last = log.LastIndex;
        if (!isIntact() || log.TermAt(last) is not { } term || MayChangeAccessUpTo(last))
        {
            return false;
        }

        // Voters ignore the term of a pre-vote.
        var request = new VoteRequest(VoteKind.PreVote, term, last, term);
        if (!floor().Admits(request))
        {
            return false;
        }

        var missing = (peers.Count / 2) + 1 - (peers.LocalVotes ? 1 : 0);
        var replies = peers.Others.Select(voter => AgreesAsync(voter.Link!, request, cancellation)).ToList();
        while (missing > 0 && replies.Count >= missing)
        {
            var reply = await Task.WhenAny(replies);
            replies.Remove(reply);
            missing -= await reply ? 1 : 0;
        }

        return missing == 0;
    }

    private static async Task<bool> AgreesAsync(IPeerLink voter, VoteRequest request, CancellationToken cancellation)
    {
        try
        {
            return (await voter.VoteAsync(request, cancellation)).Response == (byte)PreVoteResult.Accepted;
        }
        catch (Exception lost) when (lost is PeerUnavailableException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>A value that merely contains the name of one of those tables counts too, which is safe.</summary>
    private static bool MayChangeAccess(LogEntry entry) =>
        entry.Payload.Span.IndexOf("$tokens"u8) >= 0
        || entry.Payload.Span.IndexOf("$roles"u8) >= 0
        || entry.Payload.Span.IndexOf("$issuers"u8) >= 0;

    private bool MayChangeAccessUpTo(long last)
    {
        var done = Math.Max(rows.Applied.Index, log.TermAt(_scanned.Index) == _scanned.Term ? _scanned.Index : 0);
        while (done < last)
        {
            var entries = log.Read(done + 1, last, BytesPerRead);
            if (entries.Count == 0 || entries.Any(MayChangeAccess))
            {
                return true;
            }

            done = entries[^1].Index;
            _scanned = new LogMark(entries[^1].Term, done);
        }

        return false;
    }
}
