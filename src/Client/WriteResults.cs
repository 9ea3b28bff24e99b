namespace RaftCluster.Client;

/// <summary>
/// The result of a put. A failed precondition is a result, whereas an unknown outcome throws
/// <see cref="OutcomeUnknownException"/>.
/// </summary>
public abstract record PutResult
{
    private PutResult() { }

    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }

    /// <summary>
    /// For a table without a leader: how many replicas have the write on disk, which may be fewer than requested if the
    /// write was sloppy. Otherwise null.
    /// </summary>
    public CopyCount? Copies { get; init; }

    /// <inheritdoc cref="Row.Context"/>
    public string? Context { get; init; }

    /// <summary>For a table without a leader: the number of concurrent versions by other writers.</summary>
    public int Conflicts { get; init; }

    /// <summary>
    /// For each <see cref="RowChange.Add"/>, the resulting sum as far as the node knew it. Otherwise null.
    /// </summary>
    public IReadOnlyList<System.Text.Json.JsonElement>? Sums { get; init; }

    /// <summary>The row was written.</summary>
    /// <param name="Revision">The revision of the write.</param>
    /// <param name="Version">The number of writes since the row was created.</param>
    /// <param name="Created">Whether the row is new.</param>
    public sealed record Written(long Revision, long Version, bool Created) : PutResult
    {
        /// <summary>In a table without a leader: the revision of the write that made the row. Otherwise null.</summary>
        public long? CreatedRevision { get; init; }
    }

    /// <summary>
    /// The leader has it on disk and will replicate it (<see cref="Durability.Leader"/>): it may still be lost.
    /// </summary>
    public sealed record Accepted : PutResult;

    /// <summary>The precondition does not hold: nothing changed.</summary>
    /// <param name="CurrentRevision">The revision of the row's last change; null when there is no row.</param>
    public sealed record Refused(long? CurrentRevision) : PutResult;

    /// <summary>There is no such row to patch: nothing changed.</summary>
    public sealed record NotFound : PutResult;
}

/// <summary>The result of an insert.</summary>
/// <param name="Key">The key that was made for the row.</param>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">How often the row was written: 1.</param>
public sealed record InsertResult(string Key, long Revision, long Version)
{
    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }

    /// <summary>
    /// For a table without a leader: how many replicas have the write on disk, which may be fewer than requested if the
    /// write was sloppy. Otherwise null.
    /// </summary>
    public CopyCount? Copies { get; init; }
}

/// <summary>The result of a delete.</summary>
public abstract record DeleteResult
{
    private DeleteResult() { }

    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }

    /// <summary>
    /// For a table without a leader: how many replicas have the write on disk, which may be fewer than requested if the
    /// write was sloppy. Otherwise null.
    /// </summary>
    public CopyCount? Copies { get; init; }

    /// <summary>The row, or the rows of a prefix, were removed.</summary>
    /// <param name="Revision">The revision of the delete.</param>
    /// <param name="Count">
    /// The number of deleted rows; 0 if the row survives because of a write that <see cref="WriteOptions.Resolve"/>
    /// does not cover.
    /// </param>
    public sealed record Deleted(long Revision, long Count) : DeleteResult;

    /// <summary>
    /// The leader has it on disk and will replicate it (<see cref="Durability.Leader"/>): it may still be lost.
    /// </summary>
    public sealed record Accepted : DeleteResult;

    /// <summary>There was no such row: nothing changed.</summary>
    public sealed record NotFound : DeleteResult;

    /// <summary>The precondition does not hold: nothing changed.</summary>
    /// <param name="CurrentRevision">The revision of the row's last change; null when there is no row.</param>
    public sealed record Refused(long? CurrentRevision) : DeleteResult;
}
