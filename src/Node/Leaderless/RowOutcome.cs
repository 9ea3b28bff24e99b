namespace RaftCluster.Node.Leaderless;

/// <summary>How many copies have what was written.</summary>
/// <param name="Having">How many.</param>
/// <param name="Of">Of how many.</param>
internal readonly record struct CopyCount(int Having, int Of)
{
    /// <summary>How many of those that have it are stand-ins.</summary>
    public int StandIns { get; init; }
}

/// <summary>What became of a request for a row.</summary>
internal abstract record RowOutcome
{
    private RowOutcome()
    {
    }

    /// <summary>The row is there.</summary>
    /// <param name="Row">The row, or the newest of its versions.</param>
    /// <param name="Versions">All versions, the newest first.</param>
    /// <param name="Context">What a write sends back that replaces them.</param>
    public sealed record Found(ShownRow Row, IReadOnlyList<ShownRow> Versions, string Context) : RowOutcome;

    /// <summary>Other requests held the memory for long records for too long. Nothing was done.</summary>
    public sealed record Busy : RowOutcome;

    /// <summary>There is no such row.</summary>
    /// <param name="Context">What a put of a merged row sends back whose writer found none; otherwise null.</param>
    public sealed record Absent(string? Context = null) : RowOutcome
    {
        /// <summary>The time of the delete or the expired write that the replicas remember; 0 for none.</summary>
        public long Revision { get; init; }
    }

    /// <summary>No copy that answered has a record of the row that can be read. Nothing was done.</summary>
    public sealed record Unreadable : RowOutcome;

    /// <summary>The row is written.</summary>
    /// <param name="Row">As it is now.</param>
    /// <param name="Copies">The disks that have it.</param>
    /// <param name="IsEnough">Whether those are as many as were asked for.</param>
    /// <param name="Context">The context that replaces it; null when other versions are open, or the table keeps none.</param>
    public sealed record Written(ShownRow Row, CopyCount Copies, bool IsEnough, string? Context) : RowOutcome
    {
        /// <inheritdoc cref="Stamped.Sums"/>
        public IReadOnlyList<ReadOnlyMemory<byte>>? Sums { get; init; }

        /// <summary>Whether only its expiry was moved.</summary>
        public bool IsMove { get; init; }
    }

    /// <summary>The row is removed.</summary>
    /// <param name="Time">When, as the answer's revision.</param>
    /// <param name="Copies">The disks that know it.</param>
    /// <param name="IsEnough">Whether those are as many as were asked for.</param>
    /// <param name="Left">How many versions stay, because the writer's context does not show them.</param>
    public sealed record Removed(long Time, CopyCount Copies, bool IsEnough, int Left = 0) : RowOutcome;

    /// <summary>Too few copies are within reach. Nothing was done.</summary>
    /// <param name="Answered">How many answered.</param>
    /// <param name="Needed">How many are needed.</param>
    /// <param name="Of">How many there are.</param>
    public sealed record TooFewCopies(int Answered, int Needed, int Of) : RowOutcome;

    /// <summary>The write is on too few disks so far. It may reach the others later, or never.</summary>
    /// <param name="Having">On how many it is.</param>
    /// <param name="Needed">On how many it should be.</param>
    /// <param name="Of">How many there are.</param>
    public sealed record Unconfirmed(int Having, int Needed, int Of) : RowOutcome;

    /// <summary>The row has several versions, and the write does not say which it replaces. Nothing was done.</summary>
    /// <param name="Open">How many.</param>
    public sealed record ConflictOpen(int Open) : RowOutcome;

    /// <summary>The row has as many versions as it may. Nothing was done.</summary>
    /// <param name="Most">How many that are.</param>
    public sealed record TooManyVersions(int Most) : RowOutcome;

    /// <summary>The context is none of this row. Nothing was done.</summary>
    public sealed record WrongContext : RowOutcome;

    /// <summary>The context can't tell what the put changes. Nothing was done.</summary>
    public sealed record StaleContext : RowOutcome;

    /// <summary>The copies within reach lack writes that the context shows. Nothing was done.</summary>
    public sealed record BehindContext : RowOutcome;

    /// <summary>
    /// An earlier attempt may have been applied, and a second one would count twice or undo later writes. This one
    /// did nothing.
    /// </summary>
    /// <param name="IsOvertaken">Whether another write during the call is known to have replaced the row.</param>
    public sealed record NotRepeated(bool IsOvertaken = false) : RowOutcome;

    /// <summary>The client has sent a later attempt of this write. This one did nothing.</summary>
    public sealed record Superseded : RowOutcome;

    /// <summary>This node has yet to set aside its rows from before an accepted loss. Nothing was done.</summary>
    public sealed record GivenUp : RowOutcome;

    /// <summary>More copies are asked for than there are. Nothing was done.</summary>
    /// <param name="Term">What asked for them.</param>
    /// <param name="Of">How many there are.</param>
    public sealed record BeyondCopies(string Term, int Of) : RowOutcome;

    /// <summary>The request counts on another number of copies than there are. Nothing was done.</summary>
    /// <param name="Of">How many there are.</param>
    public sealed record OtherCopies(int Of) : RowOutcome;

    /// <summary>A sum would have too many digits. Nothing was done.</summary>
    public sealed record SumTooLong : RowOutcome;

    /// <summary>The row's record would pass its limits. Nothing was done.</summary>
    public sealed record TooLarge : RowOutcome;

    /// <summary>
    /// A merged row would have more elements and members than the node's memory allows. Nothing was done.
    /// </summary>
    public sealed record TooManyItems(int Most) : RowOutcome;

    /// <summary>The table is dropped, though this node may have yet to apply that. Nothing was done.</summary>
    public sealed record TableDropped : RowOutcome;

    /// <summary>This node has yet to sort out its folder from before a recovery. Nothing was done.</summary>
    public sealed record FormerHistory : RowOutcome;

    /// <summary>The row names as many writers as it may, and this node would be one more. Nothing was done.</summary>
    /// <param name="Max">How many that are.</param>
    public sealed record TooManyWriters(int Max) : RowOutcome;

    /// <summary>A restore has left the table's rows out, and they are not loaded yet. Nothing was done.</summary>
    public sealed record NotLoaded : RowOutcome;

    /// <summary>This node's disk is below its reserve. Nothing was done.</summary>
    public sealed record DiskLow : RowOutcome;
}
