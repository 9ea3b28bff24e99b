namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Background jobs decide their work from these values, the rows and the time. A job that found no work skips the
/// tables until one of the values changes, so an idle node's cost does not grow with the number of tables.
/// </summary>
/// <remarks>
/// A job reads this before it looks for work, so that a change in between causes another pass. A job that starts to
/// depend on something else must add it here, or compare it itself.
/// </remarks>
/// <param name="Definitions">Rises when the log changes a table, a layout or the placement settings.</param>
/// <param name="Layouts">Rises when this node learns of a layout, also from another replica.</param>
/// <param name="Gossip">The members, the progress of sweeps, and the abandoned disks.</param>
/// <param name="Disk">The id of this node's disk.</param>
/// <param name="StoredTables">The tables that the replica stores, with their completeness.</param>
/// <param name="IsAnyTableBlocked">Whether this node has yet to set aside the rows of an abandoned disk.</param>
internal sealed record JobInputs(
    long Definitions,
    long Layouts,
    GossipState Gossip,
    ulong Disk,
    StoredTables StoredTables,
    bool IsAnyTableBlocked
);
