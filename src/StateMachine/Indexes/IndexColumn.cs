using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// A column of a secondary index. It finds the value under which a stored row is indexed, which must be the value that
/// a read of that row returns.
/// </summary>
/// <remarks>
/// That is not always the stored value, because rows are not rewritten when their table's definition changes. For
/// example, the number column <c>rank</c> is added with the default 5. An older row lacks it, or has a string that a
/// dropped column of the same name has left. Reads return 5 for both rows, so both are indexed under 5.
/// </remarks>
/// <param name="Type">The name of its format (for a timestamp), or else of its type.</param>
/// <param name="ShowsNull">Whether a stored null is indexed as null. If not, it is indexed as the fallback.</param>
/// <param name="Otherwise">
/// The fallback for a row that has no value of the column's type, encoded as an <see cref="IndexValue"/>.
/// </param>
public sealed record IndexColumn(string Name, string Type, bool ShowsNull, byte[] Otherwise)
{
    /// <summary>Whether values of its type can be sorted, which an index requires.</summary>
    internal bool IsOrdered => Type is "string" or StoredTime.Format or "number" or "boolean";

    /// <summary>Finds a column in the JSON of a table's definition; null if the table has no such column.</summary>
    internal static IndexColumn? Find(JsonElement definition, string name)
    {
        if (!definition.TryGetProperty("columns", out var columns))
        {
            return null;
        }

        foreach (var column in columns.EnumerateArray().Where(each => each.GetProperty("name").ValueEquals(name)))
        {
            // "earlier" is what reads return for rows that are older than the column. If it is missing, that is null.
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

    /// <summary>Whether every row is indexed under the same value with either definition of the column.</summary>
    internal bool ShowsSameAs(IndexColumn other) =>
        (Type, ShowsNull) == (other.Type, other.ShowsNull) && Otherwise.AsSpan().SequenceEqual(other.Otherwise);

    /// <summary>The column's <see cref="IndexValue"/> in a stored row.</summary>
    /// <param name="json">What the row has under the column's name; empty for nothing.</param>
    public byte[] ValueOf(ReadOnlySpan<byte> json) =>
        !json.IsEmpty && IsValueOfColumn(json) ? IndexValue.OfValid(json) : Otherwise;

    private bool IsValueOfColumn(ReadOnlySpan<byte> json) =>
        (char)json[0] switch
        {
            '"' when Type == StoredTime.Format => StoredTime.Matches(json),
            '"' => Type == "string",
            't' or 'f' => Type == "boolean",
            'n' => ShowsNull,
            '{' or '[' => false,
            _ => Type == "number",
        };
}
