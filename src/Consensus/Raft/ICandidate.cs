namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// This node as a candidate in an election. The <c>Elector</c> implements it, and sends the real requests. The Raft
/// library (DotNext) sends none, because its own rules can leave a cluster without a leader: it rejects a pre-vote from
/// an old term, even if only that candidate's log can win.
/// <para>
/// First the <c>Elector</c> runs the real pre-vote. Once that is won, it tells the library to campaign. The library
/// asks each <see cref="PeerMember"/> for a pre-vote, which the member answers locally from <see cref="IsCleared"/>.
/// The library then raises the term and asks for votes, which the members take from <see cref="CollectVotesAsync"/>.
/// </para>
/// </summary>
internal interface ICandidate
{
    /// <summary>
    /// Whether the library may raise the term to <c>term + 1</c> and begin an election. That requires a pre-vote that
    /// this node has just won, or a leader's hand-over.
    /// </summary>
    /// <param name="term">This node's current term, before the election.</param>
    bool IsCleared(long term);

    /// <summary>Runs the election of a term once, however many callers request it.</summary>
    /// <returns>The voters who elected this node; none when it lost.</returns>
    Task<string[]> CollectVotesAsync(long term);

    /// <summary>Called when another node has responded with a later term than this node's.</summary>
    void OnLaterTerm(long term);
}
