namespace RaftCluster.Node.Consensus.Transport;

/// <summary>The transactions of one client request, which a follower forwards to the leader.</summary>
/// <param name="Transactions">Its transactions, in their order; each is decided by itself.</param>
/// <param name="Wait">How long the leader may take.</param>
internal readonly record struct ProposalBatch(IReadOnlyList<ReadOnlyMemory<byte>> Transactions, TimeSpan Wait);
