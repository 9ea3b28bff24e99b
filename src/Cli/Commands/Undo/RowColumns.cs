using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>
/// The members of a JSON row. Values keep their text, so numbers keep their digits. A missing member is undefined.
/// </summary>
internal sealed class RowColumns
{
    private readonly OrderedDictionary<string, JsonElement> _values = [];

    internal RowColumns(ReadOnlyMemory<byte>? json = null)
    {
        if (json is { IsEmpty: false } row)
        {
            foreach (var member in JsonElement.Parse(row.Span, new() { MaxDepth = 256 }).EnumerateObject())
            {
                _values[member.Name] = member.Value;
            }
        }
    }

    internal IEnumerable<string> Names => _values.Keys;

    internal JsonElement this[string name]
    {
        get => _values.GetValueOrDefault(name);
        set => _values[name] = value;
    }

    internal static bool AreEqual(JsonElement one, JsonElement other) =>
        one.ValueKind == other.ValueKind
        && (one.ValueKind is JsonValueKind.Undefined || JsonElement.DeepEquals(one, other));

    internal bool Agrees(RowColumns other, string name) => AreEqual(this[name], other[name]);

    /// <summary>Writes a patch that sets every member exactly, whatever the row contains.</summary>
    internal byte[] ToSetSteps()
    {
        var steps = _values.Select(static each =>
            $$"""{"op":"set","path":["{{JsonEncodedText.Encode(each.Key)}}"],"value":{{each.Value.GetRawText()}}}"""
        );
        return Encoding.UTF8.GetBytes($"[{string.Join(',', steps)}]");
    }

    /// <summary>Writes the named members, or all, as an object.</summary>
    internal ReadOnlyMemory<byte> ToJson(IEnumerable<string>? names = null)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        json.WriteStartObject();
        foreach (var name in (names ?? Names).Where(name => this[name].ValueKind is not JsonValueKind.Undefined))
        {
            json.WritePropertyName(name);
            json.WriteRawValue(this[name].GetRawText(), skipInputValidation: true);
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenMemory;
    }
}
