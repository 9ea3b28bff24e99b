using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>A row in a list. It has setters, because the serializer boxes a long constructor's arguments.</summary>
internal sealed class RangeItem
{
    public string? Key { get; set; }

    public byte[]? Key64 { get; set; }

    public bool Folder { get; set; }

    public ListedValue Value { get; set; }

    public byte[]? Value64 { get; set; }

    public string? ContentType { get; set; }

    public long Revision { get; set; }

    public long? Created { get; set; }

    public long Version { get; set; }

    public long? Lease { get; set; }

    public long? TtlMs { get; set; }

    public int? Conflicts { get; set; }

    /// <summary>Reads a part of a response, and returns it with the bytes for <see cref="ToRow"/>.</summary>
    internal static (T Body, byte[] Json) Read<T>(JsonElement part, JsonTypeInfo<T> type)
    {
        var json = JsonMarshal.GetRawUtf8Value(part).ToArray();
        return (JsonSerializer.Deserialize(json, type)!, json);
    }

    /// <summary>Makes the row, given the bytes from which this item was deserialized.</summary>
    internal Row ToRow(byte[] json) =>
        new(
            Key64 is null ? Key! : KeyText.Of(Key64),
            Value64 ?? Value.BytesIn(json),
            ContentType,
            Revision,
            Version,
            Created
        )
        {
            IsFolder = Folder,
            Lease = Lease,
            Conflicts = Conflicts ?? 0,
            TimeLeft = TtlMs is { } left ? TimeSpan.FromMilliseconds(left) : null,
        };
}

/// <summary>
/// The value of a listed row: a JSON string for <c>kv</c>, and the JSON object itself for another table. It is absent
/// if only keys were requested. Only its position is noted, so that no document is built for each row.
/// </summary>
[JsonConverter(typeof(ListedValueConverter))]
internal readonly record struct ListedValue(Range Position, byte[]? Unescaped = null)
{
    /// <summary>The value, given the bytes from which it was deserialized.</summary>
    internal byte[] BytesIn(byte[] json) => Unescaped ?? json[Position];
}

internal sealed class ListedValueConverter : JsonConverter<ListedValue>
{
    public override ListedValue Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        var end = (int)reader.BytesConsumed;
        return reader.TokenType switch
        {
            JsonTokenType.Null => default,
            JsonTokenType.String when reader.ValueIsEscaped => new(
                default,
                Encoding.UTF8.GetBytes(reader.GetString()!)
            ),
            JsonTokenType.String => new((start + 1)..(end - 1)),
            _ => new(start..end),
        };
    }

    public override void Write(Utf8JsonWriter writer, ListedValue value, JsonSerializerOptions options) =>
        throw new NotSupportedException();
}
