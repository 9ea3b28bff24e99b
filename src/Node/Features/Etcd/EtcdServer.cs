using System.Runtime.CompilerServices;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Access;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Upkeep;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Serves etcd's clients on the HTTP port: gRPC, the JSON gateway, and the endpoints that tools probe first. For each
/// call it finds the method, authenticates the caller, applies the deadline and sends the response.
/// </summary>
/// <remarks>
/// The three transports (gRPC, JSON and WebSocket) each build an <see cref="IEtcdStream"/>, and meet in
/// <c>ServeAsync</c>. Each records the method and its status in <c>call.Etcd</c>, for the request's metrics. A public
/// method is one that needs no token.
/// </remarks>
internal sealed class EtcdServer(Http.HttpServices api, NodeSession session)
{
    private const string GrpcRoot = "/etcdserverpb.";
    private const int MaxPublicMessageLength = 64 << 10;

    private static readonly string[] _jsonRoots = ["/v3/", "/v3beta/", "/v3alpha/"];

    /// <summary>
    /// A timer can't be set to more than about 49 days. A deadline from this far off is treated as none.
    /// </summary>
    private static readonly TimeSpan _maxTimer = TimeSpan.FromDays(40);

    private readonly DecodeLimiter _decodeLimiter = new();
    private readonly EtcdMethods _methods = new(api);
    private readonly EtcdAccess _access = new(api.Authenticator);
    private readonly int _maxMessageLength = api.Options.EtcdMaxRequest + GrpcFrames.Overhead;
    private readonly Probes _probes = new(api, session);

    public static bool Matches(HttpRequest request, string path) =>
        GrpcStream.Matches(request) || JsonMethodOf(path) is not null || Probes.Matches(request, path);

    public ValueTask RespondAsync(Call call, string path)
    {
        if (GrpcStream.Matches(call.Request))
        {
            return RespondWithGrpcAsync(call, path);
        }

        if (JsonMethodOf(path) is { } method)
        {
            return RespondWithJsonAsync(call, method);
        }

        return _probes.RespondAsync(call.Http, path);
    }

    /// <summary>The method that a path of the JSON gateway names; null for any other path.</summary>
    private static string? JsonMethodOf(string path) =>
        Array.Find(_jsonRoots, root => path.StartsWith(root, StringComparison.Ordinal)) is { } root
            ? path[root.Length..]
            : null;

    /// <summary>
    /// The maximum message length for a method. One that needs no token accepts only short messages, or anybody could
    /// keep the node decompressing and parsing megabytes.
    /// </summary>
    private int MaxLengthFor(EtcdMethod? method) =>
        method is { IsPublic: true } ? MaxPublicMessageLength : _maxMessageLength;

    private async ValueTask RespondWithGrpcAsync(Call call, string path)
    {
        var method = _methods.Grpc.GetValueOrDefault(path);
        var stream = new GrpcStream(call.Http, api.Bodies, _decodeLimiter, MaxLengthFor(method)) { Call = call };
        stream.Begin();
        if (!HttpProtocol.IsHttp2(call.Request.Protocol))
        {
            // Without HTTP/2 the call's final status could not be sent, so do not start it.
            call.Etcd = (EtcdMethod.Unknown, StatusCode.Internal);
            stream.End(new EtcdStatus(StatusCode.Internal, "gRPC requires HTTP/2"), hasMessage: false);
            return;
        }

        if (method is null)
        {
            var isEtcdService = path.StartsWith(GrpcRoot, StringComparison.Ordinal);
            call.Etcd = (EtcdMethod.Unknown, StatusCode.Unimplemented);
            stream.End(
                new EtcdStatus(
                    StatusCode.Unimplemented,
                    isEtcdService ? $"unknown method {path}" : $"unknown service {path}"
                ),
                hasMessage: false
            );
            return;
        }

        var reply = await DispatchAsync(call, method, stream);
        call.Etcd = (method, reply.Status.Code);
        if (reply.Message is { } message)
        {
            await stream.WriteResponseAsync(message);
        }

        stream.End(reply.Status, hasMessage: reply.Message is not null);
    }

