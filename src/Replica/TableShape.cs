using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Replica;

/// <summary>
/// A table's columns, as a device knows them. The device uses them to present its local rows as a read from the cluster
/// would: with the current columns and their defaults.
/// </summary>
internal sealed class TableShape
{
    /// <summary>Represents the columns of a table that does not exist.</summary>
    public const string Absent = "absent";

    /// <summary>Represents the columns of a table whose rows are any JSON objects.</summary>
    public const string Free = "free";

    private static readonly byte[] _null = "null"u8.ToArray();

    /// <summary>The columns in their order; null for a table that is absent or free.</summary>
    private readonly OrderedDictionary<string, Column>? _columns;

    /// <summary>Parses the <c>columns</c> of a definition, or <see cref="Absent"/> or <see cref="Free"/>.</summary>
    public TableShape(string text)
    {
        Text = text;
        if (text is Absent or Free)
        {
            return;
        }

        _columns = new(StringComparer.Ordinal);
        using var json = JsonDocument.Parse(text);
        foreach (var column in json.RootElement.EnumerateArray())
        {
            var isNullable = column.TryGetProperty("nullable", out var nullable) && nullable.GetBoolean();
            _columns[column.GetProperty("name").GetString()!] = new Column(
                ColumnKind.Nearest(column.GetProperty("type").GetString()),
                isNullable,
                column.TryGetProperty("default", out var defaultValue) ? ConstantOf(defaultValue) : NullIf(isNullable),
                Merge: column.TryGetProperty("merge", out var merge) ? merge.ToString() : null
            );
        }
    }

    /// <summary>The text that it was parsed from. Two shapes are the same if their texts are.</summary>
    public string Text { get; }

    /// <summary>
    /// Returns the text that identifies a definition's columns. It includes the definition's revision, because equal
    /// columns may present old rows differently: a column that was dropped and added again has other values in them.
    /// </summary>
    public static string TextOf(JsonElement definition, long? revision)
    {
        if (!definition.TryGetProperty("columns", out var columns))
        {
            return Free;
        }

        // Insert the revision into the first column's object, as in [{"definedAt":12,"name":…}]. So the text remains an
        // array of columns, like one that a device's file has without a revision.
        var text = columns.GetRawText();
        return revision is not null && text.StartsWith("[{", StringComparison.Ordinal)
            ? FormattableString.Invariant($"[{{\"definedAt\":{revision},{text[2..]}")
            : text;
    }

    /// <summary>Whether the cluster combines concurrent changes of a column, as for a sum or a set.</summary>
    public bool IsMerged(string column) => _columns?.GetValueOrDefault(column)?.Merge is not null;

    /// <summary>Whether the table has a column, and does not allow this value in it.</summary>
    public bool Forbids(string column, byte[]? json) => _columns?.GetValueOrDefault(column)?.Accepts(json) == false;

    /// <summary>Whether a column is a sum, or may be one in a table that the device has not seen yet.</summary>
    public bool MayBeSum(string column) => Text is Absent || _columns?.GetValueOrDefault(column)?.Merge is "sum";

    /// <summary>Fits a row from the feed, which may be of another definition, to the current columns.</summary>
    /// <param name="stored">The row.</param>
    /// <param name="findCurrent">
    /// Finds the device's current version of the row, which supplies the values of columns that were added after the
    /// row was written.
    /// </param>
    /// <param name="isMismatch">Whether the row suggests that the definition has changed.</param>
    public byte[] Normalize(byte[] stored, Func<byte[]?> findCurrent, out bool isMismatch)
    {
        // A row of a table that did not exist shows that the table has been created since.
        isMismatch = Text == Absent;
        if (_columns is null)
        {
            return stored;
        }

        var row = new RowJson(stored);
        // The usual case: the row has exactly these columns, in this order, and each value has its column's type.
        if (row.Names.SequenceEqual(_columns.Keys) && _columns.All(column => column.Value.Accepts(row[column.Key])))
        {
            return stored;
        }

        isMismatch = true;
        var before = new RowJson(findCurrent());
        var shaped = new RowJson(json: null);
        foreach (var (name, column) in _columns)
        {
            // A value that is missing or has the wrong type comes from the device's row, or else from the default.
            shaped[name] = column.Accepts(row[name]) ? row[name] : before[name] ?? column.Default;
        }

        return shaped.ToBytes();
    }

    /// <summary>
    /// Fills in the constant defaults that the cluster will apply to a row that exists only on this device.
    /// </summary>
    public byte[] WithDefaults(byte[] value)
    {
        if (_columns is null)
        {
            return value;
        }

        var row = new RowJson(value);
        foreach (var (name, column) in _columns)
        {
            row[name] ??= column.Default;
        }

        return row.ToBytes();
    }

    /// <summary>
    /// The default of a column that declares none: JSON's null if it is nullable, otherwise no value.
    /// </summary>
    private static byte[]? NullIf(bool isNullable) => isNullable ? _null : null;

    /// <summary>
    /// The JSON of a declared default; null for "now" and "uuid", whose values only the cluster generates. A
    /// default of the form <c>{"constant":"now"}</c> means the inner value itself, here the text "now".
    /// </summary>
    private static byte[]? ConstantOf(JsonElement json) =>
        json.ValueKind switch
        {
            JsonValueKind.String when json.ValueEquals("now") || json.ValueEquals("uuid") => null,
            JsonValueKind.Object when json.GetPropertyCount() == 1 && json.TryGetProperty("constant", out var inner) =>
                RowJson.BytesOf(inner),
            _ => RowJson.BytesOf(json),
        };

    private sealed record Column(ColumnKind Type, bool IsNullable, byte[]? Default, string? Merge)
    {
        /// <summary>Whether a value is present and has the column's type.</summary>
        public bool Accepts(byte[]? json) => json is not null && (json[0] == 'n' ? IsNullable : Type.Holds(json));
    }
}
