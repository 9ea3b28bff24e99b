using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using Microsoft.Extensions.Primitives;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Http;

/// <summary>
/// Forwards HTTP requests to the leader over pooled HTTP/2 connections, and relays its responses. When no response
/// comes, it reports whether the request was certainly not applied, or may have been. The node also uses it for its own
/// small queries to other members.
/// </summary>
internal sealed class Forwarder : IDisposable
{
    /// <summary>Responses up to this length are buffered completely before the client sees any of them.</summary>
    private const int MaxBufferedBytes = 64 << 10;

    private const int RelayChunkBytes = 32 << 10;

    /// <summary>Leaves the path as the client sent it, because it may contain a key with dots or escapes.</summary>
    private static readonly UriCreationOptions _verbatim = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    private readonly HttpMessageInvoker _http;
    private readonly string _node;
    private readonly NodeSecurity _security;
    private readonly TimeProvider _time;

    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(2);

    /// <summary>Longer than the keep-alive pings of HTTP/2 need to detect a dead connection.</summary>
    private static readonly TimeSpan _probeTimeout = TimeSpan.FromSeconds(15);

    private readonly CancellationTokenSource _stopping = new();

    /// <param name="options">The node's options.</param>
    /// <param name="time">The clock.</param>
    /// <param name="members">Returns the current members.</param>
    public Forwarder(NodeOptions options, TimeProvider time, Func<IEnumerable<Member>> members)
    {
        _node = options.Node;
        _security = options.Security;
        _time = time;
        _http = new HttpMessageInvoker(
            // Network replaces the sockets in a simulation.
            options.Network
                ?? _security.Secure(
                    new SocketsHttpHandler
                    {
                        UseProxy = false,
                        UseCookies = false,
                        AllowAutoRedirect = false,
                        ActivityHeadersPropagator = null,
                        AutomaticDecompression = DecompressionMethods.None,
                        ConnectTimeout = TimeSpan.FromSeconds(2),
                        EnableMultipleHttp2Connections = true,
                        // A leader that was cut off leaves connections that look alive.
                        KeepAlivePingDelay = TimeSpan.FromSeconds(5),
                        KeepAlivePingTimeout = TimeSpan.FromSeconds(5),
                        KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
                        PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
                    },
                    members
                )
        );
        foreach (var other in options.Members.Where(member => member.Id != options.Node))
        {
            BackgroundTasks.Start("forwarding connection", end => KeepConnectedAsync(other, end), _stopping.Token);
        }
    }

    /// <summary>Sends a request to the leader and relays its response.</summary>
    public ValueTask<Forwarded> SendAsync(Call call, Member leader, ReadOnlyMemory<byte> body, Deadline deadline) =>
        NodeTrace.IsOn
            ? ForwardSpan.ForwardAsync(this, call, leader, body, deadline)
            : RelayAsync(call, leader, body, deadline);

