using Microsoft.AspNetCore.Http.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary>
/// One HTTP request and its response. Every HTTP handler receives a call: it has the route, the parsed options and
/// query parameters, and the methods that write the response or an error. It is also the <see cref="RequestContext"/>
/// that the protocol-independent handlers use.
/// </summary>
/// <remarks>
/// This part describes the request. The part <c>Responses</c> writes responses, <c>Memory</c> reserves their memory,
/// <c>Limits</c> counts the request against its caller's limits, and <c>Top</c> reports its keys and its duration.
/// </remarks>
internal sealed partial class Call(HttpContext http, HttpServices api, RequestTarget target) : RequestContext
{
    /// <summary>
    /// A timeout near zero asks not to wait for the cluster. It still allows for an fsync of the audit log.
    /// </summary>
    private static readonly TimeSpan _minTimeToStart = TimeSpan.FromSeconds(1);

    /// <summary>Null until the options are read.</summary>
    private RequestOptions? _options;
    private QueryParameters _query;
    private TimeSpan _waited;
    private int _keyStart = target.Path.Length;

    // Not nullable, which would make every request eight bytes larger.
    private (RpcMethod Method, StatusCode Code) _etcd;

    public HttpServices Api => api;

    public override NodeServices Node => api;

    /// <summary>The server's own context, for handlers of other protocols.</summary>
    public HttpContext Http => http;

    public HttpRequest Request => http.Request;

    /// <summary>The matching route; null when no route has its path.</summary>
    public Route? Route { get; set; }

    /// <summary>The index of the request's HTTP method in <c>Route.Verbs</c>; -1 if no route has matched it.</summary>
    public int Verb { get; set; } = -1;

    /// <summary>The method that an etcd client called, and its status; null for a request of the HTTP API.</summary>
    public (RpcMethod Method, StatusCode Code)? Etcd
    {
        get => _etcd.Method is null ? null : _etcd;
        set => _etcd = value.GetValueOrDefault();
    }

    public HttpResponse Response => http.Response;

    public override CancellationToken Aborted => http.RequestAborted;

    /// <summary>Closes the connection, to signal that the response is incomplete.</summary>
    public override void Abort()
    {
        IsAborted = true;
        http.Abort();
    }

    /// <summary>
    /// Whether the node had no memory for one more open request. The rejection must then not wait for the client.
    /// </summary>
    public bool IsOverBudget { get; set; }

    /// <summary>Whether this node closed the connection before the response was complete.</summary>
    public bool IsAborted { get; private set; }

    /// <summary>
    /// The body of the other node's response, if the request was forwarded and rejected there; otherwise empty.
    /// </summary>
    public byte[] ForwardedRejection { get; set; } = [];

    /// <summary>The path and the query as they were received, without the <see cref="HeaderParameters"/>.</summary>
    public RequestTarget Target => target;

    /// <inheritdoc cref="HeaderParameters.Move"/>
    public Problem? MoveParametersToHeaders() => HeaderParameters.Move(ref target, Request.Headers);

    /// <summary>The target for forwarding the request, with any parameter that this node added.</summary>
    public string RawTarget => WithAddedParameter(target);

    /// <summary>The target for a redirect, which keeps the <see cref="HeaderParameters"/>.</summary>
    public string RedirectTarget => WithAddedParameter(TargetOf(http));

    private string WithAddedParameter(RequestTarget of) =>
        (of.Query, AddedParameter) switch
        {
            ("", "") => of.Path,
            ("", _) or (_, "") => $"{of.Path}?{of.Query}{AddedParameter}",
            _ => $"{of.Path}?{of.Query}&{AddedParameter}",
        };

    /// <summary>The parameter that this node adds to the target of a forwarded request.</summary>
    private string AddedParameter { get; set; } = "";

    /// <summary>Adds a query parameter for forwarding, to pass on something that this node decided.</summary>
    public void AddForwardedParameter(string name, string value) =>
        AddedParameter = $"{name}={Uri.EscapeDataString(value)}";

    /// <summary>The part of the path that names a table, still percent-encoded; empty when none does.</summary>
    public string TableText { get; private set; } = "";

    /// <summary>The part of the path that is a row's key, still percent-encoded; empty when none is.</summary>
    public ReadOnlySpan<char> KeyText => target.Path.AsSpan(_keyStart);

    /// <summary>Records the table and the key that the path names.</summary>
    /// <param name="keyStart">The offset in the path at which a row's key starts.</param>
    public void SetPathParts(string table, int keyStart)
    {
        TableText = table;
        _keyStart = keyStart;
    }

    /// <summary>Whether it opens a WebSocket, which is a GET although HTTP/2 calls it CONNECT.</summary>
    public bool IsSocket { get; set; }

    public string Method => IsSocket ? HttpMethods.Get : http.Request.Method;

    /// <summary>Whether it reads or writes rows, and so counts in the node's load.</summary>
    public bool IsRowRequest { get; set; }

