using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Presents a stored row under its table's current definition. A row from an older definition lacks the columns that
/// were added since, and has those that were removed. It is never rewritten in the store, but reshaped each time it is
/// read.
/// </summary>
/// <remarks>Not thread-safe: it reuses its buffer from row to row.</remarks>
internal sealed class RowShape(TableDefinition definition)
{
    /// <summary>The JSON reader's limit on nesting, a little above what any stored row can have.</summary>
    private const int MaxDepth = StrictJson.MaximumDepth + 8;

    /// <summary>The location of each column's value in the current row; the length is 0 if it is absent.</summary>
    private readonly (int Start, int Length)[] _values = new (int, int)[
        definition.IsFree ? 0 : definition.Columns.Length
    ];

    /// <summary>The maximum bytes by which the defaults of added columns lengthen a row.</summary>
    public long MaxAddedBytes => definition.MaxAddedBytes;

    /// <summary>Returns the row as readers see it.</summary>
    /// <returns>
    /// The same bytes if nothing has to change: the row was written under the current definition, or the table is
    /// free, which means that it defines no columns and accepts any JSON object.
    /// </returns>
    public ReadOnlyMemory<byte> Apply(ReadOnlyMemory<byte> row) =>
        definition.IsFree || LocateColumns(row.Span) ? row : Rewrite(row);

    /// <summary>Finds the columns.</summary>
    /// <returns>Whether the row has all of them, in order, and nothing else.</returns>
    private bool LocateColumns(ReadOnlySpan<byte> row)
    {
        Array.Clear(_values);
        var isSame = true;
        var next = 0;
        var reader = new Utf8JsonReader(row, new JsonReaderOptions { MaxDepth = MaxDepth });
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            // Usually the members are in the definition's order, which saves the lookup by name. That lookup gives -1
            // for a column that was dropped.
            var at =
                next < _values.Length && reader.ValueTextEquals(definition.Columns[next].Utf8Name)
                    ? next
                    : definition.IndexOf(reader.GetString()!);
            isSame &= at == next;
            next++;
            reader.Read();
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (at >= 0 && definition.Columns[at].Shows(row[start..(int)reader.BytesConsumed]))
            {
                _values[at] = (start, (int)reader.BytesConsumed - start);
            }
            else
            {
                isSame = false;
            }
        }

        return isSame && next == _values.Length;
    }

    /// <summary>
    /// Builds the row from the located values. A column without one gets the default that it had when it was added, or
    /// null.
    /// </summary>
    private byte[] Rewrite(ReadOnlyMemory<byte> row) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            for (var at = 0; at < _values.Length; at++)
            {
                var column = definition.Columns[at];
                var (start, length) = _values[at];
                json.WritePropertyName(column.Utf8Name);
                json.WriteRawValue(
                    length > 0 ? row.Span.Slice(start, length) : column.ValueInOlderRows ?? "null"u8,
                    skipInputValidation: true
                );
            }

            json.WriteEndObject();
        });
}
