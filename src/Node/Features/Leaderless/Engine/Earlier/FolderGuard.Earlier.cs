using System.Collections.Concurrent;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class checks that this node's replica folder is the one that the cluster knows. This part has the cases that
/// releases before 0.4.0 ("older releases") leave: a recovery without an ancestry, or a wrong history id in a folder.
/// </content>
internal sealed partial class FolderGuard
{
    /// <summary>The set of nodes that have sent a frame without an ancestry. The values are unused.</summary>
    private readonly ConcurrentDictionary<string, bool> _nodesWithoutAncestry = new(StringComparer.Ordinal);

    /// <summary>
    /// The cluster was recovered, and this node lacks the ancestry. Normally another node will send it, so the fork is
    /// unknown (null) for now. But if no other voter has one, an older release did the recovery, and the folder keeps
    /// all tables.
    /// </summary>
    private long? FindForkWithoutAncestry() =>
        gossip.Membership.Others.All(_nodesWithoutAncestry.ContainsKey) ? SharesAll : null;

    /// <summary>
    /// Whether an older release wrote the folder (<c>IsHistoryReliable</c> is false) on this node, in a cluster that
    /// an older release has created. Such a cluster keeps its cluster id as its history id.
    /// </summary>
    private bool IsOwnFolderOfOlderRelease(FolderMetadata metadata, bool hasRunHere) =>
        !metadata.IsHistoryReliable && hasRunHere && nodes.HistoryId == options.ClusterId;

    /// <summary>
    /// Warns if the folder may have kept a table that a recovery has lost. Releases before 0.4.0 recorded no fork, so a
    /// folder that they wrote (<c>IsHistoryReliable</c> is false) may keep all its tables (<c>SharesAll</c>) without
    /// proof.
    /// </summary>
    private void WarnIfTablesAreUnproven(LocalReplica replica, FolderMetadata former, long fork)
    {
        var keepsAllUnproven = fork == SharesAll && !former.IsHistoryReliable;
        if (keepsAllUnproven && WasRecovered && replica.Tables.States.Count > 0)
        {
            LogOlderRecovery(logger);
        }
    }

    [LoggerMessage(
        1926,
        LogLevel.Warning,
        "a version before 0.4.0 has run this node's leaderless tables after a recovery or a restore. A table that "
            + "was created since then may show the rows of a table that the recovery lost: check such tables"
    )]
    private static partial void LogOlderRecovery(ILogger logger);
}
