namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The warnings that a node logs when a command or a request may lose writes, or bring deleted rows back.
/// </summary>
internal static partial class LossWarnings
{
    /// <summary>
    /// A table continues without a majority of its disks (<c>--accept-loss</c>). If one returns, its rows are moved to
    /// a file instead of being merged.
    /// </summary>
    [LoggerMessage(
        1927,
        LogLevel.Warning,
        "{Table} continues without lost disks: writes that were only on those disks are lost, and rows whose deletes "
            + "were only on them reappear. If such a disk returns, its rows are quarantined"
    )]
    public static partial void Accepted(ILogger logger, string table);

    /// <summary>A voter loses its vote while it is unreachable.</summary>
    [LoggerMessage(
        1928,
        LogLevel.Warning,
        "{Node} loses its vote while it is unreachable. Until it learns of that, it may return stale rows of the "
            + "leaderless tables with r=1, and acknowledge writes with w=1 that are lost when it is removed: stop "
            + "that node"
    )]
    public static partial void SilentVoter(ILogger logger, string node);

    /// <summary>An attempt of a write may be applied after its retry.</summary>
    [LoggerMessage(
        1929,
        LogLevel.Warning,
        "a client has retried a write to {Table}, and an earlier attempt that was delayed may replace a later write "
            + "of that row: {Reason}. This is logged once a minute at most"
    )]
    public static partial void LateAttempt(ILogger logger, string table, string reason);

    /// <summary>
    /// A retry says how long ago its first attempt started, but not at what time. If the retry is delayed on its way,
    /// the write seems to have started later than it did, and may replace one that came after it.
    /// </summary>
    [LoggerMessage(
        1930,
        LogLevel.Warning,
        "a client has retried a write to {Table}, and the start of the first attempt is known only from the age that "
            + "the client reported. If the retry was delayed in transit, it may replace a later write of that row. "
            + "This is logged once a minute at most"
    )]
    public static partial void JudgedByAge(ILogger logger, string table);
}
