using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The HTTP client for requests to other sites. It adds the token and certificate that they require, and remembers
/// which addresses have failed.
/// </summary>
internal sealed class SiteClient(NodeOptions options, TimeProvider time) : IDisposable
{
    /// <summary>How long a site holds a request open while it has no changes.</summary>
    public static readonly TimeSpan LongPollTime = TimeSpan.FromSeconds(2);

    private const int MaxRejectionLength = 64 << 10;

    /// <summary>For each address, the value of <c>_failureCount</c> at its last failure.</summary>
    private readonly ConcurrentDictionary<Uri, long> _lastFailureNumber = new();

    /// <summary>Each site's last list of shared tables, so that its pages need only the differences.</summary>
    private readonly TableLists _tableLists = new();

    private readonly SiteTokens _tokens = new(options.SiteTokens);

    // A simulation supplies its own network.
    private readonly HttpClient _http = new(options.Network ?? CreateHandler(options))
    {
        // Each request has its own time limit.
        Timeout = Timeout.InfiniteTimeSpan,
    };

    private long _failureCount;

    /// <summary>The URL of a target at a node. The target is not normalized, so dot segments stay.</summary>
    public static Uri At(Uri node, string target) =>
        new(
            node.GetLeftPart(UriPartial.Authority) + target,
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );

    /// <summary>
    /// A site's addresses, with the most recently failed last, so that a hanging node does not fail every request. This
    /// is for single requests, such as a write to a home. A link keeps its own place in the list (<c>PageFetcher</c>).
    /// </summary>
    public IEnumerable<Uri> AddressesOf(SiteRow site) =>
        site.Urls.OrderBy(url => _lastFailureNumber.GetValueOrDefault(url));

    /// <summary>
    /// Records that an address has failed. The stored number rises with each failure, and orders the addresses.
    /// </summary>
    public void MarkFailed(Uri url) => _lastFailureNumber[url] = Interlocked.Increment(ref _failureCount);

    /// <summary>Sends a request, with the site's token from <c>--site-tokens</c> if there is one.</summary>
    /// <exception cref="LinkException">The token can't be read.</exception>
    public Task<HttpResponseMessage> SendAsync(
        string site,
        HttpRequestMessage request,
        HttpCompletionOption until,
        CancellationToken stop
    )
    {
        if (_tokens.Find(site) is { } token)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        }

        // HttpClient passes on every other span by itself.
        if (DeferredSpan.Current is not null)
        {
            NodeTrace.Propagate(request, received: null);
        }

        return _http.SendAsync(request, until, stop);
    }

    /// <summary>Requests a page from a site: one response with its state (the head) and some changes.</summary>
    /// <param name="url">One of its nodes.</param>
    /// <param name="query">The query string that selects the page.</param>
    /// <param name="options">What else the page may have.</param>
    /// <param name="idleTimeout">
    /// How long the connection may be idle. The complete response has no limit, because a long transaction on a slow
    /// link takes its time.
    /// </param>
    /// <param name="body">Takes ownership of the response. The caller reads the changes from it.</param>
    public async Task<SitePage> GetPageAsync(
        OwnSite self,
        string site,
        Uri url,
        string query,
        PageOptions options,
        TimeSpan idleTimeout,
        PageBody body,
        CancellationToken stop
    )
    {
        using var limit = new TimeLimit(idleTimeout, time, stop);
        using var request = new HttpRequestMessage(
            HttpMethod.Get,
            At(
                url,
                $"/v1/sites/{self.Name}/changes?id={SiteIds.Text(self.Id)}&lineage={SiteIds.Text(self.FirstId)}&{query}"
            )
        );
        // This has the page format, and the id of the cached list of the other site's tables (0 for none).
        var cachedList = _tableLists.LastListOf(site);
        request.Headers.TryAddWithoutValidation(
            "Accept",
            $"{SitePage.ContentType}; format={SiteFormat.Current}; list={SiteIds.Text(cachedList?.Id ?? 0)}"
                + (options.Deltas ? "; deltas=1" : "")
                + (options.Echo ? "; echo=1" : "")
                + (options.Claim.Timeline != 0 ? $"; at={SiteIds.TextOfClaim(options.Claim)}" : "")
        );
        var response = await SendAsync(site, request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
        if (response.Content.Headers.ContentType?.MediaType != SitePage.ContentType)
        {
            using var rejection = response;
            await rejection.Content.LoadIntoBufferAsync(MaxRejectionLength, limit.Token);
            throw ToLinkException(
                self.Name,
                site,
                rejection,
                await rejection.Content.ReadAsByteArrayAsync(limit.Token)
            );
        }

        var page = await body.ReadHeadAsync(response, idleTimeout, stop);
        // The head may list only the tables that differ from the cached list.
        return page with { Head = _tableLists.FromDelta(site, cachedList, page.Head) };
    }

    public void Dispose() => _http.Dispose();

    private static SocketsHttpHandler CreateHandler(NodeOptions options)
    {
        var handler = OutboundHttp.CreateHandler(HostResolver.Sites);
        // A request for the home site has its client's headers, which Kestrel has decoded as UTF-8.
        handler.RequestHeaderEncodingSelector = static (_, _) => System.Text.Encoding.UTF8;
        handler.UseCookies = true;
        handler.ConnectTimeout = TimeSpan.FromSeconds(3);
        // So that names are resolved and certificates are checked again.
        handler.PooledConnectionLifetime = TimeSpan.FromMinutes(5);
        var trust = new SiteTrust(options.SiteAuthorities, options.Tls?.Authorities);
        handler.SslOptions = LocalTls.ClientOptions(trust.Accept);
        if (options.Security.Certificates is { } own)
        {
            LocalTls.UseForEachConnection(handler, () => own.ToServer(trust.Accept));
        }

        return handler;
    }

    /// <summary>Explains a response that is no page to the operator, with a remedy where there is one.</summary>
    private static LinkException ToLinkException(string self, string site, HttpResponseMessage response, byte[] body)
    {
        if (response.Content.Headers.ContentType?.MediaType != "application/problem+json")
        {
            return new LinkException(
                LinkReason.Unreachable,
                $"the remote site's address returns {(int)response.StatusCode} {response.ReasonPhrase}, which is not "
                    + "the response of a RaftCluster node"
            );
        }

        using var problem = JsonDocument.Parse(body);
        var detail = problem.RootElement.GetProperty("detail").GetString();
        return (response.StatusCode, problem.RootElement.GetProperty("code").GetString()) switch
        {
            (_, "no-such-resource") => new(
                LinkReason.Version,
                "the remote site runs a version without shared tables: upgrade it"
            ),
            (_, "unauthenticated" or "forbidden") => new(
                LinkReason.Refused,
                $"the remote site rejects the request: {detail}. Run 'raftctl token create {self} --role site' there, "
                    + $"and put the line '{site} TOKEN' into the file of --site-tokens here"
            ),
            (HttpStatusCode.Conflict, _) => new(LinkReason.OtherSite, $"the remote site rejects the request: {detail}"),
            (>= HttpStatusCode.InternalServerError, _) => new(
                LinkReason.Unreachable,
                $"the remote site can't respond now: {detail}"
            ),
            _ => new(LinkReason.Refused, $"the remote site rejects the request: {detail}"),
        };
    }
}
