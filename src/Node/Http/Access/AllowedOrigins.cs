using System.Collections.Frozen;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Access;

/// <summary>The origins whose pages may use the API and its WebSockets (CORS).</summary>
internal sealed class AllowedOrigins
{
    private readonly FrozenSet<string> _origins;

    private AllowedOrigins(IEnumerable<string> origins) =>
        _origins = origins.ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>The allowed origins of a node; null when it allows none.</summary>
    public static AllowedOrigins? Of(NodeOptions options) =>
        options.AllowedOrigins.IsEmpty ? null : new(options.AllowedOrigins);

    public static bool HasAdmitted(HttpRequest request) =>
        request.Headers.Origin.Count > 0 && request.HttpContext.Features.Get<AllowedOrigins>() is not null;

    /// <summary>Whether a request is the CORS preflight of an allowed origin, which carries no token.</summary>
    public static bool IsPreflight(HttpRequest request) =>
        HttpMethods.IsOptions(request.Method)
        && request.Headers.AccessControlRequestMethod.Count > 0
        && HasAdmitted(request);

    /// <summary>Allows the request that a browser has announced. The browser may cache that for ten minutes.</summary>
    public static ValueTask RespondWithPreflightAsync(Call call)
    {
        var requestHeaders = call.Request.Headers;
        var headers = call.Response.Headers;
        call.SetHeaders(StatusCodes.Status204NoContent, revision: 0);
        headers.AccessControlAllowMethods = "GET, HEAD, PUT, POST, PATCH, DELETE";
        headers.AccessControlMaxAge = "600";

        // Echo the requested headers if they are printable ASCII, because a wildcard would not cover Authorization.
        if (!requestHeaders.AccessControlRequestHeaders.ToString().AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            headers.AccessControlAllowHeaders = requestHeaders.AccessControlRequestHeaders;
        }

        // Chrome asks this before a public page may reach an address in a private network.
        if (requestHeaders.ContainsKey("Access-Control-Request-Private-Network"))
        {
            headers["Access-Control-Allow-Private-Network"] = "true";
        }

        return default;
    }

    /// <summary>
    /// Records whether a request comes from an allowed origin, and adds the headers that let its page read the
    /// response.
    /// </summary>
    public void Admit(HttpContext http)
    {
        var headers = http.Request.Headers;
        // The node's own pages need no CORS, so they are not marked even if their origin is listed. The mark is this
        // object, stored as a feature of the request.
        if (headers.Origin is [{ } origin] && _origins.Contains(origin) && headers["Sec-Fetch-Site"] != "same-origin")
        {
            http.Features.Set(this);
        }

        // The headers are set as late as possible, because a rejection clears those that were set before it.
        http.Response.OnStarting(static state => SetHeaders((HttpContext)state), http);
    }

    private static Task SetHeaders(HttpContext http)
    {
        var headers = http.Response.Headers;
        // The response depends on the origin, so a cache must not serve it to another one.
        if (!headers.Vary.Contains("Origin"))
        {
            headers.Append("Vary", "Origin");
        }

        if (HasAdmitted(http.Request))
        {
            headers.AccessControlAllowOrigin = http.Request.Headers.Origin;
            // A page can't use the mode no-store of fetch without a preflight for each request, so it asks here.
            if (http.Request.Headers.CacheControl.ToString().Contains("no-store", StringComparison.Ordinal))
            {
                CacheHeaders.ForbidStoring(http.Response);
            }

            // A page can read only the response headers that are listed here. The server adds Date later.
            headers.AccessControlExposeHeaders = string.Join(
                ", ",
                headers
                    .Keys.Where(static name => !name.StartsWith("Access-Control-", StringComparison.OrdinalIgnoreCase))
                    .Append("Date")
            );
        }

        return Task.CompletedTask;
    }
}
