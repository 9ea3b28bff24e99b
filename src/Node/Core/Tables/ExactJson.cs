using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Writes values that plain JSON would distort: bytes that are not text, and numbers that JavaScript rounds.
/// </summary>
internal static class ExactJson
{
    /// <summary>All integers up to this one are exact in a double.</summary>
    private const long MaxExactInteger = 1L << 53;

    /// <summary>
    /// Writes a row's key as text in <c>key</c>, which programs expect. If it is not UTF-8, also writes it as base64 in
    /// <c>key64</c>.
    /// </summary>
    public static void WriteKey(Utf8JsonWriter json, ReadOnlySpan<byte> key)
    {
        if (Utf8.IsValid(key))
        {
            json.WriteString("key"u8, key);
        }
        else
        {
            json.WriteString("key"u8, Encoding.UTF8.GetString(key));
            json.WriteBase64String("key64"u8, key);
        }
    }

    public static void WriteText(Utf8JsonWriter json, ReadOnlySpan<byte> text)
    {
        json.WritePropertyName("value"u8);
        JsonText.WriteText(json, text);
    }

    /// <summary>
    /// Writes a lease id as a number. If JavaScript might round it, also writes it as a string, in a second member:
    /// <c>idText</c> for <c>id</c>.
    /// </summary>
    public static void WriteId(Utf8JsonWriter json, string name, long id)
    {
        json.WriteNumber(name, id);
        if (TextOf(id) is { } text)
        {
            json.WriteString($"{name}Text", text);
        }
    }

    /// <summary>An id as text if readers may round it; otherwise null.</summary>
    public static string? TextOf(long id) => id > MaxExactInteger ? id.ToString(CultureInfo.InvariantCulture) : null;

    /// <summary>
    /// The JSON members that <see cref="WriteId"/> writes, such as <c>"id":7</c>, for JSON that is built as a string.
    /// </summary>
    public static string OfId(string name, long id) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"\"{name}\":{id}{(id > MaxExactInteger ? $",\"{name}Text\":\"{id}\"" : "")}"
        );
}
