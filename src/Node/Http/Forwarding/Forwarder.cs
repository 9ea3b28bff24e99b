using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>
/// This node's HTTP client for the other members of its cluster, over pooled HTTP/2 connections. Its main job is to
/// forward clients' requests to the leader. This part has the connections, the node's own requests to other members,
/// and the requests that etcd's API and WebSockets forward.
/// </summary>
/// <remarks>
/// The part <c>Relay</c> forwards a request of the HTTP API and relays its response, <c>Headers</c> chooses the headers
/// that pass in each direction, and <c>Probes</c> keeps the connections open and checks them.
/// </remarks>
internal sealed partial class Forwarder : IDisposable
{
    /// <summary>
    /// A relayed response up to this length is buffered completely before the client sees any of it. It is also the
    /// limit for the response to one of this node's own queries.
    /// </summary>
    private const int MaxBufferedBytes = 64 << 10;

    /// <summary>Enough for the lists of slow requests and busy keys, with every character escaped.</summary>
    private const int MaxReportBytes = 512 << 10;

    /// <summary>Leaves the path as the client sent it, because it may contain a key with dots or escapes.</summary>
    private static readonly UriCreationOptions _verbatim = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    // A WebSocket times its pings by the real clock, so it sends none in a simulation.
    private readonly TimeSpan _socketPingInterval;
    private readonly HttpMessageInvoker _http;

    private readonly string _node;
    private readonly NodeSecurity _security;
    private readonly TimeProvider _time;

    // Ends the background tasks that probe other members.
    private readonly CancellationTokenSource _stopping = new();

    public Forwarder(NodeOptions options, TimeProvider time, Func<IEnumerable<Member>> members)
    {
        _node = options.Node;
        _socketPingInterval = options.Network is null ? TimeSpan.FromSeconds(20) : TimeSpan.Zero;
        _security = options.Security;
        _time = time;
        // In a simulation, Network replaces the sockets.
        _http = new HttpMessageInvoker(options.Network ?? _security.Secure(CreateSocketsHandler(), members));
        foreach (var peer in options.Members.Where(member => member.Id != options.Node))
        {
            BackgroundTasks.Start("forwarding connection", end => KeepConnectedAsync(peer, end), _stopping.Token);
        }
    }

    /// <summary>Requests name this cluster, so that another one that takes over an address rejects them.</summary>
    public required SessionHistory Cluster { get; init; }

    /// <summary>Sends a small GET that another node serves from its own state.</summary>
    /// <returns>The body of its response.</returns>
    /// <exception cref="HttpRequestException">
    /// The node is unreachable, responded with an error, or sent too much.
    /// </exception>
    public ValueTask<byte[]> QueryAsync(Member member, string target, CancellationToken limit) =>
        QueryAsync(member, target, acceptsErrors: false, limit);

    /// <summary>Like the other overload, but may return the body of an error too.</summary>
    public async ValueTask<byte[]> QueryAsync(Member member, string target, bool acceptsErrors, CancellationToken limit)
    {
        using var request = CreateOwnRequest(HttpMethod.Get, member, target);
        using var response = await _http.SendAsync(request, limit);
        if (!acceptsErrors)
        {
            response.EnsureSuccessStatusCode();
        }

        await response.Content.LoadIntoBufferAsync(MaxReportBytes, limit);
        return await response.Content.ReadAsByteArrayAsync(limit);
    }

    /// <summary>Sends this node's own POST without a body.</summary>
    /// <returns>Whether the other node responded with success.</returns>
    public async Task<bool> TryPostAsync(Member member, string target, CancellationToken limit)
    {
        using var request = CreateOwnRequest(HttpMethod.Post, member, target);
        request.Headers.TryAddWithoutValidation(HeaderNames.Incarnation, Cluster.Incarnation);
        try
        {
            using var response = await _http.SendAsync(request, limit);
            return response.IsSuccessStatusCode;
        }
        catch (Exception failed) when (failed is HttpRequestException or SocketException or IOException)
        {
            return false;
        }
    }

