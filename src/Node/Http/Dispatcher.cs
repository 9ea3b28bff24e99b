using System.Diagnostics;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Http.Access;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Http;

/// <summary>
/// The entry point of every HTTP request. It creates the <see cref="Call"/>, runs the checks that apply to all
/// requests, passes the call to <see cref="Routes"/>, records metrics and traces, and turns exceptions into responses.
/// It replaces ASP.NET Core's routing, model binding and result objects, which cost more than a small write does.
/// </summary>
internal sealed partial class Dispatcher(HttpServices api)
{
    /// <summary>Kestrel has no exception type for this, so it is recognized by its message.</summary>
    private const string StreamWasReset = "The client reset the request stream.";

    /// <summary>
    /// The maximum length of a URL: enough for two keys of full length and a page token, with every byte
    /// percent-encoded.
    /// </summary>
    public const int LongestAddress = 16 << 10;

    private readonly bool _isLogged = api.Log.IsEnabled(LogLevel.Critical);
    private readonly RouteMeters _meters = new(api.Diagnosis.Metrics, Routes.With(api.Features).Count());

    /// <summary>Handles a request.</summary>
    public Task InvokeAsync(HttpContext http, bool lacksSlot)
    {
        _meters.Begin();
        var begun = api.Time.GetTimestamp();
        var span = NodeTrace.BeginRequest(http.Request.Headers, _isLogged);
        var call = new Call(http, api, Call.TargetOf(http));
        ValueTask answer;
        try
        {
            answer = AnswerAsync(call, lacksSlot);
        }
        catch (Exception failure)
        {
            answer = new ValueTask(FailAsync(call, failure));
        }

        if (!answer.IsCompletedSuccessfully || call.RoomOfAnswer > 0)
        {
            var answered = AwaitAsync(call, answer, span, begun);
            // The connection's next request must not become part of this span.
            Activity.Current = null;
            return answered;
        }

        End(call, span, begun, isLoad: true);
        return Task.CompletedTask;
    }

    private ValueTask AnswerAsync(Call call, bool lacksSlot)
    {
        api.Origins?.Admit(call.Http);
        call.IsSocket = api.WebSockets.Recognize(call);

        // Reserve a slot first, because even a rejection can keep its connection busy.
        var overloaded = lacksSlot ? OpenRequests.ReserveSlot(call) : null;
        call.IsOverBudget = overloaded is not null;

        // These checks come first, for every path and protocol.
        if ((api.Browsers?.Refuse(call.Request) ?? CheckLength(call.Target) ?? overloaded) is { } refusal)
        {
            return call.RefuseAsync(refusal);
        }

        return api.Origins is not null && AllowedOrigins.IsPreflight(call.Request)
            ? AllowedOrigins.AnswerPreflightAsync(call)
            : Routes.AnswerAsync(call);
    }

    private static Problem? CheckLength(in RequestTarget target) => target.Path.Length + target.Query.Length <= LongestAddress
        ? null
        : new Problem(ProblemCode.TooLarge, $"the address has more than {LongestAddress} bytes; nothing was done. A longer key goes in the body of a transaction", "address")
        {
            Status = StatusCodes.Status414UriTooLong,
        };

    private async Task AwaitAsync(Call call, ValueTask answer, Activity? span, long begun)
    {
        var isLoad = false;
        try
        {
            await answer;
            if (call.RoomOfAnswer > 0 && !call.IsCutOff)
            {
                // The response's memory stays reserved until the client has read it.
                _ = await SlicedAnswer.FlushAsync(call, holdsRoom: true);
            }

            isLoad = true;
        }
        catch (Exception failure)
        {
            await FailAsync(call, failure);
        }
        finally
        {
            End(call, span, begun, isLoad);
        }
    }

    private void End(Call call, Activity? span, long begun, bool isLoad)
    {
        RequestSpan.End(call, span);
        var took = api.Time.GetElapsedTime(begun);
        _meters.End(call, took);
        if (isLoad)
        {
            call.NoteLoad(took);
        }

        span?.Stop();
    }

    private async Task FailAsync(Call call, Exception failure)
    {
        switch (failure)
        {
            case InvariantException broken:
                LogBroken(api.Log, broken.Message);
                FailStop.Now(ExitCode.Internal, broken.Message);
                return;
            case StorageException failed:
                // The state on disk is unknown from here on, so nothing more may be served.
                api.Consensus.Fail(failed);
                return;
            case BadHttpRequestException bad:
                CloseAfterResponse(call);
                await call.RefuseAsync(Refusal(bad));
                return;
            case OperationCanceledException or ConnectionResetException or IOException when call.Aborted.IsCancellationRequested:
            // Kestrel fails the read of the body some time before it cancels the request.
            case ConnectionResetException or IOException { Message: StreamWasReset }:
            case { InnerException: ConnectionAbortedException or ConnectionResetException }:
                // The client has disconnected, so no response is sent.
                CloseAfterResponse(call);
                call.Abort();
                return;
            default:
                LogFailure(api.Log, call.Method, call.Target.Path, failure);
                await call.RefuseAsync(new Problem(ProblemCode.Internal, "the node failed; its log says more")
                {
                    Outcome = call.MayChange ? ProblemOutcome.Unknown : ProblemOutcome.NotApplied,
                });
                return;
        }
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
    private static Problem Refusal(BadHttpRequestException bad) => bad.StatusCode switch
    {
        StatusCodes.Status413PayloadTooLarge => new Problem(ProblemCode.TooLarge, bad.Message, "body"),
        StatusCodes.Status408RequestTimeout => new Problem(ProblemCode.RequestTimeout, bad.Message, "body") { Retryable = true },
        _ => Problem.Malformed("body", bad.Message),
    };

    [LoggerMessage(1, LogLevel.Critical, "An invariant does not hold: {Message}")]
    private static partial void LogBroken(ILogger logger, string message);

    [LoggerMessage(2, LogLevel.Error, "{Method} {Path} failed")]
    private static partial void LogFailure(ILogger logger, string method, string path, Exception failure);
}
