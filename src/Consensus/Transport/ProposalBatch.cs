namespace RaftCluster.Node.Consensus.Transport;

/// <summary>What one request to a follower wants proposed.</summary>
/// <param name="Transactions">Its transactions, in their order; each is decided by itself.</param>
/// <param name="Wait">How long the leader may take over it.</param>
internal readonly record struct ProposalBatch(IReadOnlyList<ReadOnlyMemory<byte>> Transactions, TimeSpan Wait);
