using System.Text.Json;
using Microsoft.Net.Http.Headers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http;

/// <summary>A request's body that is JSON, read whole and checked.</summary>
/// <param name="Body">The bytes as they came.</param>
/// <param name="Document">What they say.</param>
internal sealed record JsonRequest(byte[] Body, JsonDocument Document) : IDisposable
{
    /// <summary>What is taken as JSON. The form is what curl calls a body whose type nobody stated.</summary>
    public static readonly string[] Types = ["application/json", "application/x-www-form-urlencoded"];

    /// <summary>What is taken as something to merge.</summary>
    public static readonly string[] PatchTypes = ["application/merge-patch+json", "application/json"];

    /// <summary>How its text may be written: as JSON always is, and as what people save says of itself.</summary>
    private static readonly string[] _charsets = ["utf-8", "utf8", "us-ascii", "utf-16", "utf-16le", "utf-16be", "utf-32"];

    /// <summary>The JSON.</summary>
    public JsonElement Json => Document.RootElement;

    /// <summary>Reads a request's body.</summary>
    /// <param name="call">The request.</param>
    /// <param name="most">The most bytes it may have.</param>
    /// <param name="types">The media types it may have; the first may be left out unless it must be stated.</param>
    /// <param name="mustState">Whether the media type must be stated.</param>
    public static async ValueTask<(Problem? Problem, JsonRequest? Request)> ReadAsync(
        Call call, int most, string[] types, bool mustState = false)
    {
        if (CheckType(call.Request, types, mustState) is { } wrong)
        {
            return (wrong, null);
        }

        var (problem, body) = await RequestBody.ReadJsonAsync(call, most);
        if (problem is not null)
        {
            return (problem, null);
        }

        return StrictJson.Check(body) is { } fault
            ? (Refusals.OfInput(fault), null)
            : (null, new JsonRequest(body, JsonDocument.Parse(body, StrictJson.Options)));
    }

    /// <inheritdoc/>
    public void Dispose() => Document.Dispose();

    private static Problem? CheckType(HttpRequest request, string[] types, bool mustState)
    {
        var stated = request.ContentType;
        var isTaken = string.IsNullOrEmpty(stated) && !mustState;
        if (MediaTypeHeaderValue.TryParse(stated, out var type))
        {
            var charset = HeaderUtilities.RemoveQuotes(type.Charset).ToString();
            isTaken = types.Contains(type.MediaType.Value, StringComparer.OrdinalIgnoreCase)
                && (charset.Length == 0 || _charsets.Contains(charset, StringComparer.OrdinalIgnoreCase));
            if (isTaken && charset.Length > 0 && !charset.Equals(_charsets[0], StringComparison.OrdinalIgnoreCase))
            {
                // From here on it is UTF-8, for the leader as well.
                request.ContentType = type.MediaType.Value;
            }
        }

        return isTaken
            ? null
            : new Problem(ProblemCode.UnsupportedMediaType, $"the body must be {types[0]}; nothing was done", "Content-Type");
    }
}
