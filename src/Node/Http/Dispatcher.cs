using System.Diagnostics;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Http;

/// <summary>
/// The entry point of every HTTP request. It creates the <see cref="Call"/>, runs the checks that apply to all
/// requests, passes the call to <see cref="Routes"/>, records metrics and traces, and turns exceptions into responses.
/// It replaces ASP.NET Core's routing, model binding and result objects, which cost more than a small write does.
/// </summary>
internal sealed class Dispatcher(HttpServices api)
{
    /// <summary>Kestrel has no exception type for this, so it is recognized by its message.</summary>
    private const string StreamWasReset = "The client reset the request stream.";

    /// <summary>
    /// The maximum length of a URL: enough for two keys of full length and a page token, with every byte
    /// percent-encoded.
    /// </summary>
    public const int MaxUrlLength = 16 << 10;

    // Whether logging is on at all. Log lines name their trace, so every request then needs a span.
    private readonly bool _isLogged = api.Log.IsEnabled(LogLevel.Critical);
    private readonly RouteMeters _meters = new(
        api.Diagnosis.Metrics,
        Routes.With(api.Features).Max(static route => route.Number) + 1
    );

    /// <summary>Handles a request.</summary>
    /// <param name="lacksSlot">Whether its connection has not yet reserved memory (a slot) for it.</param>
    public Task InvokeAsync(HttpContext http, bool lacksSlot)
    {
        _meters.Begin();
        var started = api.Time.GetTimestamp();
        var span = NodeTrace.BeginRequest(http.Request.Headers, _isLogged);
        var call = new Call(http, api, Call.TargetOf(http));
        ValueTask response;
        try
        {
            response = RespondAsync(call, lacksSlot);
        }
        catch (Exception failure)
        {
            response = new ValueTask(FailAsync(call, failure));
        }

        // A response that is complete and has no memory reserved ends below, without an async state machine.
        if (!response.IsCompletedSuccessfully || call.ReservedResponseBytes > 0)
        {
            var responded = AwaitAsync(call, response, span, started);
            // The connection's next request must not become part of this span.
            Activity.Current = null;
            return responded;
        }

        End(call, span, started, countsAsLoad: true);
        return Task.CompletedTask;
    }

    private ValueTask RespondAsync(Call call, bool lacksSlot)
    {
        // Three steps precede the routing.
        // 1. Add the CORS headers, and recognize a WebSocket handshake. A rejection depends on both.
        api.WebOrigins?.Admit(call.Http);
        call.IsSocket = api.WebSockets.Recognize(call);

        // 2. Reserve a slot, because even a rejection can keep its connection busy.
        var overloaded = lacksSlot ? OpenRequests.ReserveSlot(call) : null;
        call.IsOverBudget = overloaded is not null;

        // 3. Run the checks that apply to every path and protocol.
        var invalid =
            api.Browsers?.Reject(call.Request)
            ?? CheckLength(call.Target)
            ?? CheckCharacters(call.Target)
            ?? call.MoveParametersToHeaders();
        if ((invalid ?? overloaded) is { } rejection)
        {
            return call.RejectAsync(rejection);
        }

        if (call.Request.Headers[HeaderNames.Incarnation] is [{ } meant] && !api.SessionHistory.MayBe(meant))
        {
            return RejectMisdirectedAsync(call);
        }

        var headers = call.Request.Headers;
        if (headers[HeaderNames.Attempt] is [{ } attempt] && headers.ContainsKey(HeaderNames.ForwardedBy))
        {
            call.Origin = Consensus.ProposalOrigin.FromHeader(attempt);
        }

        return api.WebOrigins is not null && AllowedOrigins.IsPreflight(call.Request)
            ? AllowedOrigins.RespondWithPreflightAsync(call)
            : Routes.RespondAsync(call);
    }

    /// <summary>Rejects a request for another cluster, whose node had this address before.</summary>
    private ValueTask RejectMisdirectedAsync(Call call)
    {
        // The handshake of a WebSocket must fail, or the forwarding node would relay this rejection as final.
        call.IsSocket = false;
        var responded = call.RejectAsync(
            Problem.Malformed(
                HeaderNames.Incarnation,
                "the request is meant for another cluster: this cluster's incarnation id "
                    + $"is {api.SessionHistory.Incarnation}; nothing was done"
            )
        );
        Forwarder.MarkAsRefused(call.Response);
        return responded;
    }

    private static Problem? CheckLength(in RequestTarget target) =>
        target.Path.Length + target.Query.Length <= MaxUrlLength
            ? null
            : new Problem(
                ProblemCode.TooLarge,
                $"the URL has more than {MaxUrlLength} bytes; nothing was done. "
                    + "Send a longer key in the body of a transaction",
                "address"
            )
            {
                Status = StatusCodes.Status414UriTooLong,
            };