    // Sends the request, and relays the response. A short response is buffered first, so that a failure while reading
    // it can still be retried or reported.
    internal async ValueTask<Forwarded> RelayAsync(
        Call call,
        Member leader,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        // The body records when its sending starts. Until then, a failure has certainly changed nothing.
        using var content = call.IsWrite ? new ForwardedBody(body) : null;
        using var request = new HttpRequestMessage(
            new HttpMethod(call.Method),
            new Uri(Addresses.Format(_security.AddressOf(leader.Url)) + call.RawTarget, _verbatim)
        )
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = content,
        };
        CopyHeaders(call, request, deadline.RemainingForLeader);
        NodeTrace.Propagate(request, call.Request.Headers);
        HttpResponseMessage response;
        byte[]? buffered = null;
        // A write continues even if its client disconnects. An idempotent request can simply run again, so it ends with
        // its client, or when this node is about to exit.
        using var linked = call.IsIdempotent
            ? CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, call.Aborted, call.Api.Health.Ending)
            : null;
        var limit = linked?.Token ?? deadline.Token;
        try
        {
            response = await _http.SendAsync(request, limit);
            // That node no longer leads, and has done nothing.
            if (response.Headers.Contains(HeaderNames.ForwardRejected))
            {
                response.Dispose();
                return Forwarded.NothingDone;
            }

            // For a retry whose first attempt may have been applied, an error settles nothing unless it is the stored
            // outcome.
            if (
                Write.IsInDoubt(call)
                && !response.IsSuccessStatusCode
                && !response.Headers.Contains(HeaderNames.Replayed)
            )
            {
                response.Dispose();
                return Forwarded.Unknown;
            }

            if (response.Content.Headers.ContentLength is { } length && length <= MaxBufferedBytes)
            {
                buffered = await response.Content.ReadAsByteArrayAsync(limit);
            }
        }
        // A connection that breaks while it is being opened throws the socket's exception unwrapped.
        catch (Exception failed)
            when (failed is HttpRequestException or SocketException or IOException or OperationCanceledException)
        {
            return content is { HasStarted: false } ? Forwarded.NothingDone : Forwarded.Unknown;
        }

        using (response)
        {
            if (call.AwaitsLocalApply && response.IsSuccessStatusCode)
            {
                // ConfirmAsync waits until this node has applied the write, so that the client's next request here sees
                // it. The write is committed either way, so its response is relayed even if this times out.
                using var applyWait = Deadline.Start(deadline.Remaining, call.Node.Time);
                _ = await call.Node.Gate.ConfirmAsync(applyWait.Token);
            }

            CopyResponse(call, response);
            call.ForwardedTo = leader.Id;
            call.ForwardedRejection = response.IsSuccessStatusCode ? default : buffered;
            if (buffered is not null)
            {
                call.Response.ContentLength = call.IsHead ? response.Content.Headers.ContentLength : buffered.Length;
                await call.Response.BodyWriter.WriteAsync(call.IsHead ? default : buffered);
            }
            else
            {
                await StreamAsync(call, response);
            }
        }

        return Forwarded.Answered;
    }

    /// <summary>Sends a small GET that another node serves from its own state.</summary>
    /// <returns>The body of its response.</returns>
    /// <exception cref="HttpRequestException">
    /// The node is unreachable, responded with an error, or sent too much.
    /// </exception>
    public async ValueTask<byte[]> QueryAsync(Member other, string target, CancellationToken limit)
    {
        using var request = OwnRequest(HttpMethod.Get, other, target);
        using var response = await _http.SendAsync(request, limit);
        response.EnsureSuccessStatusCode();
        await response.Content.LoadIntoBufferAsync(MaxBufferedBytes, limit);
        return await response.Content.ReadAsByteArrayAsync(limit);
    }

    /// <summary>Sends this node's own POST without a body.</summary>
    /// <returns>Whether the other node responded with success.</returns>
    public async Task<bool> TryPostAsync(Member other, string target, CancellationToken limit)
    {
        using var request = OwnRequest(HttpMethod.Post, other, target);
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
    /// <param name="leader">The leader.</param>
    /// <param name="path">The path.</param>
    /// <param name="credentials">The client's credentials.</param>
    public HttpRequestMessage PostTo(Member leader, string path, Credentials credentials)
    {
        var request = new HttpRequestMessage(
            HttpMethod.Post,
            new Uri(Addresses.Format(_security.AddressOf(leader.Url)) + path, _verbatim)
        )
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);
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
        using var template = PostTo(leader, call.Target.Path, credentials);
        var socket = new ClientWebSocket
        {
            Options = { KeepAliveInterval = TimeSpan.FromSeconds(20), KeepAliveTimeout = TimeSpan.FromSeconds(40) },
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
            var why = $"the leader, {leader.Id}, does not respond, or runs a version without documents";
            return (null, new Problem(ProblemCode.NoLeader, why) { Retryable = true });
        }
    }

    /// <summary>Sends a request that <see cref="PostTo"/> created.</summary>
    public Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellation) =>
        _http.SendAsync(request, cancellation);

    /// <summary>Starts probing the leader's HTTP port, until this is disposed.</summary>
    public LeaderApiWatch Watch(IClusterStatus cluster, ILogger log)
    {
        var watch = new LeaderApiWatch(
            () => cluster.Status.Leader is { } leader && leader.Id != _node ? leader : null,
            (leader, end) => ProbeAsync(leader, _probeTimeout, end),
            log
        );
        BackgroundTasks.Start("reach of the leader's HTTP port", end => watch.RunAsync(_time, end), _stopping.Token);
        return watch;
    }

    /// <summary>Probes a node's HTTP port.</summary>
    /// <returns>Why no connection can be made; null otherwise, also when the node is only slow.</returns>
    internal async Task<string?> ProbeAsync(Member other, TimeSpan timeLimit, CancellationToken end)
    {
        try
        {
            using var request = new HttpRequestMessage(
                HttpMethod.Head,
                new Uri(_security.AddressOf(other.Url), "/livez")
            )
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            // Send the headers of a forwarded write, so that the other node compiles its code for them before the first
            // real one.
            request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(_probeInterval));
            request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);
            using var limit = new TimeLimit(timeLimit, _time, end);
            using var response = await _http.SendAsync(request, limit.Token);
            return null;
        }
        catch (Exception exception)
            when (exception is HttpRequestException or SocketException or IOException or ObjectDisposedException
                || (exception is OperationCanceledException && !end.IsCancellationRequested)
            )
        {
            return exception switch
            {
                HttpRequestException
                {
                    HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError,
                } => exception.Message,
                OperationCanceledException { InnerException: TimeoutException late } => late.Message,
                _ => null,
            };
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _stopping.Cancel();
        _http.Dispose();
        _stopping.Dispose();
    }

    /// <summary>
    /// Keeps a connection open to a node that may become the leader, so that the first write after an election need not
    /// wait for one.
    /// </summary>
    private async Task KeepConnectedAsync(Member other, CancellationToken end)
    {
        try
        {
            while (true)
            {
                _ = await ProbeAsync(other, _probeInterval, end);
                await SharedTimer.DelayAsync(_probeInterval, _time, end);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // This node is stopping.
        }
    }

    private HttpRequestMessage OwnRequest(HttpMethod method, Member other, string target)
    {
        var address = new Uri(Addresses.Format(_security.AddressOf(other.Url)) + target, _verbatim);
        var request = new HttpRequestMessage(method, address)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        _security.Authorize(request);
        NodeTrace.Propagate(request, received: null);
        return request;
    }

    private void CopyHeaders(Call call, HttpRequestMessage request, TimeSpan wait)
    {
        foreach (var (name, values) in call.Request.Headers)
        {
            // Copy the API's own headers. Wait and ForwardedBy are set below, and OfAnswers stands for the response
            // headers that a client has echoed.
            if (
                RequestOptionNames.Headers.TryGetValue(name, out var option)
                && option is not (RequestOption.Wait or RequestOption.ForwardedBy or RequestOption.OfAnswers)
            )
            {
                request.Headers.TryAddWithoutValidation(name, (IEnumerable<string?>)values);
            }
        }

        // The leader authenticates the caller again, so it does not matter if this node's tokens are stale.
        if (call.Request.Headers.Authorization is { Count: > 0 } authorization)
        {
            request.Headers.TryAddWithoutValidation("Authorization", (IEnumerable<string?>)authorization);
        }
        else
        {
            AddCallerHeader(request, HttpCredentials.OfCertificate(call.Request, _security));
        }

        // The replica of a placed row must recognize a retry, or a sum would count twice.
        if (call.Request.Headers.TryGetValue(HeaderNames.IdempotencyRepeat, out var repeat))
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.IdempotencyRepeat, (IEnumerable<string?>)repeat);
        }

        if (call.Request.Headers.Accept is { Count: > 0 } accept)
        {
            request.Headers.TryAddWithoutValidation("Accept", (IEnumerable<string?>)accept);
        }

        if (call.Request.ContentType is { } contentType)
        {
            request.Content?.Headers.TryAddWithoutValidation("Content-Type", contentType);
        }

        request.Headers.TryAddWithoutValidation(HeaderNames.Wait, Duration.Format(wait));
        request.Headers.TryAddWithoutValidation(HeaderNames.ForwardedBy, _node);

        // With this proof the leader does not charge the caller again, and its audit log names this node.
        _security.AuthorizeAsProxy(request);
        // The leader's audit log records the client's program. Requests for rows save those bytes.
        if (!call.IsRowRequest && call.Request.Headers.UserAgent is { Count: > 0 } agent)
        {
            request.Headers.TryAddWithoutValidation("User-Agent", (IEnumerable<string?>)agent);
        }
    }

    /// <summary>Names a caller that authenticated with a client certificate, which only this node can see.</summary>
    private void AddCallerHeader(HttpRequestMessage request, in Credentials credentials)
    {
        // Admins is null if the cluster requires no tokens, and then the caller does not matter.
        if (credentials.Name is { } name && _security.Admins is not null)
        {
            request.Headers.TryAddWithoutValidation(HeaderNames.Caller, name);
        }
    }

    private static void CopyResponse(Call call, HttpResponseMessage response)
    {
        call.Response.StatusCode = (int)response.StatusCode;
        var headers = call.Response.Headers;
        foreach (var (name, values) in response.Headers.NonValidated)
        {
            if (name.Equals(HeaderNames.Cost, StringComparison.OrdinalIgnoreCase))
            {
                call.ChargeReportedCost(values.ToString());
            }
            else if (!IsHopByHop(name))
            {
                headers[name] = values.Count == 1 ? values.ToString() : new StringValues([.. values]);
            }
        }

        foreach (var (name, values) in response.Content.Headers.NonValidated)
        {
            headers[name] = values.Count == 1 ? values.ToString() : new StringValues([.. values]);
        }

        // The leader has replayed the outcome of this node's own earlier attempt. For the client that is no replay.
        if (call.HasOutcomeFromEarlierAttempt)
        {
            headers.Remove(HeaderNames.Replayed);
        }

        call.Api.Headers.SetForwarded(headers);
    }

    private static bool IsHopByHop(string name) =>
        name.Equals("Date", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Connection", StringComparison.OrdinalIgnoreCase)
        || name.Equals("Transfer-Encoding", StringComparison.OrdinalIgnoreCase);

    private static async ValueTask StreamAsync(Call call, HttpResponseMessage response)
    {
        try
        {
            await using var stream = await response.Content.ReadAsStreamAsync(call.Aborted);
            var buffer = new byte[RelayChunkBytes].AsMemory();
            while (await stream.ReadAsync(buffer, call.Aborted) is > 0 and var length)
            {
                // Pause while the caller is over its limit on read bytes.
                _ = await call.WaitForBalanceAsync(Limit.ReadBytes);
                // A response of known length is charged when it ends.
                call.ChargeResponse(call.Response.ContentLength is null ? length : 0);
                await call.Response.Body.WriteAsync(buffer[..length], call.Aborted);
            }
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or OperationCanceledException)
        {
            // Part of the response was sent, so closing the connection is the only way to signal that it is incomplete.
            call.Abort();
        }
    }
}
