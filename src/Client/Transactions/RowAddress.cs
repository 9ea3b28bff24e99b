using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Identifies one row of one table, and creates the conditions and operations on it for a <see cref="Transaction"/>.
/// </summary>
public readonly record struct RowAddress
{
    private RowAddress(string table, string key)
    {
        Table = table;
        Key = key;
    }

    /// <summary>The table.</summary>
    public string Table { get; }

    /// <summary>The row's key.</summary>
    public string Key { get; }

    /// <summary>A row of a table.</summary>
    /// <param name="table">The table.</param>
    /// <param name="key">The row's key.</param>
    public static RowAddress In(string table, string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(table);
        // Encoding validates the key. A kv key may contain NUL in a transaction, although a URL can't carry one.
        _ = KeyPath.Encode(table == "kv" ? key.Replace('\0', ' ') : key, isOpaque: table == "kv");
        return new RowAddress(table, key);
    }

    /// <summary>A row of the built-in table <c>kv</c>.</summary>
    /// <param name="key">The row's key.</param>
    public static RowAddress Kv(string key) => In("kv", key);

    /// <summary>Creates a condition that the row exists.</summary>
    public Condition Exists() => new(this, "exists", Comparison.Equal, static writer => writer.WriteBooleanValue(true));

    /// <summary>Creates a condition that the row does not exist.</summary>
    public Condition Absent() =>
        new(this, "exists", Comparison.Equal, static writer => writer.WriteBooleanValue(false));

    /// <summary>Creates a condition that the row last changed at a revision; 0 means that it does not exist.</summary>
    /// <param name="revision">The revision.</param>
    public Condition AtRevision(long revision) => Revision(Comparison.Equal, revision);

    /// <summary>Compares the revision of the row's last change; 0 for a row that is not there.</summary>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="revision">The value to compare with.</param>
    public Condition Revision(Comparison comparison, long revision) => Number("revision", comparison, revision);

    /// <summary>Compares how often the row was written since it was made; 0 for a row that is not there.</summary>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="version">The value to compare with.</param>
    public Condition Version(Comparison comparison, long version) => Number("version", comparison, version);

    /// <summary>Compares the revision in which the row was made; 0 for a row that is not there.</summary>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="revision">The value to compare with.</param>
    public Condition Created(Comparison comparison, long revision) => Number("created", comparison, revision);

    /// <summary>Compares the value of a row of <c>kv</c>, byte by byte.</summary>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="value">The value to compare with.</param>
    public Condition Value(Comparison comparison, ReadOnlyMemory<byte> value) =>
        new(this, "value64", comparison, writer => writer.WriteBase64StringValue(value.Span));

    /// <summary>
    /// Compares the row's value as a number. An absent row counts as 0, as it does for an addition.
    /// </summary>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="amount">The value to compare with.</param>
    public Condition Amount(Comparison comparison, decimal amount) =>
        new(this, "value", comparison, writer => writer.WriteNumberValue(amount));

    /// <summary>
    /// Compares a column of a table's row, numbers by their exact value; a column that is not there is null.
    /// </summary>
    /// <param name="column">The column.</param>
    /// <param name="comparison">The comparison operator.</param>
    /// <param name="value">
    /// The value to compare with: a string, a number, a time, a Boolean or null. For <see cref="Comparison.In"/>, a
    /// <see cref="JsonArray"/> of those.
    /// </param>
    public Condition Column(string column, Comparison comparison, JsonNode? value)
    {
        ArgumentException.ThrowIfNullOrEmpty(column);
        var json = value is null ? "null" : value.ToJsonString();
        return new Condition(this, "value", comparison, writer => writer.WriteRawValue(json)) { ColumnName = column };
    }

    /// <summary>Writes a row of <c>kv</c>, or the JSON object that is a table's row.</summary>
    /// <param name="value">Its bytes.</param>
    /// <param name="options">Only the content type, the time to live and the lease are used.</param>
    public Operation<WrittenRow> Put(ReadOnlyMemory<byte> value, WriteOptions? options = null) =>
        Put(
            Table == "kv" ? writer => writer.WriteBase64String("value64", value.Span) : writer => Raw(writer, value),
            options
        );

    /// <summary>Writes a row of <c>kv</c> as text.</summary>
    /// <param name="text">The row's value.</param>
    /// <param name="options">Only the content type, the time to live and the lease are used.</param>
    public Operation<WrittenRow> PutText(string text, WriteOptions? options = null) =>
        Put(Encoding.UTF8.GetBytes(text), options);

    /// <summary>Writes a table's row.</summary>
    /// <param name="value">The row's value.</param>
    /// <param name="type">The JSON metadata for the type.</param>
    /// <param name="options">Only the time to live and the lease are used.</param>
    /// <exception cref="NotSupportedException">The value would not be read back as it is.</exception>
    public Operation<WrittenRow> PutJson<T>(T value, JsonTypeInfo<T> type, WriteOptions? options = null) =>
        Put(new RowMapper<T>(type).Write(value).Json, options);

    /// <summary>Reads the row, including the effects of earlier operations in the transaction.</summary>
    public Operation<Row?> Get() =>
        new(
            "get",
            Write,
            static result =>
                result.TryGetProperty("row", out var row)
                && row.ValueKind is JsonValueKind.Object
                && RangeItem.Read(row, ClientJson.Default.RangeItem) is var (item, json)
                    ? item.ToRow(json)
                    : null
        );

    /// <summary>Removes the row.</summary>
    /// <returns>An operation whose result says whether the row existed.</returns>
    public Operation<bool> Delete() =>
        new(
            "delete",
            Write,
            static result =>
                result.TryGetProperty("deleted", out var deleted) && deleted.ValueKind is JsonValueKind.True
        );

    /// <summary>Changes some members of a row that is a JSON object (RFC 7396).</summary>
    /// <param name="patch">A JSON object.</param>
    /// <returns>Null when there is no such row.</returns>
    public Operation<WrittenRow?> Patch(ReadOnlyMemory<byte> patch)
    {
        var write = new Action<Utf8JsonWriter>(Write);
        return new(
            "patch",
            writer =>
            {
                write(writer);
                Raw(writer, patch);
            },
            static result =>
                result.TryGetProperty("found", out var found) && found.ValueKind is JsonValueKind.False
                    ? null
                    : result.Deserialize(ClientJson.Default.WrittenRow)
        );
    }

    /// <summary>
    /// Adds to a number: to a row of <c>kv</c> that holds one as text, or to a column. A missing value counts as 0.
    /// </summary>
    /// <param name="by">The amount to add, which may be negative.</param>
    /// <param name="column">The column; null in <c>kv</c>.</param>
    public Operation<AddResult> Add(decimal by, string? column = null) => Addition(by, column, timeToLive: null);

    /// <summary>Adds to a counter that expires, as a rate limit needs. A missing value counts as 0.</summary>
    /// <param name="by">The amount to add, which may be negative.</param>
    /// <param name="timeToLive">Applies only if this creates the row, so later additions don't extend it.</param>
    /// <param name="column">The column; null in <c>kv</c>.</param>
    [OverloadResolutionPriority(-1)] // Otherwise Add(1, default) would be ambiguous.
    public Operation<AddResult> Add(decimal by, TimeSpan timeToLive, string? column = null) =>
        Addition(by, column, timeToLive);

    internal Operation<AddResult> Addition(decimal by, string? column, TimeSpan? timeToLive)
    {
        var write = new Action<Utf8JsonWriter>(Write);
        return new(
            "add",
            writer =>
            {
                write(writer);
                writer.WriteNumber("by", by);
                if (timeToLive is { } time && time != Timeout.InfiniteTimeSpan)
                {
                    writer.WriteString("ttl", WireNames.Of(time));
                }

                if (column is not null)
                {
                    writer.WriteString("column", column);
                }
            },
            static result => new AddResult(
                result.GetProperty("value").ToString(),
                result.GetProperty("revision").GetInt64(),
                result.GetProperty("version").GetInt64()
            )
        );
    }

    /// <summary>
    /// Adds bytes to the end of a row of <c>kv</c>, and makes a missing row. The row keeps its lease and its content
    /// type.
    /// </summary>
    /// <param name="value">The bytes.</param>
    /// <param name="contentType">The media type of a row that is made; null for none.</param>
    public Operation<WrittenRow> Append(ReadOnlyMemory<byte> value, string? contentType = null)
    {
        var write = new Action<Utf8JsonWriter>(Write);
        return new(
            "append",
            writer =>
            {
                write(writer);
                writer.WriteBase64String("value64", value.Span);
                if (HeaderText.OrNone(contentType, "The content type") is { } type)
                {
                    writer.WriteString("contentType", type);
                }
            },
            static result => result.Deserialize(ClientJson.Default.WrittenRow)!
        );
    }

    /// <summary>
    /// Writes the table and the key. Operations first turn this method into a delegate, because a lambda in a struct
    /// can't use <c>this</c>.
    /// </summary>
    internal void Write(Utf8JsonWriter writer)
    {
        writer.WriteString("table", Table);
        KeyText.Write(writer, Key);
    }

    private Condition Number(string subject, Comparison comparison, long number) =>
        new(this, subject, comparison, writer => writer.WriteNumberValue(number));

    private Operation<WrittenRow> Put(Action<Utf8JsonWriter> value, WriteOptions? options)
    {
        var write = new Action<Utf8JsonWriter>(Write);
        return new(
            "put",
            writer =>
            {
                write(writer);
                value(writer);
                if (HeaderText.OrNone(options?.ContentType, "The content type") is { } type)
                {
                    writer.WriteString("contentType", type);
                }

                if (options?.TimeToLive is { } time)
                {
                    writer.WriteString("ttl", WireNames.Of(time));
                }

                if (options?.Lease is { } lease)
                {
                    writer.WriteNumber("lease", lease);
                }
            },
            static result => result.Deserialize(ClientJson.Default.WrittenRow)!
        );
    }

    private static void Raw(Utf8JsonWriter writer, ReadOnlyMemory<byte> json)
    {
        writer.WritePropertyName("value");
        writer.WriteRawValue(json.Span);
    }
}
