namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>The position of an entry in the log.</summary>
/// <param name="Index">An entry's index.</param>
internal readonly record struct LogPosition(long Index, long Term);
