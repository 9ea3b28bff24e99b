using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Replica;

/// <summary>A row's columns in order, each with the exact JSON bytes of its value.</summary>
internal sealed class RowJson
{
    private static readonly JsonDocumentOptions _reading = new() { MaxDepth = 1024 };

    private static readonly JsonWriterOptions _writing = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    private readonly OrderedDictionary<string, byte[]> _columns = new(StringComparer.Ordinal);

    /// <summary>Reads a JSON object; null is an empty one.</summary>
    public RowJson(byte[]? json)
    {
        using var row = json is null ? null : Parse(json);
        foreach (var member in row?.RootElement.EnumerateObject() ?? [])
        {
            _columns[member.Name] = BytesOf(member.Value);
        }
    }

    public IEnumerable<string> Names => _columns.Keys;

    /// <summary>A column's value as JSON; null if the column is absent.</summary>
    public byte[]? this[string name]
    {
        get => _columns.GetValueOrDefault(name);
        set
        {
            if (value is null)
            {
                _columns.Remove(name);
            }
            else
            {
                _columns[name] = value;
            }
        }
    }

    public static JsonDocument Parse(byte[] json) => JsonDocument.Parse(json, _reading);

    public static byte[] BytesOf(JsonElement json) => JsonMarshal.GetRawUtf8Value(json).ToArray();

    public static byte[] Write(Action<Utf8JsonWriter> write)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(bytes, _writing))
        {
            write(json);
        }

        return bytes.WrittenSpan.ToArray();
    }

    /// <summary>Reads an object as this library writes it: without indentation, or escapes of letters.</summary>
    public static RowJson Respelled(byte[] json)
    {
        using var parsed = Parse(json);
        return new RowJson(Write(parsed.RootElement.WriteTo));
    }

    /// <summary>The columns whose bytes differ from those in another row, or that only one of the two has.</summary>
    public List<string> Differences(RowJson other) =>
        [
            .. Names
                .Union(other.Names, StringComparer.Ordinal)
                .Where(name => !this[name].AsSpan().SequenceEqual(other[name])),
        ];

    /// <summary>Copies some columns from another row, and removes those of them that the other row lacks.</summary>
    public RowJson CopyColumns(IEnumerable<string> names, RowJson from)
    {
        foreach (var name in names)
        {
            this[name] = from[name];
        }

        return this;
    }

    public byte[] ToBytes() =>
        Write(json =>
        {
            json.WriteStartObject();
            foreach (var (name, value) in _columns)
            {
                json.WritePropertyName(name);
                json.WriteRawValue(value, skipInputValidation: true);
            }

            json.WriteEndObject();
        });
}
