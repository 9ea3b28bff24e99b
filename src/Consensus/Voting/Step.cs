namespace RaftCluster.Node.Consensus.Voting;

/// <summary>What <see cref="ElectionRules"/> want done next.</summary>
internal abstract record Step
{
    private Step() { }

    /// <summary>Wait until an event occurs or this time has passed.</summary>
    public sealed record Wait(TimeSpan For) : Step;

    /// <summary>Stop naming the silent leader, so that requests wait for the next one.</summary>
    public sealed record ForgetLeader : Step;

    /// <summary>
    /// Send the poll's request to the other voters, and add their responses to the poll. A poll is one round of a
    /// candidate's requests, such as for pre-votes.
    /// </summary>
    public sealed record SendPoll(Poll Poll) : Step;

    /// <summary>
    /// Have the Raft library (DotNext) raise the term and vote for this node. A majority agreed to that in this poll.
    /// </summary>
    public sealed record Campaign(Poll ClearedBy) : Step;

    /// <summary>
    /// The election of a term has ended. Pass the names of those who voted for this node to the library; there are
    /// none if it was lost.
    /// </summary>
    public sealed record Count(long Term, string[] Votes) : Step;
}

/// <summary>What a voter does about a candidate's request.</summary>
internal enum VoteVerdict
{
    /// <summary>It says no, and keeps its term.</summary>
    Refuse,

    /// <summary>It says yes to a pre-vote.</summary>
    Agree,

    /// <summary>The library decides, by the term, the log and any earlier vote.</summary>
    Vote,
}
