using System.Text.Json;

namespace RaftCluster.Shared;

/// <summary>Converts a text to the form in which it is stored.</summary>
/// <returns>What is wrong with the text, in words that follow its name; null if it is valid.</returns>
internal delegate string? TextConverter(string text, out string stored);

/// <summary>A rule for the texts of a <c>string</c> column, which gives equal values one spelling.</summary>
/// <param name="Name">The column's <c>format</c>.</param>
/// <param name="Convert">Validates a text, and spells it as it is stored.</param>
/// <param name="IsStored">Whether a JSON string looks like one that <paramref name="Convert"/> has written.</param>
internal sealed record TextFormat(string Name, TextConverter Convert, Func<ReadOnlySpan<byte>, bool> IsStored);

/// <summary>What a column can hold. The node and its clients check values by these types and formats.</summary>
/// <param name="Name">The column's <c>type</c>.</param>
/// <param name="Json">The kind of its values: <c>True</c> for both Booleans, and <c>Undefined</c> for any.</param>
/// <param name="Format">The rule for its texts; null for none.</param>
internal sealed record ColumnKind(string Name, JsonValueKind Json, TextFormat? Format = null)
{
    public static ColumnKind String { get; } = new("string", JsonValueKind.String);

    public static ColumnKind Number { get; } = new("number", JsonValueKind.Number);

    public static ColumnKind Boolean { get; } = new("boolean", JsonValueKind.True);

    public static ColumnKind Object { get; } = new("object", JsonValueKind.Object);

    public static ColumnKind Array { get; } = new("array", JsonValueKind.Array);

    public static ColumnKind Any { get; } = new("any", JsonValueKind.Undefined);

    /// <summary>A timestamp. Definitions have it as a string with a format.</summary>
    public static ColumnKind Time { get; } =
        new("string", JsonValueKind.String, new(StoredTime.Format, TimeText.Convert, StoredTime.Matches));

    public static IReadOnlyList<ColumnKind> All { get; } = [String, Number, Boolean, Object, Array, Any, Time];

    public static string[] Names { get; } = [.. All.Select(static kind => kind.Name).Distinct()];

    public static string[] Formats { get; } = [.. All.Select(static kind => kind.Format?.Name).OfType<string>()];

    /// <summary>The kind with exactly this type and format; null if there is none.</summary>
    public static ColumnKind? Find(string? type, string? format = null) =>
        All.FirstOrDefault(kind => kind.Name == type && kind.Format?.Name == format);

    /// <summary>The nearest known kind, for a definition that a later release may have written.</summary>
    public static ColumnKind Nearest(string? type, string? format = null) => Find(type, format) ?? Find(type) ?? Any;

    /// <summary>Whether values of a JSON kind have this type. Null has no type.</summary>
    public bool Accepts(JsonValueKind kind) =>
        kind is not (JsonValueKind.Null or JsonValueKind.Undefined)
        && (Json == JsonValueKind.Undefined || Json == (kind == JsonValueKind.False ? JsonValueKind.True : kind));

    /// <summary>Whether a stored value, which is valid JSON, has this type and format.</summary>
    public bool Holds(ReadOnlySpan<byte> json) => Accepts(KindOf(json)) && Format?.IsStored(json) != false;

    /// <summary>Its name in error messages.</summary>
    public override string ToString() => Format?.Name ?? Name;

    private static JsonValueKind KindOf(ReadOnlySpan<byte> json) =>
        (char)json[0] switch
        {
            'n' => JsonValueKind.Null,
            '"' => JsonValueKind.String,
            '{' => JsonValueKind.Object,
            '[' => JsonValueKind.Array,
            't' or 'f' => JsonValueKind.True,
            _ => JsonValueKind.Number,
        };
}