    private async ValueTask RespondWithJsonAsync(Call call, string name)
    {
        var method = _methods.Json.GetValueOrDefault(name);
        // The gateway also serves streams over a WebSocket. Recognize tells whether the request opens one.
        if (method is { IsStream: true } && WebSocketConnections.Recognize(call.Http))
        {
            await RespondWithSocketAsync(call, method);
            return;
        }

        var stream = new JsonStream(
            call.Http,
            api.Bodies,
            _decodeLimiter,
            method?.IsStream == true,
            MaxLengthFor(method)
        )
        {
            Call = call,
        };
        if (method is null || !HttpMethods.IsPost(call.Method))
        {
            var code = method is null ? StatusCode.NotFound : StatusCode.Unimplemented;
            call.Etcd = (method ?? EtcdMethod.Unknown, code);
            stream.Reject(new EtcdStatus(code, method is null ? "Not Found" : "Method Not Allowed"));
            return;
        }

        var reply = await DispatchAsync(call, method, stream);
        call.Etcd = (method, reply.Status.Code);
        if (reply.Message is { } message)
        {
            await stream.WriteAsync(message);
        }
        else if (reply.Status != EtcdStatus.Ok)
        {
            stream.Reject(reply.Status);
        }
    }

    private async ValueTask RespondWithSocketAsync(Call call, EtcdMethod method)
    {
        // CORS does not cover WebSockets, so reject the pages of foreign origins here.
        if (BrowserGuard.RejectSocket(call.Request, api.Options.HttpHosts) is { } foreign)
        {
            await call.RejectAsync(foreign);
            return;
        }

        // Base64 makes the JSON a third longer than the message.
        await using var stream = await SocketStream.AcceptAsync(call, _decodeLimiter, MaxLengthFor(method) / 3 * 4);
        var status = EtcdStatus.Ok;
        try
        {
            status = (await DispatchAsync(call, method, stream)).Status;
            call.Etcd = (method, status.Code);
        }
        catch (OperationCanceledException) when (call.Aborted.IsCancellationRequested)
        {
            // The client has closed the socket.
        }

        await stream.CloseAsync(status);
    }

    /// <summary>
    /// Reserves memory for a long response that no budget has counted yet, such as one from the log. If none comes in
    /// time, it returns an error instead.
    /// </summary>
    private static async ValueTask<Reply> ReserveResponseAsync(EtcdCall call, EtcdMethod method, Reply reply)
    {
        var http = call.Http;
        var length = reply.Message?.CalculateSize() ?? 0;
        if (
            !http.AdmitsResponse(length)
            && !await http.WaitForResponseMemoryAsync(length, heldBytes: length, call.Deadline.Remaining)
        )
        {
            // Only a read of rows has certainly changed nothing. Any other call may have been applied, so it gets
            // TimedOut, which etcd's clients take as an unknown outcome.
            return method is { AccessesRows: true, IsWrite: false } ? EtcdStatus.TooManyRequests : EtcdStatus.TimedOut;
        }

        http.ReserveResponse(length);
        return reply;
    }

    private ValueTask<Reply> DispatchAsync(Call call, EtcdMethod method, IEtcdStream stream)
    {
        // Record the call as cancelled until it has a response, in case the client leaves.
        call.Etcd = (method, StatusCode.Canceled);
        return method.IsStream ? ServeStreamAsync(call, method, stream) : ServeAsync(call, method, stream);
    }

    /// <summary>Serves a stream, and counts it in the metrics while it is open.</summary>
    private async ValueTask<Reply> ServeStreamAsync(Call call, EtcdMethod method, IEtcdStream stream)
    {
        var meters = api.Get<EtcdMeters>();
        meters.Begin(method);
        try
        {
            return await ServeAsync(call, method, stream);
        }
        finally
        {
            meters.Leave(method);
        }
    }

