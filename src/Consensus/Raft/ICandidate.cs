namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// This node as a candidate in an election. The Raft library (DotNext) asks each <see cref="PeerMember"/> for a
/// pre-vote and a vote, and the member passes those calls here. The <c>Elector</c> implements it, and sends the real
/// requests.
/// </summary>
internal interface ICandidate
{
    /// <summary>
    /// Whether the library may begin an election in the term after this one, as when this node has won a pre-vote.
    /// </summary>
    bool IsCleared(long term);

    /// <summary>Runs the election of a term once, however many callers request it.</summary>
    /// <returns>The voters who elected this node; none when it lost.</returns>
    Task<string[]> CollectVotesAsync(long term);

    /// <summary>Called when another node has responded with a later term than this node's.</summary>
    void OnLaterTerm(long term);
}
