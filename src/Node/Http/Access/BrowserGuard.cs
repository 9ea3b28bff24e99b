using System.Net;
using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// Blocks requests from other sites' web pages to a node that requires no tokens. A browser lets any page send requests
/// to this machine, and a page whose name briefly resolves to it (DNS rebinding) can read the responses too. So the
/// guard checks <c>Host</c>, and then <c>Sec-Fetch-Site</c> or <c>Origin</c>. Every request passes here first, in any
/// protocol.
/// </summary>
/// <param name="isLocal">
/// Whether the node listens only on loopback, and so knows all names by which it can be reached.
/// </param>
/// <param name="allowedHosts">Further host names from the options; <c>*</c> allows all.</param>
/// <param name="members">Returns the members' current addresses.</param>
internal sealed class BrowserGuard(
    bool isLocal,
    IReadOnlyCollection<string> allowedHosts,
    Func<IEnumerable<Uri>> members
)
{
    private const string FetchSiteHeader = "Sec-Fetch-Site";

#pragma warning disable RS0030 // The machine knows its own name without a lookup.
    private static readonly string[] _machineNames = [Dns.GetHostName(), Dns.GetHostName() + ".local"];
#pragma warning restore RS0030

    /// <summary>
    /// Zones in which no name can be registered. Their names are assigned by this machine or by its container runtime.
    /// </summary>
    private static readonly string[] _privateZones = [".localhost", ".internal"];

    private readonly bool _isAnyHost = !isLocal || allowedHosts.Contains("*");

    /// <summary>The last host that was accepted. It is cached because most requests have the same.</summary>
    private string? _lastAcceptedHost;

    /// <summary>
    /// The guard of a node; null if the node accepts only tokens, which another site's page does not have. Client
    /// certificates need a guard, because a browser presents them for any page.
    /// </summary>
    public static BrowserGuard? Of(NodeOptions options, Func<IEnumerable<Uri>> members) =>
        options.Security switch
        {
            // Without admin tokens, the node requires no token from anybody.
            { Admins: null } => new BrowserGuard(
                IPAddress.IsLoopback(options.HttpEndPoint.Address),
                options.HttpHosts,
                () => members().Append(options.Http)
            ),
            // The node accepts client certificates. Host names need no check: with TLS, DNS rebinding fails because the
            // name does not match the node's certificate.
            { Certificates.Clients: not null } => new BrowserGuard(isLocal: false, options.HttpHosts, members)
            {
                IsForCertificates = true,
            },
            _ => null,
        };

    /// <summary>Whether it checks only callers that authenticate with a certificate.</summary>
    private bool IsForCertificates { get; init; }

    /// <summary>Returns the error for a request that must be blocked; otherwise null.</summary>
    public Problem? Reject(HttpRequest request)
    {
        var headers = request.Headers;
        // A caller that sends a token, or has no certificate, is not authenticated by a certificate.
        if (
            IsForCertificates
            && (headers.Authorization.Count > 0 || request.HttpContext.Connection.ClientCertificate is null)
        )
        {
            return null;
        }

        // gRPC's clients send any text as their host. They are no browsers, which send Origin with every POST.
        var isGrpcClient =
            HttpMethods.IsPost(request.Method)
            && headers.Origin.Count == 0
            && request.ContentType?.StartsWith("application/grpc", StringComparison.Ordinal) == true;
        return (isGrpcClient ? null : RejectUnknownHost(headers.Host.ToString())) ?? RejectForeignPage(request);
    }

    /// <summary>Blocks DNS rebinding, in which a page makes a name of its own resolve to this node.</summary>
    private Problem? RejectUnknownHost(string host)
    {
        if (_isAnyHost || ReferenceEquals(host, _lastAcceptedHost) || host == _lastAcceptedHost)
        {
            return null;
        }

        var name = NameOf(host);
        if (!IsKnown(name))
        {
            return new Problem(
                ProblemCode.ForeignOrigin,
                $"the host name '{name}' is not allowed: a node that requires no token rejects "
                    + "unknown names to prevent DNS rebinding. If the name is yours, such as a "
                    + $"proxy's, start the node with --{OptionName} {name}",
                "Host"
            );
        }

        _lastAcceptedHost = host;
        return null;
    }

    /// <summary>Blocks a request that a browser sends for a page of another origin.</summary>
    private Problem? RejectForeignPage(HttpRequest request)
    {
        var headers = request.Headers;
        // The page's origin is listed in --allow-origin.
        if (AllowedOrigins.HasAdmitted(request))
        {
            return null;
        }

        // The browser sets Sec-Fetch-Site itself, and a page can't forge it. "none" means that the user started the
        // request, as by typing the address.
        if (headers.TryGetValue(FetchSiteHeader, out var site))
        {
            return site.ToString() is "same-origin" or "none" || IsNavigation(request)
                ? null
                : Foreign(FetchSiteHeader, headers.Origin.ToString());
        }

        // Without that header, Origin decides. A client that is no browser sends neither.
        return headers.Origin.Count == 0 || IsSameOrigin(headers, allowedHosts)
            ? null
            : Foreign("Origin", headers.Origin.ToString());
    }

    /// <summary>Rejects a WebSocket of another site's page, also with a token: CORS does not cover sockets.</summary>
    public static Problem? RejectSocket(HttpRequest request, IReadOnlyCollection<string> allowedHosts) =>
        request.Headers.Origin.Count == 0
        || AllowedOrigins.HasAdmitted(request)
        || IsSameOrigin(request.Headers, allowedHosts)
            ? null
            : new(
                ProblemCode.ForeignOrigin,
                "the web page's origin is not listed in this node's --allow-origin",
                "Origin"
            );

    public const string OptionName = "http-hosts";

    /// <summary>
    /// Whether the user followed a link, for example to the console. The linking page can't see the response.
    /// </summary>
    private static bool IsNavigation(HttpRequest request) =>
        HttpMethods.IsGet(request.Method)
        && request.Headers["Sec-Fetch-Mode"] == "navigate"
        && request.Headers["Sec-Fetch-Dest"] == "document";

    /// <summary>
    /// The error for a page of another site. It quotes the origin, unless that is missing or too long.
    /// </summary>
    private static Problem Foreign(string field, string origin) =>
        new(
            ProblemCode.ForeignOrigin,
            $"the web page's origin{(origin.Length is 0 or > 200 ? "" : $" ({origin})")} is not listed in "
                + "--allow-origin, and the request has no token; nothing was done",
            field
        );

    /// <summary>Whether a page's origin is this node, as the browser or a proxy names it.</summary>
    private static bool IsSameOrigin(IHeaderDictionary headers, IReadOnlyCollection<string> allowedHosts) =>
        UrlText.TryParse(headers.Origin.ToString(), out var page)
        && (
            page.Authority.Equals(WithoutDefaultPort(headers.Host.ToString(), page), StringComparison.OrdinalIgnoreCase)
            || page.Authority.Equals(
                WithoutDefaultPort(headers["X-Forwarded-Host"].ToString(), page),
                StringComparison.OrdinalIgnoreCase
            )
            || allowedHosts.Contains(page.IdnHost, StringComparer.OrdinalIgnoreCase)
        );

    private static string WithoutDefaultPort(string host, Uri page) =>
        page.IsDefaultPort && host.EndsWith($":{page.Port}", StringComparison.Ordinal)
            ? host[..host.LastIndexOf(':')]
            : host;

    private static string NameOf(string host) => new HostString(host).Host.TrimEnd('.');

    /// <summary>
    /// Whether a name can only mean this node. An IP address always does, because only names can be rebound. So does a
    /// name without a dot, such as localhost or a container's, because it can't be registered.
    /// </summary>
    private bool IsKnown(string name) =>
        !name.Contains('.', StringComparison.Ordinal)
        || IpText.TryParse(name, out _)
        || _machineNames.Contains(name, StringComparer.OrdinalIgnoreCase)
        || Array.Exists(_privateZones, zone => name.EndsWith(zone, StringComparison.OrdinalIgnoreCase))
        || allowedHosts.Contains(name, StringComparer.OrdinalIgnoreCase)
        || members().Any(member => member.IdnHost.Equals(name, StringComparison.OrdinalIgnoreCase));
}
