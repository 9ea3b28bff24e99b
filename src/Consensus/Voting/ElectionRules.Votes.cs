using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

// This part collects a candidate's votes. Each voter must fsync its vote first, which can take many election timeouts.
// A new term would only cost the same fsyncs again, so the candidate waits for as long as it can expect to win.
internal sealed partial class ElectionRules
{
    /// <summary>How many election timeouts a candidate waits at most for voters with slow disks.</summary>
    public const int TimeoutsForVotes = 16;

    /// <summary>The pause before each probe, by which a candidate tells a slow voter from a frozen one.</summary>
    public TimeSpan ProbeInterval => timeout / 4;

    /// <summary>
    /// Called after the library has raised the term and voted for this node. The caller sends the returned poll to the
    /// voters.
    /// </summary>
    public Poll BeginElection(long term, in NodeView view, TimeSpan now)
    {
        // The clearance was given in the previous term, and says whether this election is a hand-over.
        var clearance = _clearance?.Term == term - 1 ? _clearance : null;
        var request = new VoteRequest(clearance?.Kind ?? VoteKind.Vote, term, view.LastIndex, view.LastTerm);
        _clearance = null;
        _poll = new Poll(PollKind.Vote, request, self, OthersIn(view), (view.Voters.Length / 2) + 1)
        {
            LastContactAt = view.LastContactAt,
            PreVote = clearance?.PreVote,
            Deadline = now + (clearance?.PreVote is null ? PollDuration : _slot * 2),
            ExtendedDeadline = now + (timeout * TimeoutsForVotes),
        };
        foreach (var voter in _poll.Others)
        {
            RecordAlive(_poll, voter, now);
        }

        return _poll;
    }

    /// <summary>Records a voter's response to a probe, which needs no disk.</summary>
    public void RecordAlive(Poll poll, string voter, TimeSpan now) => poll.Expect(voter, until: now + PollDuration);

    /// <summary>Whether a poll is still undecided.</summary>
    public bool IsOpen(Poll poll) => _poll == poll;

    /// <summary>Records the result of a request to a voter, which ended after <paramref name="took"/>.</summary>
    /// <returns>The pause before the request is repeated, if the poll is still open then; null for never.</returns>
    public TimeSpan? Record(Poll poll, string voter, Ballot ballot, TimeSpan took)
    {
        // The call has timed out, but the voter may still be saving its vote.
        if (poll.Kind == PollKind.Vote && ballot == Ballot.Unreachable && took >= timeout)
        {
            return TimeSpan.Zero;
        }

        // The voter may have heard the leader just after this node did, and a frozen leader keeps the poll open until
        // its deadline. The pause leaves the next rank its turn.
        poll.Add(voter, ballot);
        var mayAgreeLater = (poll.PreVote ?? poll).Kind == PollKind.PreVote && ballot == Ballot.No;
        var mayReconnect = poll.Kind == PollKind.Vote && ballot == Ballot.Unreachable;
        return mayAgreeLater || mayReconnect ? _slot * 1.5 : null;
    }

    private string[] OthersIn(in NodeView view) => [.. view.Voters.Where(voter => voter != self)];

    // Waits for the votes. At the end, Step.Count passes them to the library, which leads if they are a majority.
    private Step ContinueElection(Poll poll, in NodeView view, TimeSpan now)
    {
        var isOver = view.Term != poll.Request.Term || view.KnowsLeader;
        var isWon = isOver ? false : poll.IsWon(now);
        if (isWon is null)
        {
            return new Step.Wait(poll.EndsAt - now);
        }

        if (!isWon.Value)
        {
            OnPollLost(poll, view, now);
            return new Step.Count(poll.Request.Term, Votes: []);
        }

        // A voter that loses its disk during an election forgets its vote, and could then count in two majorities.
        // For example, with five voters A to E, of which A is the old leader:
        //   1. D votes for E, loses its disk, and follows A again. A, B and D are a majority.
        //   2. C votes for E. E, D and C are a majority too.
        // So a second poll, the confirmation, asks those who voted yes again, and D fails it. A majority of two needs
        // none, because it is complete with the first vote of another node.
        var needsConfirmation = poll.Kind == PollKind.Vote && poll.Majority > 2;
        if (needsConfirmation)
        {
            // The first of the votes is this node's own.
            _poll = new Poll(PollKind.Confirmation, poll.Request, self, poll.Votes[1..], poll.Majority)
            {
                Deadline = now + PollDuration,
            };
            return new Step.SendPoll(_poll);
        }

        _poll = null;
        _electingUntil = now + timeout;
        return new Step.Count(poll.Request.Term, poll.Votes);
    }
}
