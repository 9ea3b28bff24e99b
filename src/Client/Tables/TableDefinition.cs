using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>The definition of a table: its columns, keys, quotas and replication.</summary>
public sealed record TableDefinition : IJsonOnDeserialized
{
    /// <summary>The status properties that a node reports along with a definition.</summary>
    internal static readonly string[] ReportedMembers =
    [
        "builtIn",
        "rows",
        "bytes",
        "revision",
        "created",
        "version",
        "ensured",
    ];

    /// <summary>
    /// Its name: a letter or <c>_</c>, then up to 127 letters, digits, and <c>_ . -</c>. Not sent to the node, because
    /// the request's path names the table.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>Its columns; null for a table whose rows are any JSON objects.</summary>
    public ImmutableArray<Column>? Columns { get; init; }

    /// <summary>The source of the rows' keys; null for the node's default, <see cref="KeySource.Given"/>.</summary>
    public KeySource? Key { get; init; }

    /// <summary>
    /// How long the history of its rows is kept, as the node writes it; null for the cluster's own setting.
    /// </summary>
    public string? History { get; init; }

    /// <summary>The maximum number of rows; null for no limit.</summary>
    public long? MaxRows { get; init; }

    /// <summary>The maximum total size of keys and values, in bytes; null for no limit.</summary>
    public long? MaxBytes { get; init; }

    /// <summary>How it works without a leader; null for a table whose rows the leader writes.</summary>
    public LeaderlessOptions? Leaderless { get; init; }

    /// <summary>The names of the sites that share the table; null if it is not shared.</summary>
    public IReadOnlyList<string>? Sites { get; init; }

    /// <summary>
    /// How concurrent writes are resolved, in a table without a leader or a shared one; null for
    /// <see cref="ConflictRule.Newest"/>.
    /// </summary>
    public ConflictRule? Conflicts { get; init; }

    /// <summary>
    /// With <see cref="ConflictRule.Home"/>: the home site for each key prefix. The longest matching prefix wins, and
    /// the empty prefix covers all other keys.
    /// </summary>
    public IReadOnlyDictionary<string, string>? Home { get; init; }

    /// <summary>True if an administrator has ensured the table in this cluster. Not sent to the node.</summary>
    public bool? Ensured { get; init; }

    /// <summary>The number of rows; null if not reported. Not sent to the node.</summary>
    public long? Rows { get; init; }

    /// <summary>The total size of keys and values, in bytes; null if not reported. Not sent to the node.</summary>
    public long? Bytes { get; init; }

    /// <summary>The revision of the definition's last change: its ETag. Not sent to the node.</summary>
    public long? Revision { get; init; }

    /// <summary>
    /// JSON properties that this client does not recognize; null for none. They are sent back to the node unchanged.
    /// </summary>
    [JsonExtensionData]
    public IDictionary<string, JsonElement>? OtherMembers { get; set; }

    /// <summary>
    /// Drops the reported status from <see cref="OtherMembers"/>, so that it is not sent back as part of a definition.
    /// </summary>
    void IJsonOnDeserialized.OnDeserialized()
    {
        foreach (var name in ReportedMembers)
        {
            OtherMembers?.Remove(name);
        }

        OtherMembers = OtherMembers is { Count: > 0 } ? OtherMembers : null;
    }
}

/// <summary>Where the keys of a table's rows come from.</summary>
[JsonConverter(typeof(WordConverter<KeySource>))]
public enum KeySource
{
    /// <summary>The caller gives them; an insert without one gets a UUID.</summary>
    [JsonStringEnumMemberName("given")]
    Given,

    /// <summary>The revision of the insert, as 19 digits: keys sort in the order of the inserts.</summary>
    [JsonStringEnumMemberName("revision")]
    Revision,
}

/// <summary>What a column holds.</summary>
[JsonConverter(typeof(WordConverter<ColumnType>))]
public enum ColumnType
{
    /// <summary>A JSON string.</summary>
    [JsonStringEnumMemberName("string")]
    Text,

    /// <summary>A JSON number, with all its digits.</summary>
    [JsonStringEnumMemberName("number")]
    Number,

