namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// What a step does to a row of a table with <c>"conflicts":"merge"</c>, whose columns merge concurrent writes.
/// </summary>
internal enum StepKind
{
    /// <summary>Merges JSON into the row.</summary>
    Patch,

    /// <summary>Adds to a sum.</summary>
    Add,

    /// <summary>Adds an element to a set.</summary>
    AddElement,

    /// <summary>Removes an element from a set.</summary>
    RemoveElement,

    /// <summary>Sets and removes paths. It stands for the whole list of a request.</summary>
    Paths,
}

/// <summary>A step: a change of some columns of a row in such a table, in place of a put of the complete row.</summary>
/// <param name="Column">To which column; empty for a patch.</param>
/// <param name="Json">The patch, the amount or the element.</param>
internal readonly record struct RowStep(StepKind Kind, string Column, ReadOnlyMemory<byte> Json)
{
    /// <summary>Whether a second attempt would add again, or remove another array element.</summary>
    public bool CountsTwice() =>
        Kind == StepKind.Add || (Kind == StepKind.Paths && StateMachine.Json.PathPatch.RemovesElement(Json));
}

/// <summary>
/// A client's write to a row of a table without a leader: a put (<see cref="Value"/>), changes of single columns
/// (<see cref="Steps"/>), or with neither, a delete. The API layer builds it, and <see cref="LeaderlessRows"/> applies
/// it.
/// </summary>
internal sealed record RequestedWrite
{
    /// <summary>
    /// The approximate bytes of the stamp that a record with merged columns stores with each element or member.
    /// </summary>
    private const long StampBytesPerItem = 24;

    /// <summary>The complete new row, in its stored form.</summary>
    public ReadOnlyMemory<byte>? Value { get; init; }

    /// <summary>
    /// The changes of single columns, which are applied atomically. Only a table with merged columns accepts them.
    /// </summary>
    public IReadOnlyList<RowStep>? Steps { get; init; }

    /// <summary>
    /// The default row that <see cref="Steps"/> start from if the row is missing; null if it must exist.
    /// </summary>
    public ReadOnlyMemory<byte>? Defaults { get; init; }

    /// <summary>The maximum length of the row after <see cref="Steps"/>.</summary>
    public int MaxValueLength { get; init; } = int.MaxValue;

    /// <summary>
    /// The row's TTL; 0 for no expiry. With null, steps keep the current expiry, and other writes use the table's
    /// default.
    /// </summary>
    public long? TtlMs { get; init; }

    /// <summary>
    /// The token for the versions that the client has read, and that this write replaces; null if not specified.
    /// </summary>
    public string? Context { get; init; }

    /// <summary>What the client reports about earlier attempts; null if it reports nothing.</summary>
    public RetryInfo? Retry { get; init; }

    /// <summary>Cancelled when the client has abandoned this attempt, and may have retried elsewhere.</summary>
    public CancellationToken Abandoned { get; init; }

    /// <summary>
    /// The monotonic timestamp at which the write reached this node, before it queued behind other writes; null if it
    /// did not queue. A retry reports to the replicas how old its first attempt is, and that must include the wait.
    /// </summary>
    public long? ArrivedAt { get; init; }

    /// <summary>The bytes of its value or steps.</summary>
    public long Length => Value?.Length ?? Steps?.Sum(static step => (long)step.Json.Length) ?? 0;

    public bool IsDelete => Value is null && Steps is null;

    /// <summary>
    /// Approximately how many bytes the write may add to a record with merged columns, for reserving memory.
    /// </summary>
    public long EstimatedMergedLength =>
        EstimateLength(Value ?? default) + (Steps?.Sum(static step => EstimateLength(step.Json)) ?? 0);

    /// <summary>
    /// Estimates the stored length of some JSON without parsing it: the commas approximate its number of elements and
    /// members.
    /// </summary>
    private static long EstimateLength(ReadOnlyMemory<byte> json) =>
        json.Length + (StampBytesPerItem * json.Span.Count((byte)','));
}
