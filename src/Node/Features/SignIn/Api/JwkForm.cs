using System.Buffers.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// Brings a key into the form of RFC 7518, in which it is checked and stored. .NET writes the members that a key lacks
/// as empty or null. Some providers write a coordinate as an integer, with a sign byte or without its leading zeros.
/// </summary>
internal static class JwkForm
{
    public static JsonElement Of(JsonElement jwk) =>
        jwk.ValueKind == JsonValueKind.Object ? JsonElement.Parse(JsonText.Write(json => Write(json, jwk))) : jwk;

    /// <summary>Copies a JWKS, with each key in that form.</summary>
    public static void WriteSet(Utf8JsonWriter json, JsonElement set)
    {
        json.WriteStartObject();
        foreach (var member in set.EnumerateObject())
        {
            if (member.NameEquals("keys"))
            {
                json.WriteStartArray("keys");
                member.Value.EnumerateArray().ToList().ForEach(jwk => Of(jwk).WriteTo(json));
                json.WriteEndArray();
            }
            else
            {
                member.WriteTo(json);
            }
        }

        json.WriteEndObject();
    }

    private static void Write(Utf8JsonWriter json, JsonElement jwk)
    {
        json.WriteStartObject();
        foreach (var member in jwk.EnumerateObject().Where(static member => !IsEmpty(member.Value)))
        {
            if (member.Name is "x" or "y" && CoordinateOf(jwk.Text(member.Name), jwk.Text("crv")) is { } coordinate)
            {
                json.WriteString(member.Name, coordinate);
            }
            else
            {
                member.WriteTo(json);
            }
        }

        json.WriteEndObject();
    }

    private static bool IsEmpty(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Null => true,
            JsonValueKind.String => value.ValueEquals(""),
            JsonValueKind.Array => value.GetArrayLength() == 0,
            _ => false,
        };

    /// <summary>A coordinate in its curve's length; null if it is invalid, or the curve is not supported.</summary>
    private static string? CoordinateOf(string? text, string? curve)
    {
        var length = curve switch
        {
            "P-256" => 32,
            "P-384" => 48,
            "P-521" => 66,
            _ => 0,
        };
        if (length == 0 || text is null || !Base64Url.IsValid(text))
        {
            return null;
        }

        byte[] number = [.. Base64Url.DecodeFromChars(text).SkipWhile(static digit => digit == 0)];
        if (number.Length > length)
        {
            return null;
        }

        var padded = new byte[length];
        number.CopyTo(padded, length - number.Length);
        return Base64Url.EncodeToString(padded);
    }
}
