using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Http;

/// <summary>
/// Wraps the handlers of administrators' requests, so that each request is written to the audit log before it starts
/// and again when it ends. A forwarded request is logged on both nodes.
/// </summary>
internal static partial class Audited
{
    /// <summary>Of a longer body, only the length is logged.</summary>
    private const int MaxLoggedBody = 16 << 10;

    /// <summary>The only query parameter that is logged. It says where an incremental backup starts.</summary>
    private const string Since = "since";

    private static readonly ConcurrentDictionary<Handler, string> _names = new();

    /// <summary>Returns a handler that logs the request around another handler.</summary>
    /// <param name="writeBody">Writes a body that may contain secrets; null to log the body unchanged.</param>
    /// <param name="onlyAdmins">Whether other callers can change nothing, and so must not fill the log.</param>
    public static Handler As(
        string action,
        Handler handler,
        Action<Utf8JsonWriter, JsonElement>? writeBody = null,
        bool onlyAdmins = false
    )
    {
        Handler audited = call =>
            call.Api.Audit is { } audit && !(onlyAdmins && call.Caller is { Right: not Right.Admin })
                ? RespondAsync(call, audit, action, handler, writeBody)
                : handler(call);
        _names[audited] = action;
        return audited;
    }

    /// <summary>A handler's name in the audit log; null when it is not audited.</summary>
    public static string? NameOf(Handler handler) => _names.GetValueOrDefault(handler);

    /// <summary>
    /// Rejects an unauthorized request and logs it, because a stolen token shows there first. These lines are
    /// rate-limited, so that they can't push others out of the log.
    /// </summary>
    public static async ValueTask RejectAsync(Call call, string name, Problem problem)
    {
        // The limiter returns null to suppress this line, and otherwise how many lines it has suppressed before it.
        if (
            call.Api.Audit is { } audit
            && (call.Caller is null ? audit.UnauthenticatedLimiter : audit.RejectionLimiter).TryAcquire() is { } leftOut
        )
        {
            try
            {
                await audit.RecordUnlessStalledAsync(
                    new AuditAction(
                        name,
                        json => WriteCaller(json, call),
                        json =>
                        {
                            json.WriteString("method", call.Method);
                            json.WriteString("path", call.Target.Path);
                            json.WriteString("outcome", AuditLog.NotApplied);
                            json.WriteNumber("status", HttpCodes.StatusOf(problem.Code));
                            json.WriteString("problem", HttpCodes.Text(problem.Code).Code);
                            if (leftOut > 0)
                            {
                                json.WriteNumber("leftOut", leftOut);
                            }
                        }
                    )
                );
            }
            catch (Exception failed) when (AuditLog.IsFailure(failed))
            {
                // The request is rejected whether or not the line was written.
                LogRefused(call.Api.Log, name, audit.Path, OneLine.Of(failed));
            }
        }

        await call.RejectAsync(problem);
    }

    private static async ValueTask RespondAsync(
        Call call,
        AuditLog audit,
        string name,
        Handler handler,
        Action<Utf8JsonWriter, JsonElement>? writeBody
    )
    {
        var body = await PeekAsync(call);
        AuditEntry entry;
        try
        {
            entry = await call.BeginAuditAsync(
                audit,
                new AuditAction(
                    name,
                    json => WriteCaller(json, call),
                    json => WriteParameters(json, call, body, writeBody)
                )
            );
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            LogRefused(call.Api.Log, name, audit.Path, OneLine.Of(failed));
            await call.RejectAsync(
                new Problem(
                    ProblemCode.AuditFailed,
                    $"the request can't be written to this node's audit log, so nothing was done: {OneLine.Of(failed)}"
                )
                {
                    Retryable = true,
                }
            );
            return;
        }

        try
        {
            await handler(call);
        }
        catch (Exception failed)
        {
            await EndAsync(
                call,
                audit,
                entry,
                AuditLog.Unknown,
                json => json.WriteString("error", failed.GetType().Name)
            );
            throw;
        }

        var (outcome, problem) = OutcomeOf(call);
        await EndAsync(
            call,
            audit,
            entry,
            outcome,
            json =>
            {
                json.WriteNumber("status", call.Response.StatusCode);
                if (problem is not null)
                {
                    json.WriteString("problem", problem);
                }

                if (call.Relay.Node is { } other)
                {
                    json.WriteString("forwardedTo", other);
                }
            }
        );
    }

    /// <summary>
    /// Logs the outcome. The action can't be undone, so a failure to log it is only reported in the node's log.
    /// </summary>
    private static async ValueTask EndAsync(
        Call call,
        AuditLog audit,
        AuditEntry entry,
        string outcome,
        Action<Utf8JsonWriter> more
    )
    {
        try
        {
            await audit.EndAsync(entry, outcome, more);
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            LogLost(call.Api.Log, outcome, entry.Action.Name, entry.Id, audit.Path, OneLine.Of(failed));
        }
    }

