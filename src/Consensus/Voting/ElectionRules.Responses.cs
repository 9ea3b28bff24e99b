using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

// ElectionRules are the pure logic of elections. This part is the voter's side: how a node responds to a candidate.
// The view is the node's state, and all times count from the node's start. From the main part: timeout is the election
// timeout, _slot is about the duration of one election, and this node starts no campaign before _yieldsUntil.
// _poll is this node's own open round of requests, if it is a candidate too. A voter's rank is its place in the order
// in which the voters campaign; rank 0 is first.
internal sealed partial class ElectionRules
{
    /// <summary>
    /// Decides on a candidate's request. <c>Agree</c> grants a pre-vote. <c>Vote</c> grants nothing yet: the library
    /// then decides by the term, the log and any earlier vote.
    /// </summary>
    public VoteVerdict Respond(string candidate, in VoteRequest request, in NodeView view, TimeSpan now)
    {
        // A node that is being rebuilt has lost what it acknowledged, and votes only as its old log would have. One
        // that started with an empty folder (New) may have lost it, so it votes only to bootstrap a cluster.
        _hasSeenCandidateWithEntries |= request.LastIndex > 0;
        var coversLoss = view.LostLogEnd is { } end && !new LogMark(request.LastTerm, request.LastIndex).IsBefore(end);
        var mayHaveLostEntries =
            (view.Disk == DiskState.Rebuilding && !coversLoss)
            || (view.Disk == DiskState.New && KnowsClusterExists(view));
        if (mayHaveLostEntries)
        {
            return VoteVerdict.Refuse;
        }

        // Other nodes have reported a committed entry that the candidate lacks, or a term in which this node may have
        // voted before its folder was rolled back.
        if (view.Floor?.Admits(request) == false)
        {
            return VoteVerdict.Refuse;
        }

        // In a hand-over, the leader has chosen this candidate, so it does not matter that the leader is alive. But a
        // candidate whose log is behind shows that the leader has abandoned the hand-over, and has gone on writing.
        var logOrder = (request.LastTerm, request.LastIndex).CompareTo((view.LastTerm, view.LastIndex));
        var isUpToDate = logOrder >= 0;
        var isThisOrNextTerm = request.Term - view.Term is 0 or 1;
        if (request.Kind == VoteKind.HandedOver && isUpToDate && isThisOrNextTerm)
        {
            return VoteVerdict.Vote;
        }

        // A working leader must not be disturbed. LastContactAt is null, and never recent, if no leader was heard.
        var followsLiveLeader = !IsLeaderGone(view) && now - view.LastContactAt < timeout;
        if (view.Leads || followsLiveLeader)
        {
            return VoteVerdict.Refuse;
        }

        if (request.Kind != VoteKind.PreVote)
        {
            return VoteVerdict.Vote;
        }

        // Ignore the term of a pre-vote: the only node whose log can win may be behind in its term.
        if (!isUpToDate)
        {
            return VoteVerdict.Refuse;
        }

        // Refuse while this node takes part in an election: slow disks make one outlast the slots, and a second
        // candidate would split or void its votes. A majority that takes no part can still elect that candidate.
        var isAboutToCampaign = IsCleared(view, now);
        var isCollectingVotes = _poll is { Kind: PollKind.Vote or PollKind.Confirmation };

        // But if this node's votes are overdue, a voter's disk may hang. A candidate with a newer log will never vote
        // for this node, so refusing it could leave the cluster without a leader.
        var yieldsToNewerLog = logOrder > 0 && now > _poll?.Deadline + timeout;
        if (view.IsSavingVote || isAboutToCampaign || (isCollectingVotes && !yieldsToNewerLog))
        {
            return VoteVerdict.Refuse;
        }

        GiveWay(candidate, view, now);
        DelayCampaign(now);
        return VoteVerdict.Agree;
    }

    /// <summary>
    /// Delays this node's own campaign after it has agreed to a candidate, because two candidates would split the
    /// votes.
    /// </summary>
    public void DelayCampaign(TimeSpan now) => _yieldsUntil = now + (_slot * 2);

    /// <summary>
    /// Abandons this node's own pre-vote if a voter has rejected it, or the candidate ranks before it. If two
    /// overlapping pre-votes were both won, the real votes would split.
    /// </summary>
    private void GiveWay(string candidate, in NodeView view, TimeSpan now)
    {
        var hasOrdinaryPreVote = _poll is { Kind: PollKind.PreVote, IsBootstrap: false } && !IsCampaignRequested;
        var ranksBefore = view.Voters.Contains(candidate) && RankOf(candidate, view) < Rank(view);
        if (hasOrdinaryPreVote && (_poll!.HasRejection || ranksBefore))
        {
            // Two nodes that know different last leaders may each rank the other first. Without the random backoff of
            // a lost poll, they would give way to each other again and again.
            OnPollLost(_poll, view, now);
        }
    }
}
