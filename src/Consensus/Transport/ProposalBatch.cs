namespace RaftCluster.Node.Consensus.Transport;

/// <summary>The transactions of one client request, which a follower forwards to the leader.</summary>
/// <param name="Transactions">Its transactions, in their order; each is decided by itself.</param>
/// <param name="Wait">How long the leader may take.</param>
/// <param name="AuthorizedAt">
/// The log index of the rows against which the follower checked the caller; the maximum if no row decided that.
/// </param>
internal readonly record struct ProposalBatch(
    IReadOnlyList<ReadOnlyMemory<byte>> Transactions,
    TimeSpan Wait,
    long AuthorizedAt = long.MaxValue,
    ProposalOrigin? Origin = null
);
