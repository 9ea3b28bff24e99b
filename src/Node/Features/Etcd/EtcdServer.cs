using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Features.Etcd.Access;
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
/// <param name="api">The node's services.</param>
internal sealed class EtcdServer(Http.HttpServices api)
{
    private const string GrpcRoot = "/etcdserverpb.";
    private const int LongestWithoutToken = 64 << 10;

    private static readonly string[] _jsonRoots = ["/v3/", "/v3beta/", "/v3alpha/"];

    private static readonly TimeSpan _longestTimer = TimeSpan.FromDays(40);

    private readonly DecodeTurns _decodeTurns = new();
    private readonly EtcdMethods _methods = new(api);
    private readonly EtcdAccess _access = new(api);
    private readonly int _longest = api.Options.EtcdMaxRequest + GrpcFrames.Overhead;
    private readonly Probes _probes = new(api);
    private readonly EtcdUse _use = new(api);

    /// <summary>Whether a request belongs to etcd's API.</summary>
    public static bool Is(HttpRequest request, string path) =>
        GrpcStream.Is(request)
        || JsonMethodOf(path) is not null
        || Probes.Is(request, path);

    /// <summary>Handles a request of an etcd client.</summary>
    public ValueTask AnswerAsync(Call call, string path) 
{
if (GrpcStream.Is(call.Request))
{
return AnswerGrpcAsync(call, path);
}

if (JsonMethodOf(path) is { } method)
{
return AnswerJsonAsync(call, method);
}

return _probes.AnswerAsync(call.Http, path);
}

    /// <summary>The method that a path of the JSON gateway names; null for any other path.</summary>
    private static string? JsonMethodOf(string path) =>
        Array.Find(_jsonRoots, root => path.StartsWith(root, StringComparison.Ordinal)) is { } root ? path[root.Length..] : null;

    /// <summary>
    /// The maximum message length for a method. One that needs no token accepts only short messages, or anybody could
    /// keep the node decompressing and parsing megabytes.
    /// </summary>
    private int LongestFor(EtcdMethod? method) => method is { IsOpen: true } ? LongestWithoutToken : _longest;

    private async ValueTask AnswerGrpcAsync(Call call, string path)
    {
        var method = _methods.Grpc.GetValueOrDefault(path);
        var stream = new GrpcStream(call.Http, api.Bodies, _decodeTurns, LongestFor(method)) { Call = call };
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
            var isKnown = path.StartsWith(GrpcRoot, StringComparison.Ordinal);
            call.Etcd = (EtcdMethod.Unknown, StatusCode.Unimplemented);
            stream.End(new EtcdStatus(StatusCode.Unimplemented, isKnown ? $"unknown method {path}" : $"unknown service {path}"), hasMessage: false);
            return;
        }

        var reply = await AnswerAsync(call, method, stream);
        call.Etcd = (method, reply.Status.Code);
        if (reply.Message is { } message)
        {
            await stream.WriteAnswerAsync(message);
        }

