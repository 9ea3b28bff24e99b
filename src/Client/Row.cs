using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>A row: of the table <c>kv</c>, or of a table of JSON rows.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Value">
/// The value's bytes, or for a table's row its JSON object. Empty if only keys were requested.
/// </param>
/// <param name="ContentType">The media type it was stored with, if any.</param>
/// <param name="Revision">The revision of its last change: its ETag.</param>
/// <param name="Version">The number of writes since the row was created; 1 for a new row.</param>
/// <param name="Created">
/// The revision in which it was made; null from <c>GetAsync</c>, whose response does not carry it.
/// </param>
public sealed record Row(
    string Key,
    ReadOnlyMemory<byte> Value,
    string? ContentType,
    long Revision,
    long Version,
    long? Created
)
{
    /// <summary>The lease that the row is attached to; null for none.</summary>
    public long? Lease { get; init; }

    /// <summary>
    /// The time until the row expires, as of the read; null if it never expires, or if the leader did not report its
    /// lease's time.
    /// </summary>
    public TimeSpan? TimeLeft { get; init; }

    /// <summary>
    /// The value to pass as <see cref="WriteOptions.Resolve"/> to replace this version. Null in a listing, while the
    /// row has a conflict, or if the table does not use contexts.
    /// </summary>
    public string? Context { get; init; }

    /// <summary>
    /// The number of other concurrent versions, which <see cref="RaftClusterClient.Conflicts"/> lists. Always 0 in a
    /// listing of a shared table.
    /// </summary>
    public int Conflicts { get; init; }

    /// <summary>
    /// In a listing with a <see cref="RangeQuery.Separator"/>: whether this stands for the rows whose keys begin with
    /// its key. A folder has no value, and its revision and version are 0.
    /// </summary>
    public bool IsFolder { get; init; }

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
    /// <exception cref="JsonException">
    /// The value is not valid JSON for the type, or the type spells all of its names in another way.
    /// </exception>
    public T As<T>(JsonTypeInfo<T> type) => new RowMapper<T>(type).Read(Value.Span, Key);
}

/// <summary>A row whose value was read as <typeparamref name="T"/>.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Value">Its value.</param>
/// <param name="Revision">The revision of its last change: its ETag.</param>
/// <param name="Version">The number of writes since the row was created; 1 for a new row.</param>
/// <param name="Created">
/// The revision in which it was made; null from <c>GetAsync</c>, whose response does not carry it.
/// </param>
public sealed record Row<T>(string Key, T Value, long Revision, long Version, long? Created)
{
    /// <summary>The lease that the row is attached to; null for none.</summary>
    public long? Lease { get; init; }

    /// <summary>
    /// The time until the row expires, as of the read; null if it never expires, or if the leader did not report its
    /// lease's time.
    /// </summary>
    public TimeSpan? TimeLeft { get; init; }

    /// <summary>
    /// The value to pass as <see cref="WriteOptions.Resolve"/> to replace this version. Null in a listing, while the
    /// row has a conflict, or if the table does not use contexts.
    /// </summary>
    public string? Context { get; init; }

    /// <summary>
    /// The number of other concurrent versions, which <see cref="RaftClusterClient.Conflicts"/> lists. Always 0 in a
    /// listing of a shared table.
    /// </summary>
    public int Conflicts { get; init; }
}

/// <summary>Identifies the node that responded, and how current its data was.</summary>
/// <param name="Node">The id of the responding node.</param>
/// <param name="Leader">The leader it named: an id or an address.</param>
/// <param name="Revision">The revision that the response reflects.</param>
/// <param name="Term">The node's term.</param>
/// <param name="Staleness">An upper bound on how far the response is behind the leader; null if not reported.</param>
public sealed record Source(string? Node, string? Leader, long? Revision, long? Term, TimeSpan? Staleness);

/// <summary>The response to a read of one row.</summary>
/// <param name="Row">The row, or null when there is none.</param>
/// <param name="Source">The node that responded.</param>
public sealed record GetResult(Row? Row, Source Source)
{
    /// <summary>
    /// The value to pass as <see cref="WriteOptions.Resolve"/> to replace what this read saw. In a table without a
    /// leader that merges conflicts, a missing row has one too.
    /// </summary>
    public string? Context { get; init; }
}

/// <summary>The response to a typed read of one row.</summary>
/// <param name="Row">The row, or null when there is none.</param>
/// <param name="Source">The node that responded.</param>
public sealed record GetResult<T>(Row<T>? Row, Source Source)
{
    /// <inheritdoc cref="GetResult.Context"/>
    public string? Context { get; init; }
}
