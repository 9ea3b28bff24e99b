namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// This node's side of an election. <see cref="PeerMember"/> routes the library's vote requests to it.
/// </summary>
internal interface ICandidate
{
    /// <summary>Whether the library may begin an election in the term after this one.</summary>
    bool IsCleared(long term);

    /// <summary>Runs the election of a term once, however many callers request it.</summary>
    /// <returns>The voters who elected this node; none when it lost.</returns>
    Task<string[]> CollectVotesAsync(long term);

    /// <summary>Called when another node has responded with a later term than this node's.</summary>
    void OnLaterTerm(long term);
}