    /// <summary>Creates a POST to the leader on a client's behalf, for another protocol to fill in.</summary>
    public HttpRequestMessage PostTo(Member leader, string path, Credentials credentials)
    {
        var request = CreateRequest(HttpMethod.Post, UrlOf(leader, path));
        request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);
        request.Headers.TryAddWithoutValidation(HeaderNames.Incarnation, Cluster.Incarnation);
        if (credentials.Authorization.Length > 0)
        {
            request.Headers.TryAddWithoutValidation("Authorization", credentials.Authorization);
        }

        AddCallerHeader(request, credentials);
        _security.AuthorizeAsProxy(request);
        NodeTrace.Propagate(request, received: null);
        return request;
    }

    /// <summary>
    /// Opens a request's WebSocket at the leader. It gets its own connection, so that a stalled editor blocks no
    /// forwarded request.
    /// </summary>
    /// <returns>The socket, or why there is none.</returns>
    public async ValueTask<(WebSocket? Socket, Problem? Refusal)> OpenSocketAsync(
        Call call,
        Member leader,
        Credentials credentials
    )
    {
        // This request is never sent. It only supplies the URL and the headers of the handshake.
        using var template = PostTo(leader, call.Target.Path, credentials);
        var socket = new ClientWebSocket
        {
            Options = { KeepAliveInterval = _socketPingInterval, KeepAliveTimeout = TimeSpan.FromSeconds(40) },
        };
        foreach (var (name, values) in template.Headers.NonValidated)
        {
            socket.Options.SetRequestHeader(name, values.ToString());
        }

        try
        {
            using var deadline = call.StartDeadline();
            // http becomes ws, and https becomes wss.
            var address = new Uri($"ws{template.RequestUri!.OriginalString["http".Length..]}", _verbatim);
            await socket.ConnectAsync(address, _http, deadline.Token);
            return (socket, null);
        }
        catch (Exception failed) when (failed is WebSocketException or OperationCanceledException)
        {
            socket.Dispose();
            var why = $"the leader, {leader.Id}, does not respond, or runs a version that does not support documents";
            return (null, new Problem(ProblemCode.NoLeader, why) { Retryable = true });
        }
    }

    /// <summary>Sends a request that <see cref="PostTo"/> created.</summary>
    public Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation) =>
        _http.SendAsync(request, cancellation);

    public void Dispose()
    {
        _stopping.Cancel();
        _http.Dispose();
        _stopping.Dispose();
    }

    private static SocketsHttpHandler CreateSocketsHandler()
    {
        var handler = OutboundHttp.CreateHandler(HostResolver.Members);
        handler.ActivityHeadersPropagator = null;
        // Kestrel has decoded the client's headers as UTF-8.
        handler.RequestHeaderEncodingSelector = static (_, _) => Encoding.UTF8;
        handler.ConnectTimeout = TimeSpan.FromSeconds(2);
        handler.EnableMultipleHttp2Connections = true;
        // A leader that was cut off leaves connections that look alive.
        handler.KeepAlivePingDelay = TimeSpan.FromSeconds(5);
        handler.KeepAlivePingTimeout = TimeSpan.FromSeconds(5);
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        handler.PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan;
        return handler;
    }

    private static HttpRequestMessage CreateRequest(HttpMethod method, Uri url) =>
        new(method, url) { Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionExact };

    private Uri UrlOf(Member member, string target) =>
        new(Addresses.Format(_security.AddressOf(member.Url)) + target, _verbatim);

    /// <summary>Creates a request with this node's own credentials, rather than a client's.</summary>
    private HttpRequestMessage CreateOwnRequest(HttpMethod method, Member member, string target)
    {
        var request = CreateRequest(method, UrlOf(member, target));
        _security.Authorize(request);
        NodeTrace.Propagate(request, received: null);
        return request;
    }
}
