using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Configuration;

/// <summary>The settings in a row.</summary>
/// <param name="Values">The settings by their paths.</param>
/// <param name="IsText">Whether the row is one plain value, and no JSON document.</param>
internal sealed record RowSettings(Dictionary<string, string?> Values, bool IsText)
{
    /// <summary>Why the row may not mean what its author intended; null if nothing suggests that.</summary>
    public string? Doubt { get; set; }
}

/// <summary>Converts a row to settings: one for plain text, and many for a JSON document.</summary>
internal static class RowReader
{
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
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
    /// <exception cref="FormatException">The row is no text, or broken JSON.</exception>
    internal static RowSettings Read(string path, RowValue row, bool isText = false)
    {
        var text = Text(row.Value);
        string? doubt = null;

        // The row of the prefix itself has no path for a plain value. For other rows, the text or its type decides.
        var mustBeJson =
            path.Length == 0
            || JsonHeuristics.BeginsAsJson(text)
            || row.ContentType?.Contains("json", StringComparison.OrdinalIgnoreCase) == true;
        var resemblesJson = JsonHeuristics.ResemblesJson(text);
        if (!isText && (mustBeJson || resemblesJson || JsonHeuristics.MayBeJson(text)))
        {
            try
            {
                return Document(path, text);
            }
            catch (Exception broken) when (broken is JsonException or InvalidOperationException)
            {
                // A text that only starts with a bracket, such as "{0} items", is used as a plain value below.
                if (mustBeJson)
                {
                    throw new FormatException($"It is not JSON: {broken.Message}", broken);
                }

                doubt = resemblesJson ? $"It resembles JSON, but is not: {broken.Message}" : null;
            }
        }

        // Drop one final line end, which an editor or echo has usually added.
        var value = text.EndsWith("\r\n", StringComparison.Ordinal) ? text[..^2] : WithoutLineEnd(text);
        return new RowSettings(new() { [path] = value }, IsText: true) { Doubt = doubt };
    }

    private static string WithoutLineEnd(string text) => text.EndsWith('\n') ? text[..^1] : text;

    /// <summary>Decodes UTF-8, or UTF-16 if the bytes start with its byte order mark.</summary>
    private static string Text(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return bytes.Span switch
            {
                [0xEF, 0xBB, 0xBF, .. var rest] => _strict.GetString(rest),
                [0xFF, 0xFE, .. var rest] => Encoding.Unicode.GetString(rest),
                [0xFE, 0xFF, .. var rest] => Encoding.BigEndianUnicode.GetString(rest),
                var all => _strict.GetString(all),
            };
        }
        catch (DecoderFallbackException broken)
        {
            throw new FormatException("It is not valid UTF-8 text.", broken);
        }
    }

    private static RowSettings Document(string path, string text)
    {
        using var document = JsonDocument.Parse(text, _lenient);
        if (path.Length == 0 && document.RootElement.ValueKind != JsonValueKind.Object)
        {
            throw new FormatException("The row whose key equals the prefix must be a JSON object.");
        }

        var settings = new RowSettings(new(StringComparer.OrdinalIgnoreCase), IsText: false);
        Add(settings, path, document.RootElement);
        return settings;
    }

    /// <summary>Gives each value the path and the text that it would have in appsettings.json.</summary>
    private static void Add(RowSettings settings, string path, JsonElement element)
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

    private static void Set(RowSettings settings, string path, string? value)
    {
        if (settings.Values.TryGetValue(path, out var earlier) && earlier != value)
        {
            settings.Doubt ??= $"It has two values for '{path}'.";
        }

        settings.Values[path] = value;
    }
}
