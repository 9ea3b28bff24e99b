using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A set of column filters, all of which a row must pass.</summary>
internal sealed class RowFilter
{
    // Operand is the JSON to compare with. Text is the same as a JSON string, for a column of any type; else empty.
    private readonly List<(
        byte[] Column,
        Comparison Comparison,
        ReadOnlyMemory<byte> Operand,
        ReadOnlyMemory<byte> Text
    )> _filters = [];

    private static readonly byte[] _null = "null"u8.ToArray();

    private RowFilter() { }

    /// <summary>Binds filters to a table's definition.</summary>
    /// <returns>The validation error; null if there is none.</returns>
    public static ValidationError? Bind(IEnumerable<Where> wheres, TableDefinition definition, out RowFilter filter)
    {
        filter = new RowFilter();
        foreach (var where in wheres)
        {
            if (where.Bind(definition, out var operand, out var text) is { } error)
            {
                return error;
            }

            filter._filters.Add((Encoding.UTF8.GetBytes(where.Column), where.Comparison, operand, text));
        }

        return null;
    }

    /// <summary>Whether a row passes. A missing member counts as null.</summary>
    /// <param name="row">The row's JSON object, as readers see it.</param>
    public bool Accepts(ReadOnlyMemory<byte> row)
    {
        foreach (var (column, comparison, operand, text) in _filters)
        {
            var member = Member(row, column);
            // In a column of any type, a string is compared with the operand as text, and other values with it as JSON.
            var comparesAsText = !text.IsEmpty && member.Span[0] == '"';
            if (!JsonValues.Holds(member, comparison, comparesAsText ? text : operand))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>The JSON of a row's member; the JSON text <c>null</c> when the row lacks it.</summary>
    public static ReadOnlyMemory<byte> Member(ReadOnlyMemory<byte> row, ReadOnlySpan<byte> name)
    {
        // The depth has the same margin as in the parser that accepted the row. The first read passes the opening
        // brace.
        var reader = new Utf8JsonReader(row.Span, new JsonReaderOptions { MaxDepth = StrictJson.MaximumDepth + 8 });
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isMatch = reader.ValueTextEquals(name);
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (isMatch)
            {
                return row[start..(int)reader.BytesConsumed];
            }
        }

        return _null;
    }
}
