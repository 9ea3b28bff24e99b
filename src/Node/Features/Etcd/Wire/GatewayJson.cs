using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>Formats and parses protobuf messages in the format of etcd's JSON gateway.</summary>
internal static class GatewayJson
{
    private static readonly JsonFormatter _formatter = new(
        JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true)
    );
    private static readonly JsonParser _parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    /// <summary>Writes a message.</summary>
    public static string Format(IMessage message) => _formatter.Format(message);

    /// <summary>Reads a message. Bytes may be in either alphabet of base64, with or without padding.</summary>
    public static IMessage Parse(string text, MessageDescriptor descriptor)
    {
        try
        {
            return _parser.Parse(text, descriptor);
        }
        catch (InvalidProtocolBufferException malformed) when (malformed.InnerException is FormatException)
        {
            // The library knows only the standard alphabet, with padding.
            return _parser.Parse(WithStandardBase64(text, descriptor), descriptor);
        }
    }

    /// <summary>Rewrites a message's JSON so that all its <c>bytes</c> fields are in standard base64.</summary>
    private static string WithStandardBase64(string text, MessageDescriptor descriptor)
    {
        using var document = JsonDocument.Parse(text);
        try
        {
            return Encoding.UTF8.GetString(
                JsonText.Write(json => WriteStandard(json, document.RootElement, descriptor, isBytes: false))
            );
        }
        catch (InvalidOperationException invalidUnicode)
        {
            // A string with an unpaired surrogate, such as "\ud800", can't be read as text.
            throw new FormatException(invalidUnicode.Message, invalidUnicode);
        }
    }

    /// <summary>
    /// Copies a JSON value, and converts the base64 in it. <paramref name="message"/> is the value's protobuf type, or
    /// null if it is no known message. <paramref name="isBytes"/> says that the value belongs to a <c>bytes</c> field.
    /// </summary>
    private static void WriteStandard(Utf8JsonWriter json, JsonElement value, MessageDescriptor? message, bool isBytes)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.String when isBytes:
                // Replace the two URL-safe characters, and pad to a multiple of four.
                var text = value.GetString()!.Replace('-', '+').Replace('_', '/');
                json.WriteStringValue(text.PadRight((text.Length + 3) / 4 * 4, '='));
                break;
            case JsonValueKind.Array:
                json.WriteStartArray();
                foreach (var item in value.EnumerateArray())
                {
                    WriteStandard(json, item, message, isBytes);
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
                    WriteStandard(json, member.Value, inner, field?.FieldType == FieldType.Bytes);
                }

                json.WriteEndObject();
                break;
            default:
                json.WriteRawValue(value.GetRawText(), skipInputValidation: true);
                break;
        }
    }
}