    // Serves one call: it reads the client's timeout, authenticates the caller, admits a long-lived call, receives the
    // request, and runs the method. A call that finds the node overloaded may be run several times.
    private async ValueTask<Reply> ServeAsync(Call http, EtcdMethod method, IEtcdStream stream)
    {
        if (GrpcStream.ReadTimeout(http.Request.Headers, out var clientTimeout) is { } malformed)
        {
            return malformed;
        }

        if (clientTimeout <= TimeSpan.Zero)
        {
            return EtcdStatus.DeadlineExceeded;
        }

        var startedAt = api.Time.GetTimestamp();
        var credentials = EtcdAccess.ReadCredentials(http.Request, api.Options.Security);
        if (await AdmitAsync(http, method, credentials) is { } rejection)
        {
            return rejection;
        }

        var arrivedAtOnce = method.TryReceive(stream);
        var (request, fault) =
            arrivedAtOnce
            ?? await ReceiveAsync(http, method, stream, clientTimeout - api.Time.GetElapsedTime(startedAt));
        if (fault is not null)
        {
            return fault;
        }

        KeyAccess.Touch(http, request);
        var withdrawn = method.IsAboutThisNode(request) ? CancellationToken.None : api.Consensus.Withdrawn;
        if (withdrawn.IsCancellationRequested)
        {
            return IsForwarded(http) ? EtcdStatus.NotLeader : EtcdStatus.TryAnother;
        }

        // A stream outlives the deadline of a run, and ends at its client's own timeout. A wait outlives it too.
        using var streamLimit = method.StaysOpen
            ? CancelAfter(method.IsStream ? clientTimeout : null, http.Aborted, withdrawn)
            : null;
        ResponseMeter? budget = null;
        for (var runs = 0; ; runs++)
        {
            // The deadline bounds the waits of one run: by what is left of the client's timeout, or by --etcd-wait.
            var left = clientTimeout - api.Time.GetElapsedTime(startedAt);
            using var deadline = Deadline.Start(Within(left, api.Options.EtcdWait), api);
            var call = CreateCall(http, credentials, deadline, budget, streamLimit?.Token ?? http.Aborted);

            // The caller's token may have ended during a wait.
            var hasWaited = arrivedAtOnce is null || runs > 0;
            var reply =
                (hasWaited ? call.Readmit() : null)
                ?? await RunAsync(call, method, stream, request, usesClientTimeout: left < api.Options.EtcdWait);

            if (withdrawn.IsCancellationRequested && IsUnserved(reply.Status))
            {
                // The Go client resumes a stream or a read elsewhere after this status, and does not repeat a write.
                return method.StaysOpen ? EtcdStatus.Stopped : EtcdStatus.TimedOut;
            }

            budget = call.UsedBudget;
            var elapsed = api.Time.GetElapsedTime(startedAt);
            var waitLeft = Within(clientTimeout - elapsed, EtcdLimits.MaxMemoryWait - elapsed);
            if (!await MayRunAgainAsync(call, method, reply.Status, waitLeft))
            {
                // AtMostOnce replaces a status after which etcd's client would repeat a write.
                return reply with { Status = method.AtMostOnce(reply.Status) };
            }
        }
    }

    /// <summary>Authenticates the caller, and checks its limits and rights. Returns the rejection, or null.</summary>
    private async ValueTask<EtcdStatus?> AdmitAsync(Call http, EtcdMethod method, Credentials credentials)
    {
        if (!method.IsPublic)
        {
            http.AuthorizedAt = AccessMark.Of(api.Store.Applied);
            // The caller is null if it is rejected, or if authentication is off.
            (http.Caller, var rejection) = await _access.AuthenticateAsync(credentials);
            // EnterAccount admits the call under the caller's rate limits, and returns the error if one is exceeded.
            if (http.Caller is not null && http.EnterAccount(http.Caller, method.Kind) is { } limited)
            {
                return EtcdRejections.OfLimit(http, limited);
            }

            rejection ??= CheckRights(http.Caller, method);
            if (rejection is not null)
            {
                await new EtcdAudit(http).RecordRejectionAsync(method, rejection);
                return rejection;
            }
        }

        // A call that may stay open, a stream or a wait for a lock, reserves memory. The result is an error, or null.
        if (method.StaysOpen && OpenRequests.ReserveStream(http) is not null)
        {
            return EtcdStatus.TooManyRequests;
        }

        return null;
    }

    /// <summary>A unary call that is rejected as overloaded has changed nothing, so it may run again.</summary>
    private async ValueTask<bool> MayRunAgainAsync(
        EtcdCall call,
        EtcdMethod method,
        EtcdStatus status,
        TimeSpan waitLeft
    )
    {
        if (method.IsStream || status != EtcdStatus.TooManyRequests)
        {
            return false;
        }

        // If it lacked memory for its response, wait for that memory, which the next run inherits.
        if (call.UsedBudget is { LacksMemory: true } budget)
        {
            return await budget.TryWaitAsync(waitLeft, api.Time, call.Http.Aborted);
        }

        // A call on rows that was rejected late in its run has waited in a queue, such as that of long reads. It may
        // queue again if enough time is left. Repeating one that was rejected early would be a busy loop.
        var halfOfRun = api.Options.EtcdWait / 2;
        return method.AccessesRows && waitLeft > halfOfRun && call.Deadline.Remaining < halfOfRun;
    }

