using System.Net;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// The client's retry loop. It sends a call to one node after another until the call succeeds,
/// <see cref="RetryPolicy"/> forbids a retry, or the timeout expires. Once an attempt may have been applied, a later
/// failure is reported as an unknown outcome, unless its response settles the question.
/// </summary>
/// <remarks>
/// Besides the loop, it keeps what responses tell the client for later calls: the session token and the leader.
/// <see cref="EndpointSelector"/> chooses the node of each attempt, and <see cref="AttemptSender"/> sends it.
/// </remarks>
internal sealed partial class Dispatcher(
    RaftClusterOptions options,
    ClusterConnection connection,
    SessionTracker session
)
{
    // A call with several nodes to try gives each attempt at least this long, if it has that much left.
    private static readonly TimeSpan _minAttemptTime = TimeSpan.FromSeconds(1);

    // The part of a long timeout that one attempt leaves for the other nodes.
    private static readonly TimeSpan _reserveForOtherNodes = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A single endpoint may be a load balancer, whose healthy nodes respond to the probes meant for a silent one. A
    /// long poll to such an endpoint is therefore resent after this time.
    /// </summary>
    private static readonly TimeSpan _maxUnwatchedWait = TimeSpan.FromSeconds(30);

    private readonly ClientTelemetry _telemetry = connection.Telemetry;

    private readonly EndpointSelector _selector = connection.Selector;

    private readonly AttemptSender _sender = new(
        options,
        connection.Transport,
        connection.Monitor,
        connection.Addresses
    );
    private WriteBatcher? _batcher;

    internal ClusterConnection Connection => connection;

    /// <summary>Whether it sends the calls of one user, for <see cref="RaftClusterClient.As"/>.</summary>
    internal bool IsView => options.HasOnlyToken;

    /// <summary>The newest session token; null for none.</summary>
    internal string? SessionToken => session.Token;

    internal EndpointSelector Selector => _selector;

    internal AttemptSender Sender => _sender;

    internal RaftClusterOptions Options => options;

    internal TimeProvider Time => options.Time;

    /// <summary>The clock for lease renewals. Its timer callbacks don't need the thread pool.</summary>
    internal TimeProvider RenewalTime => connection.RenewalTime;

    internal HttpMessageInvoker Http => connection.Transport.Http;

    internal NodeMonitor Monitor => connection.Monitor;

    /// <summary>
    /// Sends a call, with retries. Returns a 2xx, 304 or 404 response, or the 412 of a failed precondition, and throws
    /// for anything else.
    /// </summary>
    internal Task<Attempt.Responded> SendAsync(Call call, CancellationToken cancellation) =>
        WorkOwner is null ? SendTracedAsync(call, cancellation) : SendUntilSignOutAsync(call, cancellation);

    private async Task<Attempt.Responded> SendTracedAsync(Call call, CancellationToken cancellation)
    {
        call = call.Owner is null && GetOwner() is { } owner ? call with { Owner = owner } : call;
        using var trace = CallTrace.Start(call, _telemetry, options.OnWrite);
        try
        {
            var response = await SendWithRetriesAsync(call, trace, cancellation);
            trace.Responded(response);
            return response;
        }
        catch (Exception failure)
        {
            trace.Failed(failure);
            throw;
        }
    }

    private async Task<Attempt.Responded> SendWithRetriesAsync(
        Call call,
        CallTrace trace,
        CancellationToken cancellation
    )
    {
        var timeout = Timeouts.Of(call.Timeout ?? options.Patience);
        var started = options.Time.GetTimestamp();
        var failures = new Failures { MayBeScanning = call.MayScan };
        var pauses = 0;
        var isBatched = MayBeBatched(call);

        // An earlier response has named a leader whose address is unknown. One call looks it up for all.
        if (call.PrefersLeader && _selector.TakeUnresolvedLeader(IsView))
        {
            await FindLeaderAsync(call.Owner, timeout, cancellation);
        }

        for (var attempts = 1; ; attempts++)
        {
            cancellation.ThrowIfCancellationRequested();
            var reader = call.ReadsRows ? await ChooseReaderAsync(timeout, cancellation) : null;
            var remaining = timeout - options.Time.GetElapsedTime(started);
            var endpoint = reader?.Address ?? _selector.Choose(call.PrefersLeader);
            if (remaining <= TimeSpan.Zero)
            {
                // A backoff delay may overshoot. On a busy machine the timeout may even expire before the first
                // attempt.
                throw failures.TimedOutBefore(endpoint);
            }

            // 1. Send one attempt, in a batch if possible.
            var limit = IdleLimit(call, endpoint, timeout, remaining);
            var attempt = isBatched ? await GetBatcher().TryAsync(call, endpoint, limit, cancellation) : null;
            if (attempt is null)
            {
                // The batcher returns null if the node takes no batches, or has rejected this one. The write is then
                // sent on its own from now on, unless an earlier batch may have applied it.
                isBatched &= failures.MayBeApplied;
                var limits = AttemptSender.LimitsOf(call, limit, TotalLimit(call, remaining));
                attempt = isBatched
                    ? MustStayBatched()
                    : await Track(reader, _sender.SendAsync(call, endpoint, limits, cancellation));
            }

            trace.Attempted(endpoint, attempt);
            // 2. A restored cluster rejects older session tokens.
            if (WithNewSession(call, attempt) is { } renewed)
            {
                call = renewed;
                continue;
            }

            // 3. Return or throw, unless the attempt should be retried.
            var verdict = RetryPolicy.Decide(call.Kind, attempt);
            if (verdict is not Verdict.Retry)
            {
                return Conclude(call, attempt, verdict, endpoint, failures, attempts);
            }

            // 4. Record the failure, switch to another node, and back off.
            failures.Record(endpoint, attempt, RetryPolicy.MayHaveApplied(call.Kind, attempt));
            call = call.ForRetry(attempt, failures.MayBeApplied);
            var step = RetryPolicy.StepAfter(attempt, attempts % _selector.Endpoints.Length == 0);
            if (step is RetryStep.Resend)
            {
                continue;
            }

            if (step is RetryStep.SwitchNode or RetryStep.SwitchNodeAndPause)
            {
                Leave(endpoint, call, attempt);
            }

            var pause = step is RetryStep.SwitchNode ? TimeSpan.Zero : Pause(pauses++, attempt);
            if (pause >= timeout - options.Time.GetElapsedTime(started))
            {
                throw failures.AsException();
            }

            _telemetry.RecordRetry(call, endpoint, attempt, pause);
            if (pause > TimeSpan.Zero)
            {
                await BlockingCalls.DelayAsync(pause, options.Time, cancellation);
            }
        }
    }

    /// <summary>A call with a <see cref="ClientSession"/>, or one that blocks its thread, is sent on its own.</summary>
    private static bool MayBeBatched(Call call) =>
        call is { BatchItem: not null, Tracker: null } && !BlockingCalls.IsEnabled;

    /// <summary>A transfer that makes progress may outlast the default timeout, but not an explicit one.</summary>
    private TimeSpan TotalLimit(Call call, TimeSpan remaining) =>
        call.OutlastsTimeout || (call.Timeout ?? options.SpecifiedTimeout) is null ? Timeouts.Endless : remaining;

    /// <summary>The one retry after a node has rejected the session token; null if there is none.</summary>
    private Call? WithNewSession(Call call, Attempt attempt)
    {
        if (call.FollowsSession && TryResetSession(call.Session, attempt))
        {
            return call with { Session = session.Token, FollowsSession = false };
        }

        return call.MayDropSession && attempt is Attempt.Responded reply && SessionTracker.IsRejected(reply.Problem)
            ? call with
            {
                Session = (call.Tracker ?? session).Restart(call.Session, reply.Headers.Session),
                MayDropSession = false,
            }
            : null;
    }

    private void Leave(Uri endpoint, Call call, Attempt attempt)
    {
        _selector.Avoid(endpoint);
        if (attempt is Attempt.Responded { Problem.Code: "too-few-copies" } lacking)
        {
            _selector.Bypass(lacking);
        }

        Learn(call, attempt);
    }

    /// <summary>The node that <see cref="RaftClusterOptions.ReadFrom"/> asks for; null if there is none.</summary>
    internal async ValueTask<ReadBalancer.Node?> ChooseReaderAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        if (connection.Survey is { } survey)
        {
            await survey.RefreshAsync(this, timeout, cancellation);
        }

        return connection.Balancer?.Choose();
    }

    private Task<Attempt> Track(ReadBalancer.Node? reader, Task<Attempt> sending) =>
        reader is null ? sending : connection.Balancer!.TrackAsync(reader, sending);

    /// <summary>
    /// Ends a call after its last attempt: returns the response, or throws. <paramref name="failures"/> has the earlier
    /// attempts, which may have applied the write whatever the last one says.
    /// </summary>
    private Attempt.Responded Conclude(
        Call call,
        Attempt attempt,
        Verdict verdict,
        Uri endpoint,
        Failures failures,
        int attempts
    )
    {
        // A node has reported an earlier attempt as applied, and that outcome overrides any later failure.
        var hasSucceeded = attempt is Attempt.Responded { Status: < HttpStatusCode.MultipleChoices };
        if (failures.Applied is { } applied && !hasSucceeded)
        {
            throw applied;
        }

        if (verdict is Verdict.Unknown)
        {
            throw Unknown(attempt, endpoint);
        }

        // The verdict is Done or Fail, so there is a response. But it may not tell what became of an earlier attempt.
        var response = (Attempt.Responded)attempt;
        if (failures.MayBeApplied && !RetryPolicy.Settles(call, response))
        {
            throw new OutcomeUnknownException(
                $"An earlier attempt may have been applied, and now the write is rejected: {response.Failure}",
                endpoint,
                Failed(call, response, endpoint)
            );
        }

        return verdict is Verdict.Done
            ? Accept(call, response with { Attempts = attempts }, endpoint)
            : throw Failed(call, response, endpoint);
    }

    /// <summary>
    /// The result for a write whose batch was rejected, although an earlier batch may have applied it. Its idempotency
    /// key may then be bound to the batched form, and the node would take the same write on its own for a different
    /// one. So it counts as not sent, and the next attempt is a batch again.
    /// </summary>
    private static Attempt.NotSent MustStayBatched() =>
        new(
            "it rejected the batch that contained this request",
            new InvalidOperationException("the idempotency key may already be bound to an item of a batch")
        );

    /// <summary>Adopts the session token of a restored cluster that has rejected the client's token.</summary>
    /// <returns>Whether the client now has another token than the one that was sent.</returns>
    internal bool TryResetSession(string? sent, Attempt? attempt)
    {
        if (attempt is not Attempt.Responded response || !SessionTracker.IsRejected(response.Problem))
        {
            return false;
        }

        if (IsView)
        {
            _ = session.Restart(sent, response.Headers.Session);
        }

        session.Observe(response.Headers.Session, response.Headers.Revision, advances: false, rejects: true);
        return session.Token != sent;
    }

    /// <summary>Throws if a node has advertised an address, and that does not lead to this cluster.</summary>
    internal async Task CheckAddressAsync(Uri endpoint, CancellationToken cancellation)
    {
        if (await _sender.CheckAsync(endpoint, Timeouts.Endless, cancellation) is (_, { } failure))
        {
            throw new HttpRequestException(failure.Reason, failure.Cause);
        }
    }

    /// <summary>Sends a call once to one node, without retries.</summary>
    internal async Task<Attempt.Responded> SendOnceAsync(Call call, Uri endpoint, CancellationToken cancellation)
    {
        var timeout = Timeouts.Of(call.Timeout ?? options.Patience);
        var limits = new AttemptLimits(timeout, timeout, AbandonsSilentNode: false);
        var attempt = await _sender.SendAsync(call, endpoint, limits, cancellation);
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
    private async Task FindLeaderAsync(CallOwner? owner, TimeSpan timeout, CancellationToken cancellation)
    {
        var limit = timeout / 2 < _minAttemptTime ? timeout / 2 : _minAttemptTime;
        var call = ClusterCall.View with { Owner = owner };
        var attempt = await _sender.SendAsync(call, _selector.Choose(prefersLeader: false), limit, cancellation);
        // If this fails, the call goes to any node, which forwards it at the cost of one hop.
        if (
            attempt is Attempt.Responded { Status: HttpStatusCode.OK } response
            && ClusterCall.Read(response) is { } status
        )
        {
            _selector.LearnStatus(response, status);
        }
        else if (attempt is Attempt.Responded { Status: HttpStatusCode.Forbidden })
        {
            // The token may not list the members, so asking again would be useless.
            _selector.StopResolvingLeaders(IsView);
        }
    }

    private WriteBatcher GetBatcher() =>
        LazyInitializer.EnsureInitialized(ref _batcher, () => new WriteBatcher(options, Tokens, _sender.SendAsync));

    /// <summary>How long an attempt may go without moving bytes, at a node that is not silent.</summary>
    private TimeSpan IdleLimit(Call call, Uri endpoint, TimeSpan timeout, TimeSpan remaining)
    {
        // A call that waits at its only endpoint, as for a lock, is resent periodically. That stops two periods before
        // its timeout, so that the last request still has time for a response.
        var waitsAtNode = call.TargetWithin is not null;
        if (waitsAtNode && remaining > _maxUnwatchedWait * 2 && !Monitor.HasAlternative(endpoint))
        {
            return _maxUnwatchedWait;
        }

        // The monitor has no witness for a client's only endpoint, but a read can go to a node that a survey has found.
        var hasOtherReaders = call is { ReadsRows: true, MayScan: false } && connection.Balancer is { Count: > 1 };
        if (hasOtherReaders && !Monitor.HasAlternative(endpoint) && Timeouts.Of(options.SilenceTimeout) < remaining)
        {
            return options.SilenceTimeout;
        }

        // Stay with this node if leaving early would make a write's outcome unknown, if the call is meant to wait
        // there, or if there is no other node.
        var cannotBeRetried = call.Kind is CallKind.Write;
        var hasOwnWait = !call.SendsWaitHeader;
        if (cannotBeRetried || hasOwnWait || _selector.Endpoints.Length == 1)
        {
            return remaining;
        }

        // Buffers hide the first seconds of a long upload, and a retry on another node would have to cross the same
        // link. A scan would start again there.
        var isLongUpload = call.Body is { Length: > TrackedContent.PartLength * 4 };
        if ((isLongUpload || call.MayScan) && timeout != Timeouts.Endless)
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
        if (attempt is Attempt.Responded response && _selector.IsOfOwnCluster(response))
        {
            // An error response may only echo the token that was sent. That token may be another site's, while the
            // response's revision is this site's, so the two must not be stored together.
            var isEchoed = response.Problem is { Code: not "absent" } && response.Headers.Session == call.Session;
            var isResult = (int)response.Status < 400 || response.Problem?.Code is "absent";
            (call.Tracker ?? session).Observe(
                isEchoed ? null : response.Headers.Session,
                response.Headers.Revision,
                advances: call.AdvancesSession && isResult,
                rejects: SessionTracker.IsRejected(response.Problem) && (call.FollowsSession || call.MayDropSession),
                showsData: response.ShowsData
            );
            _telemetry.ObserveLeader(response.Headers.Leader, response.Headers.Term);
            _selector.LeaveIfSlow(response);
            _selector.LearnLeader(
                response,
                response.Problem?.Leader?.Id ?? response.Headers.Leader,
                response.Problem?.Leader?.Url
            );
            if (isResult && response.Headers.Covers is { } covers)
            {
                call.OnPartial?.Invoke(covers);
            }
        }
    }

    private static RaftClusterException Failed(Call call, Attempt.Responded response, Uri endpoint)
    {
        var problem = response.Failure;
        if (problem.Outcome is Outcome.Unspecified)
        {
            problem = problem with { Outcome = Outcome.NotApplied };
        }

        // The write carried the session token of its lock's grant. Only a restored cluster rejects that token, and
        // there the lock is no longer held. So report a stale fence, and not a bad token.
        if (call.IsFenced && SessionTracker.IsRejected(problem))
        {
            problem = problem with
            {
                Status = (int)HttpStatusCode.PreconditionFailed,
                Code = RetryPolicy.FencedCode,
                Detail =
                    "the cluster was restored since the lock was granted, which released the lock; nothing changed",
            };
        }

        return problem.Code switch
        {
            RetryPolicy.FencedCode => new FencedException(problem, endpoint),
            RetryPolicy.UniqueCode => new UniqueViolationException(problem, endpoint),
            _ => new RaftClusterException(problem, endpoint),
        };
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
}
