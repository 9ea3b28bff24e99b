using System.Buffers;
using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Auditing;
using RaftCluster.Node.Faults;
using RaftCluster.Node.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>
/// What administrators ask for, written to the audit log before it is begun and when it is over. A request that goes on to
/// another node is written on both.
/// </summary>
internal static partial class Audited
{
    /// <summary>A longer body is not shown: only its length is.</summary>
    private const int LongestShown = 16 << 10;

    /// <summary>The parameter of a backup.</summary>
    private const string Since = "since";

    private static readonly ConcurrentDictionary<Handler, string> _names = new();

    /// <summary>An answer that is written to the audit log.</summary>
    /// <param name="action">What it is called there.</param>
    /// <param name="answer">Answers the request.</param>
    /// <param name="show">Writes a body that may hold secrets; null to write it as it is.</param>
    public static Handler As(string action, Handler answer, Action<Utf8JsonWriter, JsonElement>? show = null)
    {
        Handler audited = call =>
            call.Api.Audit is { } audit ? AnswerAsync(call, audit, action, answer, show) : answer(call);
        _names[audited] = action;
        return audited;
    }

    /// <summary>What an answer is called in the audit log; null when it is not written there.</summary>
    public static string? NameOf(Handler answer) => _names.GetValueOrDefault(answer);

    /// <summary>
    /// Refuses who may not ask for an action, and writes that down: a token that was stolen shows there first. So many at once, and then one
    /// now and then, so that nobody can push other lines out of the log.
    /// </summary>
    public static async ValueTask RefuseAsync(Call call, string name, Problem problem)
    {
        if (call.Api.Audit is { } audit && (call.Caller is null ? audit.Strangers : audit.Refusals).Take() is { } leftOut)
        {
            try
            {
                await audit.NoteAsync(new AuditAction(name, json => WriteAsker(json, call), json =>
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
                }));
            }
            catch (Exception failed) when (AuditLog.IsFailure(failed))
            {
                // Nothing is done, whether it is written or not.
                LogRefused(call.Api.Log, name, audit.Path, OneLine.Of(failed));
            }
        }

        await call.RefuseAsync(problem);
    }

    private static async ValueTask AnswerAsync(
        Call call, AuditLog audit, string name, Handler answer, Action<Utf8JsonWriter, JsonElement>? show)
    {
        var body = await PeekAsync(call);
        AuditEntry entry;
        try
        {
            entry = await audit.BeginAsync(
                new AuditAction(name, json => WriteAsker(json, call), json => WriteParameters(json, call, body, show)));
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            LogRefused(call.Api.Log, name, audit.Path, OneLine.Of(failed));
            await call.RefuseAsync(new Problem(
                ProblemCode.AuditFailed, $"the request can't be written to this node's audit log, so nothing was done: {OneLine.Of(failed)}")
            { Retryable = true });
            return;
        }

        try
        {
            await answer(call);
        }
        catch (Exception failed)
        {
            await EndAsync(call, audit, entry, AuditLog.Unknown, json => json.WriteString("error", failed.GetType().Name));
            throw;
        }

        var (outcome, problem) = OutcomeOf(call);
        await EndAsync(call, audit, entry, outcome, json =>
        {
            json.WriteNumber("status", call.Response.StatusCode);
            if (problem is not null)
            {
                json.WriteString("problem", problem);
            }

            if (call.ForwardedTo is { } other)
            {
                json.WriteString("forwardedTo", other);
            }
        });
    }

    /// <summary>It is done, or not, and can't be taken back: that this can't be written is all that is left to say.</summary>
    private static async ValueTask EndAsync(Call call, AuditLog audit, AuditEntry entry, string outcome, Action<Utf8JsonWriter> more)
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

    private static (string Outcome, string? Problem) OutcomeOf(Call call)
    {
        if (call.IsCutOff)
        {
            return (call.IsWrite ? AuditLog.Unknown : AuditLog.NotApplied, null);
        }

        if (call.Refused is { } refused)
        {
            return (HttpCodes.Text(refused.Outcome), HttpCodes.Text(refused.Code).Code);
        }

        return call.Response.StatusCode switch
        {
            StatusCodes.Status202Accepted => ("accepted", null),
            < StatusCodes.Status300MultipleChoices => (AuditLog.Applied, null),
            < StatusCodes.Status400BadRequest => (AuditLog.NotApplied, null),
            _ => OutcomeOf(call.ForwardedRefusal.Span),
        };
    }

    /// <summary>What the other node's refusal says.</summary>
    private static (string Outcome, string? Problem) OutcomeOf(ReadOnlySpan<byte> problem)
    {
        var reader = new Utf8JsonReader(problem);
        try
        {
            return JsonDocument.TryParseValue(ref reader, out var document)
                ? Read(document)
                : (AuditLog.Unknown, null);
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

    /// <summary>A copy of the body, which stays for the handler; null for none, or one that is longer than any handler takes.</summary>
    private static async ValueTask<byte[]?> PeekAsync(Call call)
    {
        if (!call.IsWrite || HttpMethods.IsDelete(call.Method))
        {
            return null;
        }

        var (problem, received) = await RequestBody.ReadAsync(call, RequestBody.Longest);
        if (problem is not null)
        {
            return null;
        }

        var body = TextFile.Utf8(received.ToArray()).ToArray();
        call.Request.BodyReader.AdvanceTo(received.Start, received.End);
        return body;
    }

    /// <summary>Writes who asks, as members of an object.</summary>
    public static void WriteAsker(Utf8JsonWriter json, Call call)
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
            // Everybody can state the header; a node shows the nodes' token besides.
            json.WriteString(call.Api.Options.Security.IsOfNode(call.Request) ? "forwardedBy" : "saysForwardedBy", other.ToString());
        }
    }

    private static void WriteParameters(
        Utf8JsonWriter json, Call call, byte[]? body, Action<Utf8JsonWriter, JsonElement>? show)
    {
        json.WriteString("method", call.Method);
        json.WriteString("path", call.Target.Path);
        if (QueryParameters.Read(call.Target.Query, out var query) is null && query.Take(Since) is { } since)
        {
            json.WriteString(Since, since);
        }

        if (body is not { Length: > 0 })
        {
            return;
        }

        if (body.Length > LongestShown || Parse(body) is not { } document)
        {
            json.WriteNumber("bodyBytes", body.Length);
            return;
        }

        using (document)
        {
            json.WritePropertyName("body");
            (show ?? (static (to, all) => all.WriteTo(to)))(json, document.RootElement);
        }
    }

    /// <summary>The body, if it can be shown: what is no sound JSON its handler refuses.</summary>
    private static JsonDocument? Parse(byte[] body) =>
        StrictJson.Check(body) is null ? JsonDocument.Parse(body, StrictJson.Options) : null;

    [LoggerMessage(21, LogLevel.Error, "{Action} is rejected: it can't be written to the audit log {File}: {Reason}")]
    private static partial void LogRefused(ILogger logger, string action, string file, string reason);

    [LoggerMessage(22, LogLevel.Error, "the outcome '{Outcome}' of {Action}, {Id}, can't be written to the audit log {File}: {Reason}")]
    private static partial void LogLost(ILogger logger, string outcome, string action, string id, string file, string reason);
}
