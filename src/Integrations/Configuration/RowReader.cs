using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Configuration;

/// <summary>Converts a row to settings: one for plain text, and many for a JSON document.</summary>
internal static class RowReader
{
    // It must have a preamble. Otherwise a reader that finds the mark switches to a decoder that hides invalid bytes.
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: true,
        throwOnInvalidBytes: true
    );

    private static readonly JsonDocumentOptions _lenient = new()
    {
        CommentHandling = JsonCommentHandling.Skip,
        AllowTrailingCommas = true,
    };

    /// <summary>
    /// Returns a row's configuration path: under the prefix config/app, the key config/app/Mail/Port has the path
    /// Mail:Port, and the key config/app the empty path. Null for a key that only shares the prefix, such as
    /// config/apple.
    /// </summary>
    internal static string? PathOf(string prefix, string key) =>
        key.Length == prefix.Length || prefix[^1] is '/' or ':' || key[prefix.Length] == '/'
            ? string.Join(':', key[prefix.Length..].Split('/', StringSplitOptions.RemoveEmptyEntries))
            : null;

    /// <summary>Whether a row only represents a folder, as in Consul's exports.</summary>
    internal static bool IsFolder(string key, RowValue row) => key.EndsWith('/') && row.Value.IsEmpty;

    /// <summary>Returns the settings in a row, by their paths.</summary>
    /// <param name="path">The row's path.</param>
    /// <param name="row">Its value.</param>
    /// <param name="isText">Whether the application has declared it as plain text.</param>
    /// <param name="wasDocument">Whether its last good value was a JSON object or array.</param>
    /// <exception cref="FormatException">The row is no text, or broken JSON.</exception>
    internal static Dictionary<string, string?> Read(string path, RowValue row, bool isText, bool wasDocument)
    {
        var text = Text(row.Value);

        // The row of the prefix itself has no path for a plain value. For other rows, the text or its type decides.
        var mustBeJson =
            path.Length == 0
            || JsonHeuristics.BeginsAsJson(text)
            || row.ContentType?.Contains("json", StringComparison.OrdinalIgnoreCase) == true;
        if (!isText && (mustBeJson || JsonHeuristics.MayBeJson(text)))
        {
            try
            {
                return Document(path, text);
            }
            catch (Exception broken) when (broken is JsonException or InvalidOperationException)
            {
                // A text that only starts with a bracket, such as "{0} items", is used as a plain value below. In place
                // of a document it is a typo, which would remove all the document's settings.
                if (mustBeJson || wasDocument)
                {
                    throw new FormatException($"It is not JSON: {broken.Message}", broken);
                }
            }
        }

        // Drop one final line end, which an editor or echo has usually added.
        return new() { [path] = text.EndsWith("\r\n", StringComparison.Ordinal) ? text[..^2] : WithoutLineEnd(text) };
    }

    private static string WithoutLineEnd(string text) => text.EndsWith('\n') ? text[..^1] : text;

    /// <summary>Decodes UTF-8, or UTF-16 if the bytes start with its byte order mark.</summary>
    private static string Text(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            using var text = new StreamReader(new MemoryStream(bytes.ToArray()), _strict);
            return text.ReadToEnd();
        }
        catch (DecoderFallbackException broken)
        {
            throw new FormatException("It is not valid UTF-8 text.", broken);
        }
    }

    private static Dictionary<string, string?> Document(string path, string text)
    {
        using var document = JsonDocument.Parse(text, _lenient);
        if (path.Length == 0 && document.RootElement.ValueKind != JsonValueKind.Object)
        {
            throw new FormatException("The row whose key equals the prefix must be a JSON object.");
        }

        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        Add(settings, path, document.RootElement);
        return settings;
    }

    /// <summary>Gives each value the path and the text that it would have in appsettings.json.</summary>
    private static void Add(Dictionary<string, string?> settings, string path, JsonElement element)
    {
        var below = path.Length == 0 ? "" : $"{path}:";
        switch (element.ValueKind)
        {
            case JsonValueKind.Object:
                foreach (var member in element.EnumerateObject())
                {
                    Add(settings, below + member.Name, member.Value);
                }

                break;
            case JsonValueKind.Array when element.GetArrayLength() == 0:
                Set(settings, path, "");
                break;
            case JsonValueKind.Array:
                // Null marks the path as an array, so that it replaces an array of another row instead of merging.
                Set(settings, path, null);
                foreach (var (index, item) in element.EnumerateArray().Index())
                {
                    Add(settings, $"{below}{index}", item);
                }

                break;
            default:
                Set(settings, path, element.ValueKind == JsonValueKind.Null ? null : element.ToString());
                break;
        }
    }

    private static void Set(Dictionary<string, string?> settings, string path, string? value)
    {
        if (!settings.TryAdd(path, value) && settings[path] != value)
        {
            throw new FormatException($"It has two values for '{path}'.");
        }
    }
}
