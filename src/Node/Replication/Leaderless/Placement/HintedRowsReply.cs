namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The response to <see cref="ReplicaRequestKind.HintedRows"/>: when a node last had rows of a partition that it does
/// not own. A tombstone sweep asks, because such a row could bring a deleted one back. A member's removal asks too,
/// because it would lose such a row.
/// </summary>
internal readonly struct HintedRowsReply
{
    // It is one number: the generation (the counter of tombstone sweeps) of the last removal, or one of these.
    private const long Never = -1;
    private const long Now = long.MaxValue;

    private readonly long _generation;

    public HintedRowsReply(ReplicaResponse response) => _generation = BitConverter.ToInt64(response.Record.Span);

    public bool HasRowsNow => _generation == Now;

    public static ReplicaResponse Respond(LocalReplica replica, long partition) =>
        ReplicaResponse.WithRecord(
            BitConverter.GetBytes(
                replica.HasRows(partition) ? Now : replica.Identity.LastRemovalGeneration(partition) ?? Never
            )
        );

    /// <summary>Whether it has had no rows in this generation or a later one.</summary>
    public bool HasHadNoneSince(long generation) => _generation < generation;
}