    /// <summary>The shorter of two times, and never less than zero.</summary>
    private static TimeSpan Within(TimeSpan? left, TimeSpan limit) =>
        TimeSpan.FromTicks(Math.Max(0, Math.Min(left?.Ticks ?? long.MaxValue, limit.Ticks)));

    /// <summary>
    /// Waits for a call's request. A slow upload may take any time, unless the client stops sending or its own timeout
    /// ends.
    /// </summary>
    private async ValueTask<(IMessage? Request, EtcdStatus? Fault)> ReceiveAsync(
        Call http,
        EtcdMethod method,
        IEtcdStream stream,
        TimeSpan? clientTimeout
    )
    {
        using var deadline = Deadline.Start(Within(clientTimeout, _maxTimer), api.Time);
        using var withClient = deadline.ExpireWith(http.Aborted);
        try
        {
            return await method.ReceiveAsync(stream, deadline.Token);
        }
        catch (OperationCanceledException) when (deadline.IsExpired && !http.Aborted.IsCancellationRequested)
        {
            return (null, EtcdStatus.DeadlineExceeded);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<Reply> RunAsync(
        EtcdCall call,
        EtcdMethod method,
        IEtcdStream stream,
        IMessage? request,
        bool usesClientTimeout
    )
    {
        var deadline = call.Deadline;
        try
        {
            // A client that requires a leader wants an error from a node without one. First wait up to MaxLeaderless, a
            // few seconds, in case an election is just running.
            if (
                call.NeedsLeader
                && api.Consensus.Leadership.Leader is null
                && !await session.HasLeaderSoonAsync(EtcdLimits.MaxLeaderless, deadline)
            )
            {
                return EtcdStatus.NoLeader;
            }

            if (call.IsLate)
            {
                return usesClientTimeout ? EtcdStatus.DeadlineExceeded : EtcdStatus.TimedOut;
            }

            var reply = await method.RespondAsync(call, stream, request);
            reply = call.HasReservedResponse ? reply : await ReserveResponseAsync(call, method, reply);
            // A wait that times out reports Unavailable. If it was the client's own deadline that ended it, report that
            // instead, because the cluster may be well.
            var hasTimedOut =
                usesClientTimeout
                && !method.IsStream
                && reply.Status.Code == StatusCode.Unavailable
                && deadline.IsExpired;
            return hasTimedOut ? EtcdStatus.DeadlineExceeded : reply;
        }
        catch (OperationCanceledException)
            when (!call.Http.Aborted.IsCancellationRequested
                && (call.Aborted.IsCancellationRequested || (!method.IsStream && deadline.IsExpired))
            )
        {
            // The client is still connected, so the timeout or a withdrawal has cancelled the call.
            return EtcdStatus.DeadlineExceeded;
        }
    }

    /// <summary>
    /// Checks that the caller has the method's right, and that its token is not denied this part of the API (a
    /// capability). Returns the rejection, or null.
    /// </summary>
    private static EtcdStatus? CheckRights(Caller? caller, EtcdMethod method) =>
        caller is null
            ? null
            : EtcdRejections.OfAny(
                Permissions.Check(caller, method.RequiredRight) ?? caller.Require(method.Capability)
            );

    private static bool IsUnserved(EtcdStatus status) =>
        status == EtcdStatus.DeadlineExceeded || status == EtcdStatus.TooManyRequests;

    private static bool IsForwarded(Call http) => http.Request.Headers.ContainsKey(HeaderNames.ForwardedBy);

    private static EtcdCall CreateCall(
        Call http,
        Credentials credentials,
        Deadline deadline,
        ResponseMeter? budget,
        CancellationToken aborted
    ) =>
        new(http, deadline, aborted)
        {
            UsedBudget = budget,
            Caller = http.Caller,
            AuthorizedAt = http.AuthorizedAt,
            Credentials = credentials,
            IsForwarded = IsForwarded(http),
            Origin = http.Origin,
            NeedsLeader = http.Request.Headers["hasleader"].ToString() == "true",
        };

    /// <summary>
    /// Creates a token source that ends a stream at its client's deadline, unless that is too far off for a timer.
    /// </summary>
    private static CancellationTokenSource CancelAfter(
        TimeSpan? time,
        CancellationToken aborted,
        CancellationToken withdrawn
    )
    {
        var limit = CancellationTokenSource.CreateLinkedTokenSource(aborted, withdrawn);
        if (time < _maxTimer)
        {
            limit.CancelAfter(time.Value);
        }

        return limit;
    }
}
