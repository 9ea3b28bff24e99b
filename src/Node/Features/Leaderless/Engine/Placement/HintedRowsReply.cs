namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The response to <see cref="ReplicaRequestKind.HintedRows"/>: when a node last had hinted rows of a partition. Those
/// are rows of a partition that it does not own, which it keeps until it has delivered them to the owners.
/// </summary>
/// <remarks>
/// The removal of a member waits until the member has no such rows. A sweep of tombstones waits until no node has had
/// any since its last pass, because a row that is still in flight could bring a deleted one back. Time is counted in
/// generations: each pass of a sweep starts the next one.
/// </remarks>
internal readonly struct HintedRowsReply
{
    // The payload is one number: the last generation in which the node had such rows. Never is below every generation,
    // and Now is above, so that one comparison covers all three cases.
    private const long Never = -1;
    private const long Now = long.MaxValue;

    private readonly long _lastGenerationWithRows;

    public HintedRowsReply(ReplicaResponse response) =>
        _lastGenerationWithRows = BitConverter.ToInt64(response.Record.Span);

    public bool HasRowsNow => _lastGenerationWithRows == Now;

    public static ReplicaResponse Respond(LocalReplica replica, long partition) =>
        ReplicaResponse.WithRecord(
            BitConverter.GetBytes(
                replica.HasRows(partition) ? Now : replica.Identity.LastRemovalGeneration(partition) ?? Never
            )
        );

    /// <summary>Whether it has had no rows in this generation or a later one.</summary>
    public bool HasHadNoRowsSince(long generation) => _lastGenerationWithRows < generation;
}
