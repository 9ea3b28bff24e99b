namespace RaftCluster.Node.Consensus;

/// <summary>The room of a node's disk, and whether there is enough.</summary>
/// <param name="Total">The disk's size in bytes.</param>
/// <param name="Free">Its free bytes.</param>
/// <param name="Reserve">How many bytes of it are to stay free.</param>
/// <param name="Working">How many the store needs beside, to rewrite its files.</param>
/// <param name="IsLow">Whether there are fewer than both together, or were and have not become enough since.</param>
public sealed record Room(long Total, long Free, long Reserve, long Working, bool IsLow);
