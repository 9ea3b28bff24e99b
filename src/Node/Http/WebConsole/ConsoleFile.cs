using System.Collections.Frozen;
using System.Security.Cryptography;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.WebConsole;

/// <summary><c>GET /ui</c> and <c>/ui/{file}</c>: the web console, from files in this assembly.</summary>
/// <param name="Tag">Its entity tag: it changes with the content.</param>
internal sealed record ConsoleFile(byte[] Body, string ContentType, EntityTagHeaderValue Tag)
{
    public const string Root = "/ui/";

    public const string Page = "index.html";

    /// <summary>
    /// The content security policy. The page loads only from this node, runs only its own scripts, and can't create
    /// elements from text, because rows hold untrusted content.
    /// </summary>
    public const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        + "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

    private const string Prefix = "console/";

    private static readonly Lazy<FrozenDictionary<string, ConsoleFile>> _all = new(Load);

    public static FrozenDictionary<string, ConsoleFile> All => _all.Value;

    /// <summary>
    /// Handles the request. The rest of the path is looked up literally as a file's name, so it can't traverse folders.
    /// </summary>
    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        var path = call.Target.Path;
        var name = path.Length <= Root.Length ? Page : path[Root.Length..];
        return All.TryGetValue(name, out var file)
            ? file.WriteResponseAsync(call)
            : call.RejectAsync(
                new Problem(ProblemCode.NoSuchResource, "the console has no such file; its start page is /ui", "path")
            );
    }

    /// <summary>Whether a request is for <c>/</c> and names HTML. Programs accept <c>*/*</c> or JSON.</summary>
    public static bool IsBrowserAtRoot(Call call) =>
        call.Target.Path == "/"
        && !call.IsWrite
        && MediaTypeHeaderValue.TryParseList(call.Request.Headers.Accept, out var accepted)
        && accepted.Any(static type =>
            type.MediaType.Equals("text/html", StringComparison.OrdinalIgnoreCase) && type.Quality is not 0
        );

    public static ValueTask RedirectAsync(Call call)
    {
        call.SetHeaders(StatusCodes.Status302Found, call.Api.Store.Applied.Revision);
        // The URL is relative, so that it keeps a proxy's scheme, host and path.
        call.Response.Headers.Location = "ui";
        call.Response.ContentLength = 0;
        return default;
    }

    private ValueTask WriteResponseAsync(Call call)
    {
        var isUnchanged = MatchesTag(call.Request.Headers.IfNoneMatch);
        call.SetHeaders(
            isUnchanged ? StatusCodes.Status304NotModified : StatusCodes.Status200OK,
            call.Api.Store.Applied.Revision
        );
        var headers = call.Response.Headers;
        headers.ETag = Tag.ToString();
        // The browser revalidates each time, and mostly gets 304. So it never mixes two versions after an upgrade.
        headers.CacheControl = "no-cache";
        headers.ContentSecurityPolicy = Policy;
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
        if (isUnchanged)
        {
            return default;
        }

        call.Response.ContentType = ContentType;
        return call.EndAsync(Body);
    }

    private bool MatchesTag(StringValues ifNoneMatch) =>
        EntityTagHeaderValue.TryParseList(ifNoneMatch, out var tags)
        && tags.Any(tag => tag.Equals(EntityTagHeaderValue.Any) || tag.Compare(Tag, useStrongComparison: false));

    private static FrozenDictionary<string, ConsoleFile> Load()
    {
        var assembly = typeof(ConsoleFile).Assembly;
        return assembly
            .GetManifestResourceNames()
            .Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
            .ToFrozenDictionary(
                name => name[Prefix.Length..],
                name =>
                {
                    using var resource = assembly.GetManifestResourceStream(name)!;
                    var body = new byte[resource.Length];
                    resource.ReadExactly(body);
                    return new ConsoleFile(
                        body,
                        TypeOf(name),
                        new EntityTagHeaderValue($"\"{Convert.ToHexStringLower(SHA256.HashData(body))[..32]}\"")
                    );
                },
                StringComparer.Ordinal
            );
    }

    private static string TypeOf(string name) =>
        Path.GetExtension(name) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".js" => "text/javascript; charset=utf-8",
            ".svg" => "image/svg+xml",
            var other => throw new InvalidOperationException(
                $"the console's file {name} ends in {other}, whose media type is unknown"
            ),
        };
}
