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
/// The end of the server's pipeline: one request in, one answer out. It stands where routing, model binding and
/// result objects would, which cost more than a small write does.
/// </summary>
internal sealed partial class Dispatcher(HttpServices api)
{
    /// <summary>The server has no type of exception for it.</summary>
    private const string StreamWasReset = "The client reset the request stream.";

    /// <summary>The longest address: room for two keys of full length and a page token, each byte percent-encoded.</summary>
    public const int LongestAddress = 16 << 10;

    private readonly bool _isLogged = api.Log.IsEnabled(LogLevel.Critical);
    private readonly RouteMeters _meters = new(api.Diagnosis.Metrics, Routes.With(api.Features).Count());

    /// <summary>Answers a request.</summary>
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
            // The connection's next request is no part of it.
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

        // A rejection can keep its connection busy, too.
        var overloaded = lacksSlot ? OpenRequests.ReserveSlot(call) : null;
        call.IsOverBudget = overloaded is not null;

        // Before all else, for whatever is asked and however it is spoken.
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
                // The answer keeps its room until the client has taken it.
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
                // What is on disk is unknown from here on: nothing more may be served.
                api.Consensus.Fail(failed);
                return;
            case BadHttpRequestException bad:
                CloseAfterResponse(call);
                await call.RefuseAsync(Refusal(bad));
                return;
            case OperationCanceledException or ConnectionResetException or IOException when call.Aborted.IsCancellationRequested:
            // The server cancels the request only some time after it has told the reader of its body.
            case ConnectionResetException or IOException { Message: StreamWasReset }:
            case { InnerException: ConnectionAbortedException or ConnectionResetException }:
                // The client left; there is nobody to answer.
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

    /// <summary>Otherwise the server looks for another request in the rest of the broken body.</summary>
    private static void CloseAfterResponse(Call call)
    {
        if (!HttpProtocol.IsHttp2(call.Request.Protocol))
        {
            call.Http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }
    }

    /// <summary>The server noticed it while the body came, so nothing was done yet.</summary>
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
