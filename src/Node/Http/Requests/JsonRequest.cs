using System.Text.Json;
using Microsoft.Net.Http.Headers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>A request's JSON body, read completely and checked to be strict JSON.</summary>
internal sealed record JsonRequest(byte[] Body, JsonDocument Document) : IDisposable
{
    /// <summary>
    /// The media types that are accepted as JSON. curl labels a body as a form when no type is given.
    /// </summary>
    public static readonly string[] Types = ["application/json", "application/x-www-form-urlencoded"];

    /// <summary>The media types that are accepted as a merge patch.</summary>
    public static readonly string[] PatchTypes = ["application/merge-patch+json", "application/json"];

    /// <summary>The accepted character sets: UTF-8, and those in which editors and shells save files.</summary>
    private static readonly string[] _charsets =
    [
        "utf-8",
        "utf8",
        "us-ascii",
        "utf-16",
        "utf-16le",
        "utf-16be",
        "utf-32",
    ];

    public JsonElement Json => Document.RootElement;

    /// <summary>Reads a request's body, or sends the rejection and returns null.</summary>
    /// <param name="problem">An error in the path, query or headers. It is sent without reading the body.</param>
    /// <param name="max">The maximum length, in bytes.</param>
    /// <param name="types">The accepted media types; null for <see cref="Types"/>.</param>
    public static async ValueTask<JsonRequest?> ReadOrRejectAsync(
        Call call,
        Problem? problem,
        int max,
        string[]? types = null,
        bool requiresType = false
    )
    {
        problem ??= CheckType(call.Request, types ?? Types, requiresType);
        if (problem is null)
        {
            (problem, var body) = await RequestBody.ReadJsonAsync(call, max);
            problem ??= StrictJson.Check(body) is { } fault ? Rejections.OfInput(fault) : null;
            if (problem is null)
            {
                return new JsonRequest(body, JsonDocument.Parse(body, StrictJson.Options));
            }
        }

        await call.RejectAsync(problem);
        return null;
    }

    public void Dispose() => Document.Dispose();

    private static Problem? CheckType(HttpRequest request, string[] types, bool requiresType)
    {
        var contentType = request.ContentType;
        var isAccepted = string.IsNullOrEmpty(contentType) && !requiresType;
        if (MediaTypeHeaderValue.TryParse(contentType, out var type))
        {
            var charset = HeaderUtilities.RemoveQuotes(type.Charset).ToString();
            isAccepted =
                types.Contains(type.MediaType.Value, StringComparer.OrdinalIgnoreCase)
                && (charset.Length == 0 || _charsets.Contains(charset, StringComparer.OrdinalIgnoreCase));
            if (isAccepted && charset.Length > 0 && !charset.Equals(_charsets[0], StringComparison.OrdinalIgnoreCase))
            {
                // ReadJsonAsync converts the body to UTF-8. Drop the charset, which would be wrong if the converted
                // body is forwarded to the leader.
                request.ContentType = type.MediaType.Value;
            }
        }

        return isAccepted
            ? null
            : new Problem(
                ProblemCode.UnsupportedMediaType,
                $"the body must be {types[0]}; nothing was done",
                "Content-Type"
            );
    }
}
