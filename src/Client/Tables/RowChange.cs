using System.Buffers;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// A change to one column of a row, in a table without a leader whose conflicts are merged column by column. Concurrent
/// changes by several writers all take effect.
/// </summary>
public sealed class RowChange
{
    private readonly string _operation;
    private readonly string _column;
    private readonly Action<Utf8JsonWriter> _writeValue;

    private RowChange(string operation, string column, Action<Utf8JsonWriter> writeValue)
    {
        ArgumentException.ThrowIfNullOrEmpty(column);
        _operation = operation;
        _column = column;
        _writeValue = writeValue;
    }

    /// <summary>Adds to a <see cref="ColumnMerge.Sum"/> column.</summary>
    /// <param name="column">The column.</param>
    /// <param name="by">The amount, which may be negative.</param>
    public static RowChange Add(string column, decimal by = 1) =>
        new("add", column, json => json.WriteNumber("by", by));

    /// <summary>Adds a string to a <see cref="ColumnMerge.Set"/> column.</summary>
    /// <param name="column">The column.</param>
    /// <param name="element">The element.</param>
    public static RowChange AddElement(string column, string element) =>
        new("addElement", column, json => json.WriteString("value", element));

    /// <summary>Adds any JSON value to a <see cref="ColumnMerge.Set"/> column.</summary>
    /// <inheritdoc cref="AddElement(string, string)"/>
    public static RowChange AddElement(string column, JsonElement element) =>
        new("addElement", column, Value(element.Clone()));

    /// <summary>Removes a string from a <see cref="ColumnMerge.Set"/> column.</summary>
    /// <inheritdoc cref="AddElement(string, string)"/>
    public static RowChange RemoveElement(string column, string element) =>
        new("removeElement", column, json => json.WriteString("value", element));

    /// <summary>Removes any JSON value from a <see cref="ColumnMerge.Set"/> column.</summary>
    /// <inheritdoc cref="AddElement(string, string)"/>
    public static RowChange RemoveElement(string column, JsonElement element) =>
        new("removeElement", column, Value(element.Clone()));

    internal static ReadOnlyMemory<byte> ToJson(IEnumerable<RowChange> changes)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes))
        {
            json.WriteStartArray();
            foreach (var change in changes)
            {
                json.WriteStartObject();
                json.WriteString("op", change._operation);
                json.WriteString("column", change._column);
                change._writeValue(json);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        }

        return bytes.WrittenMemory;
    }

    private static Action<Utf8JsonWriter> Value(JsonElement element) =>
        json =>
        {
            json.WritePropertyName("value");
            element.WriteTo(json);
        };
}
