namespace RaftCluster.Node.Consensus;

/// <summary>The free space of a node's disk, and whether it is enough.</summary>
/// <param name="Total">The disk's size in bytes.</param>
/// <param name="Reserve">How many bytes of it are to stay free.</param>
/// <param name="Working">The additional bytes that the store needs to rewrite its files.</param>
/// <param name="IsLow">
/// Whether the free bytes are below the reserve plus the working space, or were and have not recovered enough since.
/// </param>
public sealed record DiskSpace(long Total, long Free, long Reserve, long Working, bool IsLow)
{
    /// <summary>
    /// The bytes that removals and incoming snapshots leave free. A node needs them for its own writes, and the files
    /// of followers differ from the leader's.
    /// </summary>
    public long Margin => Math.Min(Reserve / 2, 64 << 20);
}
