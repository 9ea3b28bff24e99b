using System.Net;
using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// The client's retry loop. It sends a call to one node after another until the call succeeds,
/// <see cref="RetryPolicy"/> forbids a retry, or the timeout expires. Once an attempt may have been applied, a later
/// failure is reported as an unknown outcome, unless its response settles the question.
/// </summary>
internal sealed class Dispatcher(
    RaftClusterOptions options,
    Transport transport,
    NodeMonitor monitor,
    SessionTracker session
)
{
    // The longest that one attempt asks a node to wait for a leader, a commit or fresh data (Raft-Wait).
    private static readonly TimeSpan _maxWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _minAttemptTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _reserveForOtherNodes = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A single endpoint may be a load balancer, whose healthy nodes respond to the probes meant for a silent one. A
    /// long poll to such an endpoint is therefore resent after this time.
    /// </summary>
    private static readonly TimeSpan _maxUnwatchedWait = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A body above this size is sent with <c>Expect: 100-continue</c>, so that "too large" arrives as a response
    /// instead of a broken connection.
    /// </summary>
    private const int ExpectContinueThreshold = 256 * 1024;

    private readonly ClientTelemetry _telemetry = new(options);

    private readonly EndpointSelector _selector = new(options.Endpoints, options.FollowLeader, monitor);

    private WriteBatcher? _batcher;

    internal Dispatcher(RaftClusterOptions options, Transport transport, SessionTracker session)
        : this(options, transport, new NodeMonitor(options, transport.Http, transport), session) { }

    /// <summary>The newest session token; null for none.</summary>
    internal string? SessionToken => session.Token;

    internal EndpointSelector Selector => _selector;

    internal RaftClusterOptions Options => options;

    internal TimeProvider Time => options.Time;

    /// <summary>The clock for lease renewals. Its timer callbacks don't need the thread pool.</summary>
    internal TimeProvider RenewalTime { get; } =
        options.Time == TimeProvider.System ? new RenewalThreads() : options.Time;

    internal HttpMessageInvoker Http => transport.Http;

    internal NodeMonitor Monitor => monitor;

    /// <summary>
    /// Sends a call, with retries. Returns a 2xx, 304 or 404 response, or the 412 of a failed precondition, and throws
    /// for anything else.
    /// </summary>
    internal async Task<Attempt.Responded> SendAsync(Call call, CancellationToken cancellation)
    {
        using var trace = CallTrace.Start(call, _telemetry);
        try
        {
            var response = await SendAsync(call, trace, cancellation);
            trace.Responded(response);
            return response;
        }
        catch (Exception failure)
        {
            trace.Failed(failure);
            throw;
        }
    }

    private async Task<Attempt.Responded> SendAsync(Call call, CallTrace trace, CancellationToken cancellation)
    {
        var timeout = Timeouts.Of(call.Timeout ?? options.Patience);
        var started = options.Time.GetTimestamp();
        var failures = new Failures();
        var pauses = 0;
        var isUnbatched = call.BatchItem is null || BlockingCalls.IsEnabled;
        // A transfer that makes progress may continue past the default timeout, but normally not past an explicit one.
        var mayOutlastTimeout = call.OutlastsTimeout || (call.Timeout ?? options.SpecifiedTimeout) is null;
        if (call.PrefersLeader && _selector.TakeUnresolvedLeader())
        {
            await FindLeaderAsync(timeout, cancellation);
        }

        for (var attempts = 1; ; attempts++)
        {
            cancellation.ThrowIfCancellationRequested();
            var remaining = timeout - options.Time.GetElapsedTime(started);
            var endpoint = _selector.Choose(call.PrefersLeader);
            if (remaining <= TimeSpan.Zero)
            {
                // A backoff delay may overshoot. On a busy machine the timeout may even expire before the first
                // attempt.
                if (attempts == 1)
                {
                    failures.Record(
                        endpoint,
                        new Attempt.NotSent("no time was left to try it", new TimeoutException()),
                        mayBeApplied: false
                    );
                }

                throw failures.AsException();
            }

            // 1. Send one attempt, in a batch if possible.
            var limit = IdleLimit(call, endpoint, timeout, remaining);
            var limits = LimitsOf(call, limit, mayOutlastTimeout ? Timeouts.Endless : remaining);
            // The batcher returns null if it has applied nothing, and the write must be sent on its own.
            var batched = isUnbatched ? null : await GetBatcher().TryAsync(call, endpoint, limit, cancellation);
            // An idempotency key is bound to one form of the write, batched or single. Once the key may have been used,
            // the node would take the other form for a different write.
            isUnbatched |= batched is null && !failures.MayBeApplied;
            Attempt attempt;
            if (batched is not null)
            {
                attempt = batched;
            }
            else if (isUnbatched)
            {
                attempt = await TryAsync(call, endpoint, limits, cancellation);
            }
            else
            {
                // An earlier batch may have applied the write, so it must stay batched. Retry it as a batch item.
                attempt = new Attempt.NotSent(
                    "it rejected the batch that contained this request",
                    new InvalidOperationException("the key may be of a batch's item")
                );
            }

            trace.Attempted(endpoint, attempt);
            // 2. If the cluster was restored and has rejected the session token, retry once with its new token.
            if (call.FollowsSession && TryResetSession(call.Session, attempt))
            {
                call = call with { Session = session.Token, FollowsSession = false };
                continue;
            }

            // 3. Return or throw, unless the attempt should be retried.
            switch (RetryPolicy.Decide(call.Kind, attempt))
            {
                // An earlier attempt is known to be applied, so that outcome overrides any later failure.
                case not Verdict.Retry
                    when failures.Applied is { } applied
                        && attempt is not Attempt.Responded { Status: < HttpStatusCode.MultipleChoices }:
                    throw applied;
                case Verdict.Done when IsOutcomeKnown(attempt):
                    return Accept(call, (Attempt.Responded)attempt with { Attempts = attempts }, endpoint);
                case Verdict.Fail when IsOutcomeKnown(attempt):
                    throw Failed(call, (Attempt.Responded)attempt, endpoint);
                // The response is final for this attempt, but does not tell what became of an earlier one.
                case Verdict.Done or Verdict.Fail:
                    throw new OutcomeUnknownException(
                        $"An earlier attempt may have been applied, and now the write is rejected: "
                            + $"{((Attempt.Responded)attempt).Failure}",
                        endpoint,
                        Failed(call, (Attempt.Responded)attempt, endpoint)
                    );
                case Verdict.Unknown:
                    throw Unknown(attempt, endpoint);
            }

            // 4. Record the failure, switch to another node, and back off.
            failures.Record(endpoint, attempt, RetryPolicy.MayHaveApplied(call.Kind, attempt));
            // Mark the later attempts as retries, so that a table without a leader does not apply the write twice.
            call = failures.MayBeApplied && call.IsRepeat != true ? call with { IsRepeat = true } : call;
            if (attempt is Attempt.Lost { HasOldToken: true })
            {
                // No pause, because a node keeps a waiter's position for only a second after its request has ended.
                continue;
            }

            // A node that limits the caller's rate is healthy, so the client stays with it.
            if (!RetryPolicy.IsRateLimited(attempt))
            {
                _selector.Avoid(endpoint);
                Learn(call, attempt);
            }

            remaining = timeout - options.Time.GetElapsedTime(started);
            // Another node may be healthy, so back off only after a response, or after every endpoint has failed.
            var pause =
                attempt is Attempt.Responded || attempts % _selector.Endpoints.Length == 0
                    ? Pause(pauses++, attempt)
                    : TimeSpan.Zero;
            if (pause >= remaining)
            {
                throw failures.AsException();
            }

            _telemetry.RecordRetry(call, endpoint, attempt, pause);
            if (pause > TimeSpan.Zero)
            {
                await BlockingCalls.DelayAsync(pause, options.Time, cancellation);
            }
        }

        bool IsOutcomeKnown(Attempt attempt) =>
            !failures.MayBeApplied || RetryPolicy.Settles(call, (Attempt.Responded)attempt);
    }

    /// <summary>Adopts the session token of a restored cluster that has rejected the client's token.</summary>
    /// <returns>Whether the client now has another token than the one that was sent.</returns>
    internal bool TryResetSession(string? sent, Attempt? attempt)
    {
        if (attempt is not Attempt.Responded response || !SessionTracker.IsRejected(response.Problem))
        {
            return false;
        }

        session.Observe(response.Headers.Session, response.Headers.Revision, advances: false, rejects: true);
        return session.Token != sent;
    }

    /// <summary>Sends a call once to one node, without retries.</summary>
    internal async Task<Attempt.Responded> SendOnceAsync(Call call, Uri endpoint, CancellationToken cancellation)
    {
        var timeout = Timeouts.Of(call.Timeout ?? options.Patience);
        var limits = new AttemptLimits(timeout, timeout, AbandonsSilentNode: false);
        var attempt = await TryAsync(call, endpoint, limits, cancellation);
        if (attempt is Attempt.Responded response)
        {
            Learn(call, response);
            return response;
        }

        var failures = new Failures();
        failures.Record(endpoint, attempt, mayBeApplied: false);
        throw failures.AsException();
    }

    /// <summary>
    /// Fetches the members' addresses, because responses name the leader only by id. Runs once, and again when an
    /// unknown member leads.
    /// </summary>
    private async Task FindLeaderAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var limit = timeout / 2 < _minAttemptTime ? timeout / 2 : _minAttemptTime;
        var attempt = await TryAsync(ClusterCall.View, _selector.Choose(prefersLeader: false), limit, cancellation);
        // If this fails, the call goes to any node, which forwards it at the cost of one hop.
        if (
            attempt is Attempt.Responded { Status: HttpStatusCode.OK } response
            && ClusterCall.Read(response) is { } status
        )
        {
            _selector.LearnMembers(status);
        }
        else if (attempt is Attempt.Responded { Status: HttpStatusCode.Forbidden })
        {
            // The token may not list the members, so asking again would be useless.
            _selector.StopResolvingLeaders();
        }
    }

    private WriteBatcher GetBatcher() =>
        LazyInitializer.EnsureInitialized(ref _batcher, () => new WriteBatcher(options.Time, TryAsync));

    /// <summary>
    /// Abandoning a write that can't be retried would make its outcome unknown, so such a write keeps waiting for a
    /// silent node.
    /// </summary>
    private static AttemptLimits LimitsOf(Call call, TimeSpan idle, TimeSpan total) =>
        new(idle, total, AbandonsSilentNode: call.Kind is not CallKind.Write);

    private Task<Attempt> TryAsync(Call call, Uri endpoint, TimeSpan limit, CancellationToken cancellation) =>
        TryAsync(call, endpoint, LimitsOf(call, limit, limit), cancellation);

    private async Task<Attempt> TryAsync(Call call, Uri endpoint, AttemptLimits limits, CancellationToken cancellation)
    {
        // A call with TargetWithin waits at the node, as for a lock, and is resent when its token is renewed.
        var tokenWatch = call.TargetWithin is null ? null : transport.WatchToken();
        using var timer = new AttemptTimer(monitor, endpoint, limits, cancellation, tokenWatch);
        var body = call.Body is { } bytes ? new TrackedContent(bytes, timer) : null;
        try
        {
            using var request = Request(call, endpoint, body, limits);
            using var response = await transport.SendAsync(request, endpoint, timer);
            var parsed = await ResponseReader.ReadAsync(response, options.Time, timer, call.MaxResponse, timer.Token);
            return parsed with { SentAt = timer.StartedAt };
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
            return body is { HasStarted: false } && !options.Http2
                ? new Attempt.NotSent("no connection in time" + ProxyHint(endpoint), stopped)
                : new Attempt.Lost(timer.Reason, new TimeoutException(timer.Reason, stopped));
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

    private HttpRequestMessage Request(Call call, Uri endpoint, TrackedContent? body, AttemptLimits limits)
    {
        var target = call.TargetWithin?.Invoke(limits.Total) ?? call.Target;
        var request = Requests.Message(options, call.Method, endpoint, target);
        request.Content = body;
        foreach (var (name, value) in call.Headers)
        {
            request.Headers.Put(name, value);
        }

        if (call.SendsWaitHeader)
        {
            // The node times out before the client does, so that its reason arrives.
            var wait = limits.Idle * 0.8 < _maxWait ? limits.Idle * 0.8 : _maxWait;
            request.Headers.Put("Raft-Wait", WireNames.Of(wait));
        }

        if (call.IdempotencyKey is { } key)
        {
            request.Headers.Put("Idempotency-Key", key);
        }

        if (Requests.RepeatOf(call, options.Time) is { } repeat)
        {
            request.Headers.Put("Idempotency-Repeat", repeat);
        }

        if (call.Session is { } token)
        {
            request.Headers.Put("Raft-Session", token);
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

    /// <summary>How long an attempt may go without moving bytes, at a node that is not silent.</summary>
    private TimeSpan IdleLimit(Call call, Uri endpoint, TimeSpan timeout, TimeSpan remaining)
    {
        // A call that waits at its only endpoint is resent periodically, but not in the last two periods. It subtracts
        // the time already waited from its next request, which must still have time for a response.
        if (call.TargetWithin is not null && remaining > _maxUnwatchedWait * 2 && !monitor.HasAlternative(endpoint))
        {
            return _maxUnwatchedWait;
        }

        // Stay with this node if leaving early would make a write's outcome unknown, if the call is meant to wait there
        // (it specifies its own wait), or if there is no other node.
        if (call.Kind is CallKind.Write || !call.SendsWaitHeader || _selector.Endpoints.Length == 1)
        {
            return remaining;
        }

        // Buffers hide the first seconds of a long upload, and a retry on another node would have to cross the same
        // link.
        if (call.Body is { Length: > TrackedContent.PartLength * 4 } && timeout != Timeouts.Endless)
        {
            return remaining;
        }

        if (timeout == Timeouts.Endless)
        {
            // A silent node must not block the call forever. Each attempt gets longer, so that a slow response
            // eventually arrives.
            return _reserveForOtherNodes + (timeout - remaining);
        }

        // A long timeout suggests a slow request, so give this node most of it, and reserve just enough to try the
        // others.
        var share = TimeSpan.FromTicks(
            Math.Max(remaining.Ticks / 2, Math.Max(_minAttemptTime.Ticks, (remaining - _reserveForOtherNodes).Ticks))
        );
        return share < remaining ? share : remaining;
    }

    private TimeSpan Pause(int pauses, Attempt attempt)
    {
        var pause = Backoff.Of(pauses, options.FirstBackoff, options.LongestBackoff, options.Jitter.NextDouble());
        return attempt is Attempt.Responded { RetryAfter: { } retryAfter } && retryAfter > pause ? retryAfter : pause;
    }

    private Attempt.Responded Accept(Call call, Attempt.Responded response, Uri endpoint)
    {
        Learn(call, response);
        // Any web server can return 404. It means "no such row" only if it comes from a node.
        return response.Status is not HttpStatusCode.NotFound || response.Headers.Node is not null
            ? response
            : throw new RaftClusterException(
                $"{endpoint} does not respond as a RaftCluster node (404 without a Raft-Node header).",
                Outcome.NotApplied,
                endpoint,
                inner: null
            );
    }

    /// <summary>Takes the session token and the leader from a response, for later calls.</summary>
    private void Learn(Call call, Attempt attempt)
    {
        if (attempt is Attempt.Responded response)
        {
            session.Observe(
                response.Headers.Session,
                response.Headers.Revision,
                call.AdvancesSession && (int)response.Status < 400
            );
            _telemetry.ObserveLeader(response.Headers.Leader, response.Headers.Term);
            _selector.LearnLeader(
                response.Problem?.Leader?.Id ?? response.Headers.Leader,
                response.Problem?.Leader?.Url
            );
        }
    }

    private static RaftClusterException Failed(Call call, Attempt.Responded response, Uri endpoint)
    {
        var problem = response.Failure;
        if (problem.Outcome is Outcome.Unspecified)
        {
            problem = problem with { Outcome = Outcome.NotApplied };
        }

        // A fence's session token is rejected only by another history, where the lock is not held. Report that.
        if (call.IsFenced && SessionTracker.IsRejected(problem))
        {
            problem = problem with
            {
                Status = (int)HttpStatusCode.PreconditionFailed,
                Code = RetryPolicy.FencedCode,
                Detail = "the cluster was restored since the lock was granted, which ended the hold; nothing changed",
            };
        }

        return problem.Code is RetryPolicy.FencedCode
            ? new FencedException(problem, endpoint)
            : new RaftClusterException(problem, endpoint);
    }

    private static OutcomeUnknownException Unknown(Attempt attempt, Uri endpoint) =>
        attempt switch
        {
            Attempt.Responded response => new OutcomeUnknownException(response.Failure, endpoint),
            Attempt.Lost lost => new OutcomeUnknownException(
                $"{endpoint.Authority}: {lost.Reason}; whether the write was applied is unknown.",
                endpoint,
                lost.Cause
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(attempt), attempt, null),
        };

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
    private static string Reason(Exception failed) => failed.GetBaseException().Message;
}
