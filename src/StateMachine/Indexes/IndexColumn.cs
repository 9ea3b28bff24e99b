using System.Runtime.InteropServices;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// All that decides which value readers see in a column of a stored row. Rows are not rewritten when their table's
/// definition changes, so one may lack the column, or have a value that a dropped column of the same name has left.
/// </summary>
/// <param name="Name">The column's name.</param>
/// <param name="Type">The name of its format, or else of its type.</param>
/// <param name="ShowsNull">Whether a stored null counts as null, and not as <paramref name="Otherwise"/>.</param>
/// <param name="Otherwise">The <see cref="IndexValue"/> of a row that has no value of the type.</param>
public sealed record IndexColumn(string Name, string Type, bool ShowsNull, byte[] Otherwise)
{
    /// <summary>Whether its type has an order.</summary>
    internal bool IsOrdered => Type is "string" or StoredTime.Format or "number" or "boolean";

    /// <summary>Finds a column in a stored definition; null if that has none of this name.</summary>
    internal static IndexColumn? Find(JsonElement definition, string name)
    {
        if (!definition.TryGetProperty("columns", out var columns))
        {
            return null;
        }

        foreach (var column in columns.EnumerateArray().Where(each => each.GetProperty("name").ValueEquals(name)))
        {
            _ = column.TryGetProperty("earlier", out var earlier);
            var otherwise = IndexValue.Of(earlier);
            return new IndexColumn(
                name,
                (column.TryGetProperty("format", out var format) ? format : column.GetProperty("type")).GetString()!,
                ShowsNull: column.GetProperty("nullable").GetBoolean() || IndexValue.IsNull(otherwise),
                otherwise
            );
        }

        return null;
    }

    internal static IndexColumn Read(ref SpanReader reader) =>
        new(reader.ReadColumn(), reader.ReadColumn(), reader.Flag("shows null"), reader.ReadKey());

    internal void Write(ByteWriter writer)
    {
        writer.WriteColumn(Name);
        writer.WriteColumn(Type);
        writer.Flag(ShowsNull);
        writer.WriteKey(Otherwise);
    }

    /// <summary>Whether every row has the same value in both.</summary>
    internal bool ShowsSameAs(IndexColumn other) =>
        (Type, ShowsNull) == (other.Type, other.ShowsNull) && Otherwise.AsSpan().SequenceEqual(other.Otherwise);

    /// <summary>The column's <see cref="IndexValue"/> in a stored row.</summary>
    internal byte[] ValueIn(JsonElement row) =>
        row.ValueKind == JsonValueKind.Object && row.TryGetProperty(Name, out var value) && Shows(value)
            ? IndexValue.Of(value)
            : Otherwise;

    private bool Shows(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.String when Type == StoredTime.Format => StoredTime.Matches(
                JsonMarshal.GetRawUtf8Value(value)
            ),
            JsonValueKind.String => Type == "string",
            JsonValueKind.Number => Type == "number",
            JsonValueKind.True or JsonValueKind.False => Type == "boolean",
            JsonValueKind.Null => ShowsNull,
            _ => false,
        };
}
