using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Etcd.Wire;

internal static partial class GatewayJson
{
    private static readonly JsonFormatter _formatter = new(
        JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true)
    );
    private static readonly JsonParser _parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    public static string Format(IMessage message) => _formatter.Format(message);

    /// <summary>
    /// Reads a message. Bytes may be in either alphabet of base64, with or without padding. A 64-bit integer may be a
    /// string or a number.
    /// </summary>
    public static IMessage Parse(string text, MessageDescriptor descriptor)
    {
        // The library reads a number as a double, which would round a lease's id.
        if (LongNumber().IsMatch(text))
        {
            return _parser.Parse(InStandardForm(text, descriptor), descriptor);
        }

        try
        {
            return _parser.Parse(text, descriptor);
        }
        catch (InvalidProtocolBufferException malformed) when (malformed.InnerException is FormatException)
        {
            // The library knows only the standard alphabet, with padding.
            return _parser.Parse(InStandardForm(text, descriptor), descriptor);
        }
    }

    /// <summary>Finds a member whose value may be a number beyond 2^53, which has 16 digits.</summary>
    [GeneratedRegex(@":\s*-?[0-9]{16}")]
    private static partial Regex LongNumber();

    /// <summary>Rewrites a message's JSON with its bytes in standard base64, and 64-bit integers as strings.</summary>
    private static string InStandardForm(string text, MessageDescriptor descriptor)
    {
        using var document = JsonDocument.Parse(text);
        try
        {
            return Encoding.UTF8.GetString(
                JsonText.Write(json => WriteStandard(json, document.RootElement, descriptor, type: null))
            );
        }
        catch (InvalidOperationException invalidUnicode)
        {
            // A string with an unpaired surrogate, such as "\ud800", can't be read as text.
            throw new FormatException(invalidUnicode.Message, invalidUnicode);
        }
    }

    /// <summary>
    /// Copies a JSON value in that form. <paramref name="message"/> is the value's protobuf type, or null if it is no
    /// known message. <paramref name="type"/> is that of the field that it belongs to, or null if it is no known field.
    /// </summary>
    private static void WriteStandard(
        Utf8JsonWriter json,
        JsonElement value,
        MessageDescriptor? message,
        FieldType? type
    )
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.String when type is FieldType.Bytes:
                // Replace the two URL-safe characters, and pad to a multiple of four.
                var text = value.GetString()!.Replace('-', '+').Replace('_', '/');
                json.WriteStringValue(text.PadRight((text.Length + 3) / 4 * 4, '='));
                break;
            case JsonValueKind.Number when type is FieldType.Int64 or FieldType.UInt64 && IsPlainInteger(value):
                json.WriteStringValue(value.GetRawText());
                break;
            case JsonValueKind.Array:
                json.WriteStartArray();
                foreach (var item in value.EnumerateArray())
                {
                    WriteStandard(json, item, message, type);
                }

                json.WriteEndArray();
                break;
            case JsonValueKind.Object when message is not null:
                json.WriteStartObject();
                foreach (var member in value.EnumerateObject())
                {
                    var field = message
                        .Fields.InDeclarationOrder()
                        .FirstOrDefault(known => member.NameEquals(known.Name) || member.NameEquals(known.JsonName));
                    var inner = field?.FieldType == FieldType.Message ? field.MessageType : null;
                    json.WritePropertyName(member.Name);
                    WriteStandard(json, member.Value, inner, field?.FieldType);
                }

                json.WriteEndObject();
                break;
            default:
                json.WriteRawValue(value.GetRawText(), skipInputValidation: true);
                break;
        }
    }

    private static bool IsPlainInteger(JsonElement number) => number.TryGetInt64(out _) || number.TryGetUInt64(out _);
}
