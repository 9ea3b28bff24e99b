namespace RaftCluster.Node.Consensus.Snapshots;

internal readonly record struct LogPosition(long Index, long Term);
