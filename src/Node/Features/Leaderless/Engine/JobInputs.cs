namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A snapshot of everything, apart from the rows and the time, that can give work to a background job of the tables
/// without a leader. It lets an idle node skip those jobs, instead of walking all tables twice a second.
/// </summary>
/// <remarks>
/// A job takes a snapshot (<c>LeaderlessServices.ReadJobInputs</c>) before it looks for work, and keeps it if it finds
/// none. While later snapshots equal the kept one, the job is skipped. A job that depends on any other value must add
/// that value here, or compare it itself.
/// </remarks>
/// <param name="Definitions">Rises when the log changes a table, a layout or the placement settings.</param>
/// <param name="Layouts">
/// Rises when this node learns of a layout (the owners of a table's partitions), from the log or another replica.
/// </param>
/// <param name="Gossip">The members, the progress of tombstone removal, and the disks that were given up.</param>
/// <param name="Disk">The id of this node's replica, which changes when it may have lost rows.</param>
/// <param name="StoredTables">The tables that the replica stores, and whether reads can trust each.</param>
/// <param name="IsAnyTableBlocked">
/// Whether a table has continued without this node's disk (<c>--accept-loss</c>), and the node has yet to move its rows
/// of that table to a file.
/// </param>
internal sealed record JobInputs(
    long Definitions,
    long Layouts,
    GossipState Gossip,
    ulong Disk,
    StoredTables StoredTables,
    bool IsAnyTableBlocked
);