    /// <summary>
    /// Rejects the invalid targets that Kestrel accepts only in HTTP/1.1. Forwarded in HTTP/2, they would end or stall
    /// the connection to the leader, which all callers share.
    /// </summary>
    private static Problem? CheckCharacters(in RequestTarget target)
    {
        if (
            target.Path.Contains('\r', StringComparison.Ordinal)
            || target.Query.Contains('\r', StringComparison.Ordinal)
        )
        {
            return Problem.Malformed("address", "the URL contains a carriage return; remove it, or write it as %0D");
        }

        return target.Path.Contains("%00", StringComparison.Ordinal)
            ? Problem.Malformed("address", "the URL path must not contain a NUL character (%00)")
            : null;
    }

    private async Task AwaitAsync(Call call, ValueTask response, Activity? span, long started)
    {
        var countsAsLoad = false;
        try
        {
            await response;
            if (call.ReservedResponseBytes > 0 && !call.IsAborted)
            {
                // The response's memory stays reserved until the client has read it.
                _ = await SlicedResponse.FlushAsync(call, holdsMemory: true);
            }

            countsAsLoad = true;
        }
        catch (Exception failure)
        {
            await FailAsync(call, failure);
        }
        finally
        {
            End(call, span, started, countsAsLoad);
        }
    }

    /// <summary>
    /// Ends the request in its caller's account, the trace and the metrics. The load statistics leave out one that
    /// failed while it was awaited.
    /// </summary>
    private void End(Call call, Activity? span, long started, bool countsAsLoad)
    {
        call.LeaveAccount();
        RequestSpan.End(call, span);
        var elapsed = api.Time.GetElapsedTime(started);
        _meters.End(call, elapsed);
        call.RecordInTop(started, elapsed);
        if (countsAsLoad)
        {
            call.RecordLoad(elapsed);
        }

        span?.Stop();
    }

    private async Task FailAsync(Call call, Exception failure)
    {
        switch (failure)
        {
            case StorageException corrupt when api.Consensus.TryContain(corrupt):
                await RejectAsInternalAsync(call, "the request failed because it read corrupt data");
                return;
            case StorageException failed:
                // The state on disk is unknown from here on, so nothing more may be served.
                api.Consensus.Fail(failed);
                return;
            case BadHttpRequestException bad:
                CloseAfterResponse(call);
                await call.RejectAsync(Rejection(bad));
                return;
            // The next four cases all mean that the client has disconnected, so no response is sent.
            case OperationCanceledException
            or ConnectionResetException
            or IOException when call.Aborted.IsCancellationRequested:
            // Kestrel fails the read of the body some time before it cancels the request.
            case ConnectionResetException or IOException { Message: StreamWasReset }:
            case { InnerException: ConnectionAbortedException or ConnectionResetException }:
            // Kestrel has reset the stream for the client's error, such as a short body. Its type is internal.
            case IOException { InnerException: { } cause } when cause.GetType().Name == "Http2StreamErrorException":
                CloseAfterResponse(call);
                call.Abort();
                return;
            // A handler catches its timeout only where it knows more about the outcome.
            case OperationCanceledException when call.HasTimedOut && call.Etcd is null:
                if (call.MayChange)
                {
                    call.RecordPossibleEffect();
                }

                await call.RejectAsync(Forwarding.TimedOut(call));
                return;
            default:
                api.Failures.ReportRequest(call.Etcd?.Method.Name ?? $"{call.Method} {call.Route?.Path}", failure);
                await RejectAsInternalAsync(call, "the request failed with an internal error");
                return;
        }
    }

    private static ValueTask RejectAsInternalAsync(Call call, string detail)
    {
        call.Etcd = call.Etcd is var (method, _) ? (method, StatusCode.Internal) : null;
        if (call.Etcd is null && call.Response.BodyWriter is { CanGetUnflushedBytes: true, UnflushedBytes: > 0 })
        {
            // Kestrel can't take back what was written, and would send the error without its body.
            call.Abort();
            return default;
        }

        return call.RejectAsync(
            new Problem(ProblemCode.Internal, $"{detail}; see the node's log for details")
            {
                Outcome = call.MayChange ? ProblemOutcome.Unknown : ProblemOutcome.NotApplied,
            }
        );
    }

    /// <summary>
    /// Closes the connection, or the server would parse the rest of the broken body as another request.
    /// </summary>
    private static void CloseAfterResponse(Call call)
    {
        if (!HttpProtocol.IsHttp2(call.Request.Protocol))
        {
            call.Http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }
    }

    /// <summary>The error for a body that Kestrel rejected while receiving it. Nothing was changed yet.</summary>
    private static Problem Rejection(BadHttpRequestException bad) =>
        bad.StatusCode switch
        {
            StatusCodes.Status413PayloadTooLarge => new Problem(ProblemCode.TooLarge, bad.Message, "body"),
            StatusCodes.Status408RequestTimeout => new Problem(ProblemCode.RequestTimeout, bad.Message, "body")
            {
                Retryable = true,
            },
            _ => Problem.Malformed("body", bad.Message),
        };
}