    /// <summary>
    /// Adds the finished request to the load statistics. A forwarded request is counted only on the node that forwarded
    /// it.
    /// </summary>
    /// <param name="elapsed">How long the request took.</param>
    public void RecordLoad(TimeSpan elapsed)
    {
        if (Etcd is ({ AccessesRows: true } method, var code) && !Request.Headers.ContainsKey(HeaderNames.ForwardedBy))
        {
            // gRPC responds with HTTP 200 even on a failure, so its own status tells whether the node failed.
            // A caller's own limit, which sets Retry-After, is no failure.
            var hasFailed =
                code is StatusCode.Unavailable or StatusCode.Unknown
                || (code == StatusCode.ResourceExhausted && Response.Headers.RetryAfter.Count == 0);
            var status = hasFailed ? StatusCodes.Status503ServiceUnavailable : Response.StatusCode;
            api.Diagnosis.Load.Add(method.IsWrite, elapsed, status);
        }

        if (IsRowRequest && _options is { IsForwarded: false })
        {
            api.Diagnosis.Load.Add(IsWrite, elapsed, Response.StatusCode);
        }
    }

    public bool IsHead => HttpMethods.IsHead(Method);

    /// <summary>Whether its HTTP method may change something.</summary>
    public bool IsWrite => !HttpMethods.IsGet(Method) && !IsHead;

    /// <summary>Whether it turned out to change nothing, although its HTTP method may.</summary>
    public bool OnlyReads { get; set; }

    public override bool MayChange => IsWrite && !OnlyReads;
    public override bool IsStillAuthorized => Route?.IsStillAuthorized(this) != false;

    public override ValueTask RespondAsync(Result result) => ResultResponses.WriteResponseAsync(this, result);

    public override ValueTask<Forwarded> ForwardAsync(Member to, ReadOnlyMemory<byte> body, Deadline deadline) =>
        api.Forwarder.SendAsync(this, to, body, deadline);

    /// <summary>Computes the hash that tells this request from another one with the same idempotency key.</summary>
    /// <remarks>
    /// In a table that several clusters (sites) share, a row may be writable at only one of them, its home. Another
    /// site may rewrite a request before it forwards it there, so it sends the original's hash along. That hash is
    /// trusted only from a site, an administrator, or where no tokens are required. Otherwise a client could send
    /// another request's hash, and get the stored outcome of a request that it may not make.
    /// </remarks>
    public override Hash128 HashOf(ReadOnlySpan<byte> body) =>
        Options.From?.Hash is { } originalHash && IsFromSite ? originalHash : RequestHash.Of(this, body);

    public override string? Repeat => Request.Headers[HeaderNames.IdempotencyRepeat];

    public override Hash128? Variant => RequestHash.OfVariant(this);

    /// <summary>Whether the options were read. They are not if they or the path were rejected.</summary>
    public bool HasOptions => _options is not null;

    public override RequestOptions Options =>
        _options ?? throw new InvalidOperationException("the options were not read");

    public override TimeSpan TimeToStart => Longer(Options.Wait, MinTimeToStart - _waited);

    // The wait of a lock or a feed is its time in a queue, and not a timeout for getting there.
    private TimeSpan MinTimeToStart =>
        Route?.Verbs[Verb].StaysOpen == true ? Longer(api.Options.Wait, _minTimeToStart) : _minTimeToStart;

    protected override void Spend(TimeSpan waited)
    {
        var left = Longer(TimeToStart - waited, TimeSpan.Zero);
        _waited += waited;
        Options.Wait = left < Options.Wait ? left : Options.Wait;
    }

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;

    public ref readonly QueryParameters Query => ref _query;

    /// <summary>Parses the request's options from its headers and query.</summary>
    /// <returns>The error; null if the options are valid.</returns>
    public Problem? ReadOptions()
    {
        RequestOptions? options = null;
        var problem =
            QueryParameters.Read(target.Query, out _query)
            ?? RequestOptions.Read(Request.Headers, _query, api, out options);
        if (problem is not null || options is null)
        {
            return problem;
        }

        if (IsWrite && (options.RejectForWrite() ?? RequestBody.RejectFragment(Request)) is { } unfit)
        {
            return unfit;
        }

        _options = options;
        if (!_query.IsEmpty && !IsWrite)
        {
            _query.AcceptCapitalizedFlags();
        }

        // Handlers consume the other parameters one by one, so save them now for the request's hash.
        HashedParameters = options.IdempotencyKey is null ? [] : _query.Remaining();
        return null;
    }

    /// <summary>
    /// The query parameters that are not options, when the request has an idempotency key. They are part of its hash.
    /// </summary>
    public (string Name, string Value)[] HashedParameters { get; private set; } = [];

    public static RequestTarget TargetOf(HttpContext http) =>
        RequestTarget.Of(http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
}