    /// <summary>The outcome to log for a finished request, and its error code; null if it has none.</summary>
    private static (string Outcome, string? Problem) OutcomeOf(Call call)
    {
        // This node closed the connection before the response was complete, so its status proves nothing.
        if (call.IsAborted)
        {
            return (call.IsWrite ? AuditLog.Unknown : AuditLog.NotApplied, null);
        }

        if (call.Rejection is { } rejected)
        {
            return (HttpCodes.Text(rejected.Outcome), HttpCodes.Text(rejected.Code).Code);
        }

        return call.Response.StatusCode switch
        {
            StatusCodes.Status202Accepted => ("accepted", null),
            < StatusCodes.Status300MultipleChoices => (AuditLog.Applied, null),
            // A redirect does nothing.
            < StatusCodes.Status400BadRequest => (AuditLog.NotApplied, null),
            // This node has rejected nothing, so the error is from the node to which it forwarded the request.
            _ => OutcomeOf(call.ForwardedRejection),
        };
    }

    /// <summary>Reads the outcome and the code from another node's error response.</summary>
    private static (string Outcome, string? Problem) OutcomeOf(ReadOnlySpan<byte> problem)
    {
        var reader = new Utf8JsonReader(problem);
        try
        {
            return JsonDocument.TryParseValue(ref reader, out var document) ? Read(document) : (AuditLog.Unknown, null);
        }
        catch (JsonException)
        {
            return (AuditLog.Unknown, null);
        }

        static (string, string?) Read(JsonDocument document)
        {
            using (document)
            {
                return (TextOf(document, "outcome") ?? AuditLog.Unknown, TextOf(document, "code"));
            }
        }
    }

    private static string? TextOf(JsonDocument document, string name) =>
        document.RootElement.ValueKind == JsonValueKind.Object
        && document.RootElement.TryGetProperty(name, out var text)
        && text.ValueKind == JsonValueKind.String
            ? text.GetString()
            : null;

    /// <summary>
    /// Copies the body without consuming it. Returns null if there is none, or it is longer than any handler accepts.
    /// </summary>
    private static async ValueTask<byte[]?> PeekAsync(Call call)
    {
        if (!call.IsWrite || HttpMethods.IsDelete(call.Method))
        {
            return null;
        }

        var (problem, received) = await RequestBody.ReadAsync(call, RequestBody.MaxLength);
        if (problem is not null)
        {
            return null;
        }

        var body = JsonRequest.Utf8Of(call.Request, received.ToArray());

        // Mark the body as examined but not consumed, so that the handler can still read it.
        call.Request.BodyReader.AdvanceTo(received.Start, received.End);
        return body;
    }

    /// <summary>Writes the JSON members that identify the caller.</summary>
    public static void WriteCaller(Utf8JsonWriter json, Call call)
    {
        var connection = call.Request.HttpContext.Connection;
        if (connection.RemoteIpAddress is { } address)
        {
            json.WriteString("address", new IPEndPoint(address, connection.RemotePort).ToString());
        }

        if (call.Caller is { } caller)
        {
            json.WriteString("token", caller.Name);
        }

        if (call.Request.Headers.UserAgent is { Count: > 0 } agent)
        {
            json.WriteString("agent", agent.ToString());
        }

        if (call.Request.Headers[HeaderNames.ForwardedBy] is { Count: > 0 } other)
        {
            // Any client can send the header; a real node also presents the nodes' token.
            json.WriteString(
                call.Api.Options.Security.IsFromNode(call.Request) ? "forwardedBy" : "saysForwardedBy",
                other.ToString()
            );
        }
    }

    private static void WriteParameters(
        Utf8JsonWriter json,
        Call call,
        byte[]? body,
        Action<Utf8JsonWriter, JsonElement>? writeBody
    )
    {
        json.WriteString("method", call.Method);
        json.WriteString("path", call.Target.Path);
        // Read returns an error, so null means that the query is valid.
        if (QueryParameters.Read(call.Target.Query, out var query) is null && query.Take(Since) is { } since)
        {
            json.WriteString(Since, since);
        }

        if (body is not { Length: > 0 })
        {
            return;
        }

        if (body.Length > MaxLoggedBody || Parse(body) is not { } document)
        {
            json.WriteNumber("bodyBytes", body.Length);
            return;
        }

        using (document)
        {
            json.WritePropertyName("body");
            if (writeBody is null)
            {
                document.RootElement.WriteTo(json);
            }
            else
            {
                writeBody(json, document.RootElement);
            }
        }
    }

    /// <summary>Parses the body; null if it is not strict JSON, which its handler will reject.</summary>
    private static JsonDocument? Parse(byte[] body) =>
        StrictJson.Check(body) is null ? JsonDocument.Parse(body, StrictJson.Options) : null;

    [LoggerMessage(21, LogLevel.Error, "{Action} is rejected: it can't be written to the audit log {File}: {Reason}")]
    private static partial void LogRefused(ILogger logger, string action, string file, string reason);

    [LoggerMessage(
        22,
        LogLevel.Error,
        "the outcome '{Outcome}' of {Action} (id {Id}) can't be written to the audit log {File}: {Reason}"
    )]
    private static partial void LogLost(
        ILogger logger,
        string outcome,
        string action,
        string id,
        string file,
        string reason
    );
}
