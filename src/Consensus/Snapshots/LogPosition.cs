namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>Identifies an entry of the Raft log by its index and its term.</summary>
internal readonly record struct LogPosition(long Index, long Term);
