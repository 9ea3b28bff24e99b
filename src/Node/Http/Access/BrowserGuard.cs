using System.Net;
using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// Keeps other sites' pages away from a node that asks nobody for a token. A browser lets any page send requests to this machine, and
/// a page whose own name leads here for a moment (DNS rebinding) read the answers, too. Every request passes here first, whatever it speaks.
/// </summary>
/// <param name="isLocal">Whether the node listens on loopback alone: then it knows all names by which it can be meant.</param>
/// <param name="stated">The names that were stated besides; <c>*</c> stands for all.</param>
/// <param name="members">The members' addresses as they are now.</param>
internal sealed class BrowserGuard(bool isLocal, IReadOnlyCollection<string> stated, Func<IEnumerable<Uri>> members)
{
    private const string Site = "Sec-Fetch-Site";

    private static readonly string[] _own = [Dns.GetHostName(), Dns.GetHostName() + ".local"];

    /// <summary>Zones in which nobody can register a name: what is in them was named by this machine, or by what runs its containers.</summary>
    private static readonly string[] _private = [".localhost", ".internal"];

    private readonly bool _isAnyHost = !isLocal || stated.Contains("*");

    /// <summary>The host that was found to be sound last, as it came: mostly all requests have the same.</summary>
    private string? _sound;

    /// <summary>
    /// The guard of a node; null when it asks for tokens, which no page of another site has. A certificate the browser shows for any page.
    /// </summary>
    public static BrowserGuard? Of(NodeOptions options, Func<IEnumerable<Uri>> members) => options.Security switch
    {
        { Admins: null } => new BrowserGuard(IPAddress.IsLoopback(options.HttpEndPoint.Address), options.HttpHosts, () => members().Append(options.Http)),
        // Behind TLS a name that was led here is not the certificate's.
        { Certificates.Clients: not null } => new BrowserGuard(isLocal: false, options.HttpHosts, members) { IsForCertificates = true },
        _ => null,
    };

    /// <summary>Whether it is only for who is known by a certificate.</summary>
    private bool IsForCertificates { get; init; }

    /// <summary>Why a request is not answered; null when it is.</summary>
    public Problem? Refuse(HttpRequest request)
    {
        var headers = request.Headers;
        if (IsForCertificates && (headers.Authorization.Count > 0 || request.HttpContext.Connection.ClientCertificate is null))
        {
            return null;
        }

        var host = headers.Host.ToString();
        if (!_isAnyHost && !ReferenceEquals(host, _sound) && host != _sound)
        {
            if (!IsKnown(NameOf(host)))
            {
                return new Problem(
                    ProblemCode.ForeignOrigin,
                    $"this node, which requires no token, is not known as '{NameOf(host)}': a web page may have led a name of its own here. "
                    + $"If the name is yours, such as a proxy's, state it: --{OptionName} {NameOf(host)}",
                    "Host");
            }

            _sound = host;
        }

        if (AllowedOrigins.HasAdmitted(request))
        {
            return null;
        }

        // A browser that says how page and node stand to each other can't be made to say it wrongly by the page.
        if (headers.TryGetValue(Site, out var site))
        {
            return site.ToString() is "same-origin" or "none" || IsOpenedByItself(request) ? null : Foreign(Site, headers.Origin.ToString());
        }

        return headers.Origin.Count == 0 || IsOwn(headers, stated)
            ? null
            : Foreign("Origin", headers.Origin.ToString());
    }

    /// <summary>Refuses a WebSocket of another site's page, also with a token: CORS does not cover sockets.</summary>
    public static Problem? RefuseSocket(HttpRequest request, IReadOnlyCollection<string> stated) =>
        request.Headers.Origin.Count == 0 || AllowedOrigins.HasAdmitted(request) || IsOwn(request.Headers, stated)
            ? null
            : new(ProblemCode.ForeignOrigin, "the page's origin is not among the node's --allow-origin", "Origin");

    /// <summary>What the option is called that names more hosts.</summary>
    public const string OptionName = "http-hosts";

    /// <summary>Whether somebody followed a link, as one to the console: the page that has it sees nothing of what comes.</summary>
    private static bool IsOpenedByItself(HttpRequest request) =>
        HttpMethods.IsGet(request.Method)
        && request.Headers["Sec-Fetch-Mode"] == "navigate"
        && request.Headers["Sec-Fetch-Dest"] == "document";

    private static Problem Foreign(string field, string origin) => new(
        ProblemCode.ForeignOrigin,
        $"a web page of another site{(origin.Length is 0 or > 200 ? "" : $" ({origin})")} is not among "
        + "--allow-origin, and sends no token; nothing was done",
        field);

    /// <summary>Whether a page is of this node, as its browser or a proxy on the way calls it.</summary>
    private static bool IsOwn(IHeaderDictionary headers, IReadOnlyCollection<string> stated) =>
        Uri.TryCreate(headers.Origin.ToString(), UriKind.Absolute, out var page)
        && (page.Authority.Equals(Without(headers.Host.ToString(), page), StringComparison.OrdinalIgnoreCase)
            || page.Authority.Equals(Without(headers["X-Forwarded-Host"].ToString(), page), StringComparison.OrdinalIgnoreCase)
            || stated.Contains(page.IdnHost, StringComparer.OrdinalIgnoreCase));

    /// <summary>A host without the port that its scheme has anyway.</summary>
    private static string Without(string host, Uri page) =>
        page.IsDefaultPort && host.EndsWith($":{page.Port}", StringComparison.Ordinal) ? host[..host.LastIndexOf(':')] : host;

    private static string NameOf(string host) => new HostString(host).Host.TrimEnd('.');

    /// <summary>
    /// Whether a name can only mean this node. An address always does: what leads elsewhere first and then here is a name. So does a name
    /// without a dot, as localhost or a container's: nobody can register one.
    /// </summary>
    private bool IsKnown(string name) =>
        !name.Contains('.', StringComparison.Ordinal)
        || IPAddress.TryParse(name, out _)
        || _own.Contains(name, StringComparer.OrdinalIgnoreCase)
        || Array.Exists(_private, zone => name.EndsWith(zone, StringComparison.OrdinalIgnoreCase))
        || stated.Contains(name, StringComparer.OrdinalIgnoreCase)
        || members().Any(member => member.IdnHost.Equals(name, StringComparison.OrdinalIgnoreCase));
}
