using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>
/// Records administrative calls of etcd's API in the audit log, under the action names that the HTTP API uses.
/// </summary>
internal sealed partial class EtcdAudit(Call http)
{
    private static readonly JsonFormatter _formatter = new(
        JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true)
    );

    /// <summary>Runs an action, and writes an audit line before and after it.</summary>
    /// <param name="method">The method, which must have an audit action.</param>
    public async ValueTask<Reply> RunAsync(
        EtcdCall call,
        EtcdMethod method,
        IMessage request,
        Func<ValueTask<Reply>> handler
    )
    {
        if (http.Api.Audit is not { } audit)
        {
            return await handler();
        }

        AuditEntry entry;
        try
        {
            entry = await call.BeginAuditAsync(audit, ActionOf(method, json => WriteBody(json, request)));
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            return new EtcdStatus(
                StatusCode.Unavailable,
                $"raftcluster: the request can't be written to this node's audit log, so nothing was done: "
                    + $"{OneLine.Of(failed)}"
            );
        }

        var reply = await handler();
        var outcome = reply.Status.Code switch
        {
            StatusCode.Ok => AuditLog.Applied,
            StatusCode.Unavailable or StatusCode.Unknown => AuditLog.Unknown,
            _ => AuditLog.NotApplied,
        };
        try
        {
            await audit.EndAsync(entry, outcome, json => WriteStatus(json, reply.Status));
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            // The action has run, so the client still gets its reply. The outcome goes to the node's log instead.
            LogLost(http.Api.Log, outcome, entry.Action.Name, entry.Id, audit.Path, OneLine.Of(failed));
        }

        return reply;
    }

    public async ValueTask RecordRejectionAsync(EtcdMethod method, EtcdStatus rejection)
    {
        // Only administrative methods have an action, and only some nodes have an audit log.
        if (method.Action is null || http.Api.Audit is not { } audit)
        {
            return;
        }

        // Rejections are rate-limited, so that no caller can flood the log. TryAcquire returns null to skip this one,
        // and otherwise how many were skipped since the last line.
        var limiter = http.Caller is null ? audit.UnauthenticatedLimiter : audit.RejectionLimiter;
        if (limiter.TryAcquire() is not { } suppressed)
        {
            return;
        }

        try
        {
            await audit.RecordUnlessStalledAsync(
                ActionOf(
                    method,
                    json =>
                    {
                        json.WriteString("outcome", AuditLog.NotApplied);
                        WriteStatus(json, rejection);
                        if (suppressed > 0)
                        {
                            json.WriteNumber("leftOut", suppressed);
                        }
                    }
                )
            );
        }
        catch (Exception failed) when (AuditLog.IsFailure(failed))
        {
            LogLost(http.Api.Log, AuditLog.NotApplied, method.Action, id: "", audit.Path, OneLine.Of(failed));
        }
    }

    private AuditAction ActionOf(EtcdMethod method, Action<Utf8JsonWriter> more) =>
        new(
            method.Action!,
            json => Audited.WriteCaller(json, http),
            json =>
            {
                json.WriteString("method", http.Method);
                json.WriteString("path", http.Target.Path);
                more(json);
            }
        );

    private static void WriteStatus(Utf8JsonWriter json, EtcdStatus status)
    {
        json.WriteNumber("status", (int)status.Code);
        if (status.Text.Length > 0)
        {
            json.WriteString("problem", status.Text);
        }
    }

    /// <summary>Writes the request in the JSON gateway's format, without secrets.</summary>
    private static void WriteBody(Utf8JsonWriter json, IMessage request)
    {
        json.WritePropertyName("body");
        json.WriteRawValue(
            _formatter.Format(
                request switch
                {
                    AuthUserAddRequest add => new AuthUserAddRequest { Name = add.Name, Options = add.Options },
                    AuthUserChangePasswordRequest change => new AuthUserChangePasswordRequest { Name = change.Name },
                    _ => request,
                }
            )
        );
    }

    [LoggerMessage(
        23,
        LogLevel.Error,
        "the outcome '{Outcome}' of {Action}, {Id}, can't be written to the audit log {File}: {Reason}"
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
