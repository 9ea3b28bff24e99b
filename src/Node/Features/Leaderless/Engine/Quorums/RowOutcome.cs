namespace RaftCluster.Node.Features.Leaderless;

/// <summary>How many replicas have stored a write.</summary>
/// <param name="Acknowledged">How many have stored it.</param>
internal readonly record struct ReplicaCount(int Acknowledged, int Total)
{
    /// <summary>How many of those are stand-ins: members that keep the write for an unreachable replica.</summary>
    public int StandIns { get; init; }
}

/// <summary>
/// The result of a request for one row of a table without a leader. The API layer turns each case into a response. A
/// context is the token for the versions that a read showed, which a write sends back to replace them. A merged table
/// or row is one whose columns merge concurrent writes.
/// </summary>
internal abstract record RowOutcome
{
    private RowOutcome() { }

    /// <summary>The row exists.</summary>
    /// <param name="Row">The row, or the newest of its versions.</param>
    /// <param name="Versions">All versions, the newest first.</param>
    /// <param name="Context">The token that a write sends back to replace them.</param>
    public sealed record Found(RowView Row, IReadOnlyList<RowView> Versions, string Context) : RowOutcome;

    /// <summary>Other requests held the memory for large records for too long. Nothing was done.</summary>
    public sealed record Busy : RowOutcome;

    /// <summary>There is no such row.</summary>
    /// <param name="Context">
    /// For a merged table, the token that a put sends back to say that it found no row; otherwise null.
    /// </param>
    public sealed record Absent(string? Context = null) : RowOutcome
    {
        /// <summary>The time of the delete or the expired write that the replicas remember; 0 for none.</summary>
        public long Revision { get; init; }
    }

    /// <summary>No responding replica has a readable record of the row. Nothing was done.</summary>
    public sealed record Unreadable : RowOutcome;

    /// <summary>The row is written.</summary>
    /// <param name="Row">The row after the write.</param>
    /// <param name="Replicas">How many replicas have stored it.</param>
    /// <param name="HadFullQuorums">False if a sloppy request made do with fewer replicas than its quorum.</param>
    /// <param name="Context">
    /// The context with which a later write replaces it; null if the row has other versions, or its table keeps none.
    /// </param>
    public sealed record Written(RowView Row, ReplicaCount Replicas, bool HadFullQuorums, string? Context) : RowOutcome
    {
        /// <summary>For each step of the write, the resulting sum; empty for a step that adds to no sum.</summary>
        public IReadOnlyList<ReadOnlyMemory<byte>>? Sums { get; init; }

        /// <summary>Whether only its expiry was changed.</summary>
        public bool IsExpiryChange { get; init; }
    }

    /// <summary>The row is removed.</summary>
    /// <param name="Time">The time of the delete, which is the response's revision.</param>
    /// <param name="Replicas">How many replicas have stored it.</param>
    /// <param name="HadFullQuorums">False if a sloppy request made do with fewer replicas than its quorum.</param>
    /// <param name="RemainingVersions">
    /// How many versions remain, because the writer's context does not cover them.
    /// </param>
    public sealed record Removed(long Time, ReplicaCount Replicas, bool HadFullQuorums, int RemainingVersions = 0)
        : RowOutcome;

    /// <summary>Too few replicas are reachable. Nothing was done.</summary>
    public sealed record TooFewReplicas(int Responded, int Needed, int Total) : RowOutcome;

    /// <summary>The write is on too few disks so far. It may reach the others later, or never.</summary>
    /// <param name="Acknowledged">How many have stored it.</param>
    public sealed record Unconfirmed(int Acknowledged, int Needed, int Total) : RowOutcome;

    /// <summary>The row has several versions, and the write does not say which it replaces. Nothing was done.</summary>
    /// <param name="Open">How many versions it has.</param>
    public sealed record ConflictOpen(int Open) : RowOutcome;

    /// <summary>The row has the maximum number of versions. Nothing was done.</summary>
    public sealed record TooManyVersions(int Max) : RowOutcome;

    /// <summary>The context does not belong to this row. Nothing was done.</summary>
    public sealed record WrongContext : RowOutcome;

    /// <summary>The context no longer suffices to tell what the put changes. Nothing was done.</summary>
    public sealed record StaleContext : RowOutcome;

    /// <summary>The reachable replicas lack writes that the context covers. Nothing was done.</summary>
    public sealed record BehindContext : RowOutcome;

    /// <summary>
    /// An earlier attempt may have been applied, and a second one would count twice or undo later writes. This one
    /// did nothing.
    /// </summary>
    /// <param name="IsOvertaken">
    /// Whether another write since the first attempt is known to have replaced the row.
    /// </param>
    public sealed record RetryRejected(bool IsOvertaken = false) : RowOutcome;

    /// <summary>The client has sent a later attempt of this write. This one did nothing.</summary>
    public sealed record Superseded : RowOutcome;

    /// <summary>
    /// The table has continued without this node's disk (<c>--accept-loss</c>), and the node has yet to set its rows
    /// aside. Nothing was done.
    /// </summary>
    public sealed record DiskAbandoned : RowOutcome;

    /// <summary>The request needs more replicas than there are. Nothing was done.</summary>
    /// <param name="Option">The option that is too high.</param>
    /// <param name="Total">How many there are.</param>
    public sealed record QuorumTooLarge(string Option, int Total) : RowOutcome;

    /// <summary>The request expects another number of replicas than there are. Nothing was done.</summary>
    /// <param name="Total">How many there are.</param>
    public sealed record WrongReplicaCount(int Total) : RowOutcome;

    /// <summary>A sum would have too many digits. Nothing was done.</summary>
    public sealed record SumTooLong : RowOutcome;

    /// <summary>A path of the patch does not match the row. Nothing was done.</summary>
    public sealed record PathMismatch(StateMachine.Json.PathMismatch Mismatch) : RowOutcome;

    /// <summary>The row's record would exceed its limits. Nothing was done.</summary>
    public sealed record TooLarge : RowOutcome;

    /// <summary>
    /// A merged row would have more elements and members than the node's memory allows. Nothing was done.
    /// </summary>
    public sealed record TooManyItems(int Max) : RowOutcome;

    /// <summary>The table is dropped, though this node may have yet to apply that. Nothing was done.</summary>
    public sealed record TableDropped : RowOutcome;

    /// <summary>
    /// This node's folder is from before a recovery, and it does not know yet which of its tables still exist. Nothing
    /// was done.
    /// </summary>
    public sealed record FormerHistory : RowOutcome;

    /// <summary>This node has lost its disk, and does not know the current voters yet. Nothing was done.</summary>
    public sealed record CatchingUp : RowOutcome;

    /// <summary>The cluster's state version is still too old for any write. Nothing was done.</summary>
    public sealed record BelowFloor(string Why) : RowOutcome;

    /// <summary>
    /// The row has the maximum number of origins (writer ids), and this node would add one. Nothing was done.
    /// </summary>
    public sealed record TooManyWriters(int Max) : RowOutcome;

    /// <summary>A restore has left the table's rows out, and they are not loaded yet. Nothing was done.</summary>
    public sealed record NotLoaded : RowOutcome;

    /// <summary>This node's disk is below its reserve. Nothing was done.</summary>
    public sealed record DiskLow : RowOutcome;

    /// <summary>The write needs this node's disk, which is stalled. Nothing was done.</summary>
    public sealed record DiskStalled : RowOutcome;

    /// <summary>The only replica is corrupt. Nothing was done.</summary>
    public sealed record Corrupt(string Why) : RowOutcome;
}