        stream.End(reply.Status, hasMessage: reply.Message is not null);
    }

    private async ValueTask AnswerJsonAsync(Call call, string name)
    {
        var method = _methods.Json.GetValueOrDefault(name);
        if (method is { IsStream: true } && EditorSocket.Recognize(call.Http))
        {
            await AnswerSocketAsync(call, method);
            return;
        }

        var stream = new JsonStream(call.Http, api.Bodies, _decodeTurns, method?.IsStream == true, LongestFor(method))
        {
            Call = call,
        };
        if (method is null || !HttpMethods.IsPost(call.Method))
        {
            var code = method is null ? StatusCode.NotFound : StatusCode.Unimplemented;
            call.Etcd = (method ?? EtcdMethod.Unknown, code);
            stream.Refuse(new EtcdStatus(code, method is null ? "Not Found" : "Method Not Allowed"));
            return;
        }

        var reply = await AnswerAsync(call, method, stream);
        call.Etcd = (method, reply.Status.Code);
        if (reply.Message is { } message)
        {
            await stream.WriteAsync(message);
        }
        else if (reply.Status != EtcdStatus.Ok)
        {
            stream.Refuse(reply.Status);
        }
    }

    private async ValueTask AnswerSocketAsync(Call call, EtcdMethod method)
    {
        if (BrowserGuard.RefuseSocket(call.Request, api.Options.HttpHosts) is { } foreign)
        {
            await call.RefuseAsync(foreign);
            return;
        }

        await using var stream = await SocketStream.AcceptAsync(call, _decodeTurns, LongestFor(method) / 3 * 4);
        var status = EtcdStatus.Ok;
        try
        {
            status = (await AnswerAsync(call, method, stream)).Status;
            call.Etcd = (method, status.Code);
        }
        catch (OperationCanceledException) when (call.Aborted.IsCancellationRequested)
        {
            // The client has closed the socket.
        }

        await stream.CloseAsync(status);
    }

    /// <summary>
    /// Reserves memory for a long response that no budget has counted yet, such as one from the log. If there is none,
    /// it returns an error instead.
    /// </summary>
    private static Reply TakeRoom(Call call, EtcdMethod method, Reply reply)
    {
        var length = reply.Message?.CalculateSize() ?? 0;
        if (!call.AdmitsResponse(length))
        {
            // A write may have been applied, so its client must be told that the outcome is unknown.
            return method is { IsOfRows: true, IsWrite: false } ? EtcdStatus.TooManyRequests : EtcdStatus.TimedOut;
        }

        call.TakeRoomForAnswer(length);
        return reply;
    }

    private ValueTask<Reply> AnswerAsync(Call call, EtcdMethod method, IEtcdStream stream)
    {
        // Record the call as cancelled until it has a response, in case the client leaves.
        call.Etcd = (method, StatusCode.Canceled);
        return method.IsStream ? ServeStreamAsync(call, method, stream) : ServeAsync(call, method, stream);
    }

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

    private async ValueTask<Reply> ServeAsync(Call http, EtcdMethod method, IEtcdStream stream)
    {
        var headers = http.Request.Headers;
        if (GrpcStream.ReadTimeout(headers, out var stated) is { } malformed)
        {
            return malformed;
        }

        if (stated <= TimeSpan.Zero)
        {
            return EtcdStatus.DeadlineExceeded;
        }

        var shown = EtcdAccess.ShownBy(http.Request, api.Options.Security);
        if (!method.IsOpen)
        {
            (http.Caller, var refusal) = await _access.AdmitAsync(shown);
            refusal ??= http.Caller is { } caller ? EtcdRefusals.OfAny(Permissions.Check(caller, method.Needs)) : null;
            if (refusal is not null)
            {
                await new EtcdAudit(http).RefuseAsync(method, refusal);
                return refusal;
            }
        }

        if (method.StaysOpen && OpenRequests.ReserveStream(http) is not null)
        {
            return EtcdStatus.TooManyRequests;
        }

        if (method.ShowsUse)
        {
            _use.Note();
        }

        var isCut = stated < EtcdLimits.LongestWait;
        using var deadline = Deadline.Start(isCut ? stated!.Value : EtcdLimits.LongestWait, api.Time);
        using var limit = method.IsStream && stated is { } time ? Limit(time, http.Aborted) : null;
        var call = new EtcdCall(http, deadline, limit?.Token ?? http.Aborted)
        {
            Caller = http.Caller,
            Shown = shown,
            IsForwarded = headers.ContainsKey(HeaderNames.ForwardedBy),
            NeedsLeader = headers["hasleader"].ToString() == "true",
        };
        try
        {
            if (call.NeedsLeader
                && api.Consensus.Leadership.Leader is null
                && !await api.Session.HasLeaderSoonAsync(EtcdLimits.LongestLeaderless, deadline))
            {
                return EtcdStatus.NoLeader;
            }

            var reply = await method.AnswerAsync(call, stream);
            reply = call.HasTakenRoom ? reply : TakeRoom(http, method, reply);
            // The client's own deadline was too short, so do not report the cluster as unavailable.
            var hasTimedOut = isCut && !method.IsStream && reply.Status.Code == StatusCode.Unavailable && deadline.IsOver;
            return hasTimedOut ? EtcdStatus.DeadlineExceeded : reply;
        }
        catch (OperationCanceledException) when (!http.Aborted.IsCancellationRequested && (method.IsStream ? limit?.IsCancellationRequested == true : deadline.IsOver))
        {
            return EtcdStatus.DeadlineExceeded;
        }
    }

    /// <summary>
    /// Creates a token source that ends a stream at its client's deadline, unless that is too far off for a timer.
    /// </summary>
    private static CancellationTokenSource Limit(TimeSpan time, CancellationToken aborted)
    {
        var limit = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        if (time < _longestTimer)
        {
            limit.CancelAfter(time);
        }

        return limit;
    }
}
