using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>The kind of change to a row.</summary>
public enum ChangeKind
{
    /// <summary>The row was created.</summary>
    Insert,

    /// <summary>The row was overwritten.</summary>
    Update,

    /// <summary>The row was deleted, or it has expired.</summary>
    Delete,

    /// <summary>Not a change: the row is part of the snapshot that the feed starts with.</summary>
    Snapshot,

    /// <summary>
    /// Selects only the deletes of rows that have expired, in a feed's query or a subscription. Those changes have the
    /// kind <see cref="Delete"/>, and <see cref="Change.Expired"/> is true.
    /// </summary>
    Expire,
}

/// <summary>
/// An event of the change feed: all changes of one transaction that match the query, or a part of the feed's initial
/// snapshot.
/// </summary>
/// <param name="Revision">The transaction's revision, or the snapshot's.</param>
/// <param name="Term">The term of its log entry.</param>
/// <param name="Index">The index of its log entry.</param>
/// <param name="At">When the leader accepted the transaction.</param>
/// <param name="Changes">The change to each row.</param>
public sealed record ChangeEvent(
    long Revision,
    long Term,
    long Index,
    DateTimeOffset At,
    ImmutableArray<Change> Changes
)
{
    /// <summary>Whether the event contains rows of the initial snapshot rather than a transaction.</summary>
    public bool IsSnapshot => Changes is [{ Kind: ChangeKind.Snapshot }, ..];

    /// <summary>
    /// Whether the event only reports progress: everything up to its revision has been delivered. See
    /// <see cref="FeedQuery.WithProgress"/>.
    /// </summary>
    public bool IsProgress => Changes.IsEmpty;

    /// <summary>
    /// Whether the snapshot starts with this event. An interrupted snapshot that can't be resumed restarts at a later
    /// revision, and the caller must then discard the rows received so far.
    /// </summary>
    public bool BeginsSnapshot { get; init; }

    /// <summary>The event as the node wrote it: a JSON object on one line.</summary>
    public ReadOnlyMemory<byte> Json { get; init; }
}

/// <summary>A change to one row.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Table">The row's table.</param>
/// <param name="Key">The row's key.</param>
/// <param name="Before">The value before the change; null for a new row.</param>
/// <param name="After">The value after the change; null for a deleted row.</param>
public sealed record Change(ChangeKind Kind, string Table, string Key, RowValue? Before, RowValue? After)
{
    /// <summary>The lease that the row is attached to, or was when it was deleted; null for none.</summary>
    public long? Lease { get; init; }

    /// <summary>Whether the row was deleted because its TTL or its lease ran out.</summary>
    public bool Expired { get; init; }

    /// <summary>The site that wrote the change. It is null in a snapshot, and if the table is not shared.</summary>
    public string? Site { get; init; }

    /// <summary>
    /// With <see cref="ChangeKind.Snapshot"/>: the revision of the row's last change, which is its ETag.
    /// </summary>
    public long? RowRevision { get; init; }
}

/// <summary>One version of a row.</summary>
/// <param name="Value">The value's bytes. For a row of a table, its JSON object.</param>
/// <param name="ContentType">The media type it was stored with, if any.</param>
public sealed record RowValue(ReadOnlyMemory<byte> Value, string? ContentType)
{
    /// <summary>The value as text.</summary>
    public string Text => System.Text.Encoding.UTF8.GetString(Value.Span);

    /// <summary>The value, read as JSON by reflection, with .NET's web defaults.</summary>
    /// <exception cref="JsonException">The value is not valid JSON for the type.</exception>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public T As<T>() => As(WebJson.RowTypeOf<T>());

    /// <summary>The value, read as JSON without reflection.</summary>
    /// <param name="type">
    /// The JSON metadata for the type, from a <see cref="System.Text.Json.Serialization.JsonSerializerContext"/>.
    /// </param>
    /// <exception cref="JsonException">The value is not valid JSON for the type.</exception>
    public T As<T>(JsonTypeInfo<T> type) => new RowMapper<T>(type).Read(Value.Span, key: null);
}
