using System.Text;
using System.Text.Json;
using Microsoft.Net.Http.Headers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>A request's JSON body, read completely and checked to be strict JSON.</summary>
internal sealed record JsonRequest(byte[] Body, JsonDocument Document) : IDisposable
{
    private const string Text = "text/plain";

    /// <summary>
    /// The media types that are accepted as JSON. Without a type, curl labels a body as a form, and fetch as text.
    /// </summary>
    public static readonly string[] Types = ["application/json", "application/x-www-form-urlencoded", Text];

    /// <summary>The media types that are accepted as a merge patch.</summary>
    public static readonly string[] PatchTypes = ["application/merge-patch+json", "application/json"];

    private static readonly string[] _wideCharsets = ["UTF-16", "UTF-16LE", "UTF-16BE", "UTF-32"];

    /// <summary>The accepted character sets: UTF-8, and those in which editors and shells save files.</summary>
    private static readonly string[] _charsets = ["", "UTF-8", "UTF8", "US-ASCII", .. _wideCharsets];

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
                // The body is JSON in UTF-8 now, and is labelled so for a node or site that it is forwarded to.
                if (MediaTypeHeaderValue.TryParse(call.Request.ContentType, out var type))
                {
                    if (type.MediaType.Equals(Text, StringComparison.OrdinalIgnoreCase))
                    {
                        call.Request.ContentType = Types[0];
                    }
                    else if (CharsetOf(type) is not ("" or "UTF-8"))
                    {
                        call.Request.ContentType = type.MediaType.Value;
                    }
                }

                return new JsonRequest(body, JsonDocument.Parse(body, StrictJson.Options));
            }
        }

        await call.RejectAsync(problem);
        return null;
    }

    /// <summary>
    /// Converts a body to UTF-8, by its byte-order mark or else by its charset. Invalid bytes stay, for the parser.
    /// </summary>
    public static byte[] Utf8Of(HttpRequest request, byte[] body)
    {
        // Only UTF-8 begins like this, whatever the charset says.
        if (body is [] or [_] or [> 0 and < 0x80, > 0, ..])
        {
            return body;
        }

        var charset = MediaTypeHeaderValue.TryParse(request.ContentType, out var type) ? CharsetOf(type) : "";
        var stated = _wideCharsets.Contains(charset) ? Encoding.GetEncoding(charset) : null;
        try
        {
            using var text = TextFile.Open(new MemoryStream(body), stated);
            return Encoding.UTF8.GetBytes(text.ReadToEnd());
        }
        catch (DecoderFallbackException)
        {
            return body;
        }
    }

    public void Dispose() => Document.Dispose();

    private static string CharsetOf(MediaTypeHeaderValue type) =>
        HeaderUtilities.RemoveQuotes(type.Charset).ToString().ToUpperInvariant();

    private static Problem? CheckType(HttpRequest request, string[] types, bool requiresType)
    {
        var contentType = request.ContentType;
        var isAccepted = string.IsNullOrEmpty(contentType) && !requiresType;
        if (MediaTypeHeaderValue.TryParse(contentType, out var type))
        {
            isAccepted =
                types.Contains(type.MediaType.Value, StringComparer.OrdinalIgnoreCase)
                && _charsets.Contains(CharsetOf(type));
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
