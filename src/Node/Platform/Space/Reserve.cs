namespace RaftCluster.Node.Platform.Space;

/// <summary>
/// Decides when a disk is low. It becomes low when its free space falls below the reserve plus the working space, and
/// stays low until an eighth of the reserve more is free.
/// </summary>
public static class Reserve
{
    private const long Min = 256L << 20;
    private const long Max = 8L << 30;

    /// <summary>
    /// The default reserve: 2 % of the disk, from 256 MiB to 8 GiB, and never more than a tenth of the disk.
    /// </summary>
    /// <param name="total">The disk's size in bytes.</param>
    public static long Default(long total) => Math.Min(Math.Clamp(total / 50, Min, Max), total / 10);

    /// <summary>
    /// The free bytes at which a low disk recovers. This is above the threshold, or every write could flip the state.
    /// </summary>
    public static long RecoveryThreshold(long reserve, long working) => reserve + working + (reserve / 8);

    /// <summary>Whether a disk is low.</summary>
    /// <param name="free">Its free bytes.</param>
    /// <param name="reserve">The bytes to keep free; 0 for none at all.</param>
    /// <param name="working">The additional bytes that the store needs temporarily, to rewrite its files.</param>
    public static bool IsLow(bool wasLow, long free, long reserve, long working) =>
        reserve > 0 && free < (wasLow ? RecoveryThreshold(reserve, working) : reserve + working);
}
