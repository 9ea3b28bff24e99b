using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace RaftCluster.Node.Tables;

/// <summary>Writes what JSON or its readers would change: bytes that are no text, and numbers that JavaScript rounds.</summary>
internal static class ExactJson
{
    /// <summary>Up to this number all whole ones are exact in a double.</summary>
    private const long LongestExact = 1L << 53;

    /// <summary>Writes a row's key as text in <c>key</c>, which programs expect, and beside it as base64 in <c>key64</c> when it is no UTF-8.</summary>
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

    /// <summary>Writes a text as <c>value</c>.</summary>
    public static void WriteText(Utf8JsonWriter json, ReadOnlySpan<byte> text)
    {
        json.WritePropertyName("value"u8);
        JsonText.WriteText(json, text);
    }

    /// <summary>Writes a lease's id under a name; beside it as text when it is one that readers may round.</summary>
    public static void WriteId(Utf8JsonWriter json, string name, long id)
    {
        json.WriteNumber(name, id);
        if (TextOf(id) is { } text)
        {
            json.WriteString($"{name}Text", text);
        }
    }

    /// <summary>An id as text if readers may round it; otherwise null.</summary>
    public static string? TextOf(long id) => id > LongestExact ? id.ToString(CultureInfo.InvariantCulture) : null;

    /// <summary>The members that <see cref="WriteId"/> writes, where JSON is put together as text.</summary>
    public static string OfId(string name, long id) => string.Create(
        CultureInfo.InvariantCulture, $"\"{name}\":{id}{(id > LongestExact ? $",\"{name}Text\":\"{id}\"" : "")}");
}