    /// <summary><c>true</c> or <c>false</c>.</summary>
    [JsonStringEnumMemberName("boolean")]
    Boolean,

    /// <summary>A JSON object.</summary>
    [JsonStringEnumMemberName("object")]
    [System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1720", Justification = "JSON's own word.")]
    Object,

    /// <summary>A JSON array.</summary>
    [JsonStringEnumMemberName("array")]
    Array,

    /// <summary>Any JSON value.</summary>
    [JsonStringEnumMemberName("any")]
    Any,
}

/// <summary>A column of a table.</summary>
/// <param name="Name">Its name: a member of the rows' objects.</param>
/// <param name="Type">What it holds.</param>
public sealed record Column(string Name, ColumnType Type)
{
    /// <summary>The <see cref="Format"/> of a column of times.</summary>
    public const string TimeFormat = "date-time";

    /// <summary>
    /// The form of a text column's values: <see cref="TimeFormat"/>, or null for any text. A definition that omits it
    /// keeps the column's format.
    /// </summary>
    public string? Format { get; init; }

    /// <summary>Whether it may be null, or left out.</summary>
    public bool Nullable { get; init; }

    /// <summary>
    /// The value for a row that omits the column: a constant, or <c>"now"</c> (the time, RFC 3339) or <c>"uuid"</c>,
    /// which the leader resolves before it is logged. Null for none.
    /// </summary>
    public JsonElement? Default { get; init; }

    /// <summary>
    /// How it is merged, with <see cref="ConflictRule.Merge"/>; null for <see cref="ColumnMerge.Newest"/>.
    /// </summary>
    public ColumnMerge? Merge { get; init; }

    /// <summary>
    /// JSON properties that this client does not recognize; null for none. They are sent back to the node unchanged.
    /// </summary>
    [JsonExtensionData]
    public IDictionary<string, JsonElement>? OtherMembers { get; set; }

    /// <summary>
    /// Creates a column of times. The node accepts RFC 3339 with any offset and stores UTC with six decimals, so
    /// filters and indexes follow the order of time.
    /// </summary>
    /// <param name="name">The column's name.</param>
    public static Column Time(string name) => new(name, ColumnType.Text) { Format = TimeFormat };

    /// <summary>Returns a copy of the column with a default value that is written as JSON.</summary>
    /// <param name="json">The default as JSON. Text needs its quotes, as in <c>"\"trial\""</c>.</param>
    /// <exception cref="JsonException">The text is not valid JSON.</exception>
    [OverloadResolutionPriority(1)] // Otherwise WithDefault(new(…)) would be ambiguous.
    public Column WithDefault(string json)
    {
        try
        {
            using var parsed = JsonDocument.Parse(json);
            return this with { Default = parsed.RootElement.Clone() };
        }
        catch (JsonException invalid)
        {
            throw new JsonException(
                $"The default of the column '{Name}' must be JSON, but is: {json}. Text needs its own quotes, as in "
                    + """WithDefault("\"trial\"").""",
                invalid
            );
        }
    }

    /// <summary>Returns a copy of the column with a default value.</summary>
    /// <param name="value">The default.</param>
    public Column WithDefault(bool value) => WithDefault(value ? "true" : "false");

    /// <inheritdoc cref="WithDefault(bool)"/>
    public Column WithDefault(long value) => WithDefault(value.ToString(CultureInfo.InvariantCulture));

    /// <inheritdoc cref="WithDefault(bool)"/>
    public Column WithDefault(decimal value) => WithDefault(value.ToString(CultureInfo.InvariantCulture));

    /// <inheritdoc cref="WithDefault(bool)"/>
    /// <exception cref="ArgumentOutOfRangeException">The value is NaN or infinite.</exception>
    public Column WithDefault(double value) =>
        double.IsFinite(value)
            ? WithDefault(value.ToString(CultureInfo.InvariantCulture))
            : throw new ArgumentOutOfRangeException(nameof(value), value, "A default must be a finite number.");

    /// <summary>Returns a copy of the column that may be null or omitted.</summary>
    public Column OrNull() => this with { Nullable = true };
}
