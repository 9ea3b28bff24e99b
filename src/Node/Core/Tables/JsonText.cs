using System.Buffers;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Writes JSON in its stored form: without spaces or needless escapes, and with the original digits of every number.
/// </summary>
internal static class JsonText
{
    private const int SegmentBytes = 64 << 10;

    /// <summary>The length of an escaped UTF-16 code unit: a backslash, <c>u</c> and four hex digits.</summary>
    private const int EscapeLength = 6;

    // A writer and its buffer are several times as large as most rows.
    [ThreadStatic]
    private static (ArrayBufferWriter<byte>? Text, Utf8JsonWriter? Json) _spare;

    public static JsonWriterOptions Options { get; } =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    /// <summary>Serializes one value.</summary>
    public static byte[] Of(JsonElement value) => Write(json => WriteValue(json, value));

    /// <summary>
    /// Writes a string. A long one is written in segments, because the writer rents six times the length of what it
    /// escapes, and the pool keeps that for each thread.
    /// </summary>
    public static void WriteText(Utf8JsonWriter json, ReadOnlySpan<byte> text)
    {
        if (text.Length <= SegmentBytes)
        {
            json.WriteStringValue(text);
            return;
        }

        for (; text.Length > SegmentBytes; text = text[SegmentBytes..])
        {
            json.WriteStringValueSegment(text[..SegmentBytes], isFinalSegment: false);
        }

        json.WriteStringValueSegment(text, isFinalSegment: true);
    }

    /// <summary>Writes a value, and its long texts by <see cref="WriteText"/>.</summary>
    public static void WriteValue(Utf8JsonWriter json, JsonElement value)
    {
        // A short value of any kind takes the default case, and is written in one piece.
        switch (JsonMarshal.GetRawUtf8Value(value).Length > SegmentBytes ? value.ValueKind : JsonValueKind.Undefined)
        {
            case JsonValueKind.Object:
                json.WriteStartObject();
                foreach (var member in value.EnumerateObject())
                {
                    json.WritePropertyName(member.Name);
                    WriteValue(json, member.Value);
                }

                json.WriteEndObject();
                break;
            case JsonValueKind.Array:
                json.WriteStartArray();
                foreach (var element in value.EnumerateArray())
                {
                    WriteValue(json, element);
                }

                json.WriteEndArray();
                break;
            case JsonValueKind.String:
                var raw = JsonMarshal.GetRawUtf8Value(value)[1..^1];
                WriteText(json, raw.Contains((byte)'\\') ? Encoding.UTF8.GetBytes(value.GetString()!) : raw);
                break;
            default:
                value.WriteTo(json);
                break;
        }
    }

    /// <summary>
    /// The same JSON with each emoji as 4 bytes of UTF-8. The writer escapes such a character as a surrogate pair,
    /// which takes 12 bytes.
    /// </summary>
    /// <param name="json">Strict JSON, which has no unpaired surrogates.</param>
    public static byte[] WithoutEscapedPairs(ReadOnlySpan<byte> json)
    {
        var text = new ArrayBufferWriter<byte>(json.Length);
        while (json.IndexOf((byte)'\\') is >= 0 and var at)
        {
            text.Write(json[..at]);
            json = json[at..];
            if (json[1] == 'u' && char.IsHighSurrogate(UnitOf(json)))
            {
                text.Advance(new Rune(UnitOf(json), UnitOf(json[EscapeLength..])).EncodeToUtf8(text.GetSpan(4)));
                json = json[(2 * EscapeLength)..];
            }
            else
            {
                // Any other escape stays. Copy its second byte too, because that may be a backslash itself.
                text.Write(json[..2]);
                json = json[2..];
            }
        }

        text.Write(json);
        return text.WrittenSpan.ToArray();

        static char UnitOf(ReadOnlySpan<byte> escape) =>
            (char)ushort.Parse(escape[2..EscapeLength], NumberStyles.HexNumber, CultureInfo.InvariantCulture);
    }

    /// <summary>Returns the bytes that <paramref name="write"/> writes.</summary>
    public static byte[] Write(Action<Utf8JsonWriter> write)
    {
        var text = _spare.Text ?? new ArrayBufferWriter<byte>(256);
        var json = _spare.Json ?? new Utf8JsonWriter(text, Options);
        _spare = default;
        write(json);
        json.Flush();
        var written = text.WrittenSpan.ToArray();
        if (text.Capacity <= SegmentBytes)
        {
            text.ResetWrittenCount();
            json.Reset();
            _spare = (text, json);
        }

        return written;
    }
}
