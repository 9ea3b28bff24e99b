using System.Text;
using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>What a query names in a row: a column, or with dots a field inside one.</summary>
/// <param name="Name">The member of the row, in UTF-8.</param>
/// <param name="Column">That member's column; null in a table without columns.</param>
/// <param name="Path">
/// For a name such as <c>address.city</c>, the members to descend into; otherwise empty. If <c>address</c> is a column,
/// that is only <c>city</c>. In a table without columns it is both, and is used only if the row has no member with the
/// whole name <c>address.city</c>.
/// </param>
internal sealed record RowField(byte[] Name, Column? Column, byte[][] Path)
{
    /// <summary>
    /// Finds a name in a definition; null if there is no such column. A name with dots may be a column itself. If it is
    /// not, its first step must be a column that can hold an object.
    /// </summary>
    public static RowField? Locate(string name, TableDefinition definition) =>
        name.Split('.') switch
        {
            [_] when definition.IsFree => new(Encoding.UTF8.GetBytes(name), null, []),
            var steps when definition.IsFree => new(Encoding.UTF8.GetBytes(name), null, Utf8Of(steps)),
            _ when definition.Find(name) is { } column => new(column.Utf8Name, column, []),
            [var first, .. var rest]
                when definition.Find(first) is { } outer && outer.Type.Accepts(JsonValueKind.Object) => new(
                outer.Utf8Name,
                outer,
                Utf8Of(rest)
            ),
            _ => null,
        };

    /// <summary>The JSON that readers see here in a stored row; empty if the row has none.</summary>
    public ReadOnlySpan<byte> ValueIn(ReadOnlySpan<byte> row)
    {
        var value = row[RowFilter.Find(row, Name)];
        if (Column is not null)
        {
            // The row may be older than the column, or have an unfit value that a dropped column has left.
            value = !value.IsEmpty && Column.Shows(value) ? value : Column.ValueInOlderRows;
        }
        else if (value.IsEmpty && Path.Length > 0)
        {
            // No member is called "address.city", so descend from the row itself.
            value = row;
        }
        else
        {
            return value;
        }

        foreach (var step in Path)
        {
            value = value.IsEmpty ? value : value[RowFilter.Find(value, step)];
        }

        return value;
    }

    private static byte[][] Utf8Of(string[] steps) => [.. steps.Select(Encoding.UTF8.GetBytes)];
}
