using System.Net.Sockets;
using System.Security.Authentication;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Sends a call once, to one node, for the retry loop in <see cref="Dispatcher"/>. A failure of the network is a result
/// and not an exception: <c>NotSent</c> if the request certainly never reached the node, and <c>Lost</c> if it may
/// have. That difference decides whether a write can be sent again.
/// </summary>
internal sealed partial class AttemptSender(
    RaftClusterOptions options,
    Transport transport,
    NodeMonitor monitor,
    AddressBook addresses
)
{
    /// <summary>
    /// A body above this size is sent with <c>Expect: 100-continue</c>, so that "too large" arrives as a response
    /// instead of a broken connection.
    /// </summary>
    private const int ExpectContinueThreshold = 256 * 1024;

    /// <summary>
    /// A node gets one more second to wait for a commit for each this many bytes of the body. On a slow link between
    /// the nodes, an early retry would be replicated behind the first attempt. It would delay all writers, and time out
    /// too.
    /// </summary>
    private const int ReplicatedBytesPerSecond = 32 * 1024;

    private const int MaxReplicationSeconds = 600;

    // The longest that an attempt with a short body asks a node to wait for a leader, a commit or fresh data.
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Abandoning a write that can't be retried would make its outcome unknown, so such a write keeps waiting for a
    /// silent node.
    /// </summary>
    internal static AttemptLimits LimitsOf(Call call, TimeSpan idle, TimeSpan total) =>
        new(idle, total, AbandonsSilentNode: call.Kind is not CallKind.Write);

    /// <summary>Sends one attempt, which may take up to <paramref name="limit"/> in all.</summary>
    internal Task<Attempt> SendAsync(Call call, Uri endpoint, TimeSpan limit, CancellationToken cancellation) =>
        SendAsync(call, endpoint, LimitsOf(call, limit, limit), cancellation);

    /// <summary>Sends one attempt, and reads its whole response.</summary>
    internal Task<Attempt> SendAsync(Call call, Uri endpoint, AttemptLimits limits, CancellationToken cancellation) =>
        addresses.FindLearned(endpoint) is { } learned
            ? SendToLearnedAsync(call, endpoint, learned, limits, cancellation)
        : options.HedgeWrites && IsHedged(call, endpoint, limits) && HedgedWrite.Suits(call)
            ? SendHedgedWriteAsync(call, endpoint, limits, cancellation)
        : ExchangeAsync(call, endpoint, limits, cancellation);

    /// <summary>
    /// Binds a write and its copies to one cluster, because a balancer may lead to several, which don't share
    /// idempotency keys. A write that can't be bound is sent without copies.
    /// </summary>
    private async Task<Attempt> SendHedgedWriteAsync(
        Call call,
        Uri endpoint,
        AttemptLimits limits,
        CancellationToken cancellation
    )
    {
        var started = options.Time.GetTimestamp();
        if (addresses.IncarnationAt(endpoint) is null)
        {
            var probe = new Call(HttpMethod.Get, NodeProber.Target) { Credentials = options.WithOnlyToken(null) };
            _ = await ExchangeAsync(probe, endpoint, limits with { Idle = limits.Idle / 2 }, cancellation);
        }

        if ((call.BoundTo ?? addresses.IncarnationAt(endpoint)) is { } cluster && Left() is { } forCopies)
        {
            var bound = call with { BoundTo = cluster };
            var attempt = await HedgedWrite.SendAsync(bound, endpoint, forCopies, monitor, ExchangeAsync, cancellation);
            if (call.BoundTo is not null || !HedgedWrite.IsMisdirected(attempt))
            {
                return attempt;
            }
        }

        return Left() is { } left
            ? await ExchangeAsync(call, endpoint, left, cancellation)
            : new Attempt.NotSent("no time was left to try it", new TimeoutException());

        AttemptLimits? Left() =>
            options.Time.GetElapsedTime(started) is var elapsed && elapsed < limits.Idle
                ? limits with
                {
                    Idle = limits.Idle - elapsed,
                    Total = limits.Total - elapsed,
                }
                : null;
    }

    /// <summary>The response's session token, unless it repeats the request's, which may be another site's.</summary>
    internal static string? IssuedSession(string? sent, Attempt attempt) =>
        attempt is Attempt.Responded response && (response.ShowsData || response.Headers.Session != sent)
            ? response.Headers.Session
            : null;

    private async Task<Attempt> ExchangeAsync(
        Call call,
        Uri endpoint,
        AttemptLimits limits,
        CancellationToken cancellation
    )
    {
        // A call with TargetWithin waits at the node, as for a lock, and is resent when its token is renewed.
        var tokenWatch = call.TargetWithin is null ? null : transport.WatchToken();
        using var timer = new AttemptTimer(monitor, endpoint, limits, cancellation, tokenWatch);
        var body = call.Body is { } bytes ? new TrackedContent(bytes, timer) : null;
        try
        {
            using var request = Request(call, endpoint, body, limits);
            using var response = await (
                call.IsHedge ? transport.Unpooled.SendAsync(request, timer.Token)
                : !call.IsWrite && IsHedged(call, endpoint, limits)
                    ? SendHedgedAsync(call, endpoint, request, limits, timer.Token)
                : transport.SendAsync(request, endpoint, timer)
            );
            var parsed = await ResponseReader.ReadAsync(response, options.Time, timer, call.MaxResponse, timer.Token);
            addresses.Observe(endpoint, IssuedSession(call.Session, parsed));
            return parsed with { SentAt = timer.StartedAt, Endpoint = endpoint };
        }
        catch (OperationCanceledException stopped)
        {
            cancellation.ThrowIfCancellationRequested();
            if (timer.HasOldToken)
            {
                return new Attempt.Lost(timer.Reason, stopped) { HasOldToken = true };
            }

            // Only HTTP/1.1 sends headers and body together, so only there does an unread body prove that nothing was
            // sent.
            var isUnsent = body is { HasStarted: false } && !options.Http2;
            var reason = isUnsent ? "no connection in time" + ProxyHint(endpoint) : timer.Reason;
            Exception cause = stopped;
            if (transport.AwaitedIssuer is { } awaited)
            {
                (reason, cause) = ($"{reason}. {awaited}", new AuthenticationException(awaited, stopped));
            }

            return isUnsent
                ? new Attempt.NotSent(reason, cause)
                : new Attempt.Lost(reason, new TimeoutException(reason, cause));
        }
        catch (HttpRequestException failed) when (NeverSent(failed.HttpRequestError))
        {
            return new Attempt.NotSent(Reason(failed) + ProxyHint(endpoint), failed);
        }
        catch (SocketException failed)
        {
            // An unwrapped SocketException means that connecting failed, before anything was sent.
            return new Attempt.NotSent(failed.Message + ProxyHint(endpoint), failed);
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException)
        {
            return new Attempt.Lost($"the connection broke: {Reason(broken)}", broken);
        }
    }

    /// <summary>
    /// Whether to send further copies of this call if its response is late (<see cref="HedgedRead"/>). That is for a
    /// call that should get a prompt response, if there is only one endpoint. The endpoint may be a load balancer,
    /// behind which probes can't find a silent node. A blocking call has no second thread for a copy.
    /// </summary>
    private bool IsHedged(Call call, Uri endpoint, AttemptLimits limits) =>
        call is { SendsWaitHeader: true, TargetWithin: null }
        && limits.AbandonsSilentNode
        && Timeouts.Of(options.SilenceTimeout) < limits.Idle
        && !monitor.HasAlternative(endpoint)
        && !BlockingCalls.IsEnabled;

    private Task<HttpResponseMessage> SendHedgedAsync(
        Call call,
        Uri endpoint,
        HttpRequestMessage first,
        AttemptLimits limits,
        CancellationToken cancellation
    )
    {
        // A read has no body, so its copies need no disposal.
        var copies = 0;
        return HedgedRead.SendAsync(
            end =>
                copies++ == 0
                    ? transport.Http.SendAsync(first, end)
                    : transport.Unpooled.SendAsync(Request(call, endpoint, body: null, limits), end),
            options.SilenceTimeout,
            options.Time,
            mayCopy: null,
            cancellation
        );
    }

    private HttpRequestMessage Request(Call call, Uri endpoint, TrackedContent? body, AttemptLimits limits)
    {
        var target = call.TargetWithin?.Invoke(limits.Total) ?? call.Target;
        var request = Requests.Message(call.Credentials ?? options, call.Method, endpoint, target);
        request.Content = body;
        if (call.Owner is { } owner)
        {
            request.Options.Set(CallOwner.Key, owner);
        }

        foreach (var (name, value) in call.Headers)
        {
            request.Headers.Put(name, value);
        }

        if (call.SendsWaitHeader)
        {
            // The node times out before the client does, so that its reason arrives.
            var seconds = Math.Min((call.Body?.Length ?? 0) / ReplicatedBytesPerSecond, MaxReplicationSeconds);
            var maxWait = _maxWait + TimeSpan.FromSeconds(seconds);
            var wait = limits.Idle * 0.8 < maxWait ? limits.Idle * 0.8 : maxWait;
            request.Headers.Put("Raft-Wait", WireNames.Of(wait));
        }

        if (call.IdempotencyKey is { } key)
        {
            request.Headers.Put("Idempotency-Key", key);
        }

        if (Requests.RepeatOf(call, options.Time) is { } repeat)
        {
            request.Headers.Put("Idempotency-Repeat", call.IsHedge ? $"{repeat}; hedge" : repeat);
        }

        if (call.BoundTo is { } cluster)
        {
            request.Headers.Put(HedgedWrite.Header, cluster);
        }

        if ((call.NewestSession?.Invoke() ?? call.Session) is { } token)
        {
            request.Headers.Put("Raft-Session", token);
        }

        // A linked site accepts this cluster's session tokens, so those don't keep a write from it.
        if (call.IsWrite && addresses.FindLearned(endpoint)?.Source.Incarnation is { } incarnation)
        {
            request.Headers.Put(ClusterIdentity.Header, incarnation);
        }

        if (call.ContentType is { } type)
        {
            body!.Headers.Put("Content-Type", type);
        }

        if (call.Body is { Length: > ExpectContinueThreshold })
        {
            request.Headers.ExpectContinue = true;
        }

        CallTrace.Propagate(request);
        return request;
    }

    private string ProxyHint(Uri endpoint) => options.Handler is null ? OutsideProxy.ErrorHint(endpoint) : "";

    private static bool NeverSent(HttpRequestError error) =>
        error
            is HttpRequestError.ConnectionError
                or HttpRequestError.NameResolutionError
                or HttpRequestError.SecureConnectionError
                or HttpRequestError.ProxyTunnelError;

    /// <summary>
    /// The innermost message: "Connection refused" rather than "An error occurred while sending the request".
    /// </summary>
    internal static string Reason(Exception failed) =>
        failed.GetBaseException() switch
        {
            var cause when LocalTls.IsPlainPort(cause) => LocalTls.PlainPortCause + LocalTls.PlainPortAdvice,
            var cause => cause.Message,
        };
}
