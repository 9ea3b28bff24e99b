using System.Diagnostics;
using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Http;

/// <summary>Sets the name and the attributes of a request's span, once the request has its response.</summary>
internal static class RequestSpan
{
    /// <summary>
    /// Machines request these every few seconds, so they are traced only as part of a trace that the caller started.
    /// </summary>
    private static readonly string[] _probes = ["/livez", "/readyz", "/metrics"];

    /// <summary>Completes the span's attributes, if it is sampled.</summary>
    public static void End(Call call, Activity? span)
    {
        DeferredSpan.End();
        if (span is not { IsAllDataRequested: true })
        {
            return;
        }

        var http = call.Request.HttpContext;
        var route = call.Route?.Path;
        if (!span.HasRemoteParent && _probes.Contains(route))
        {
            span.IsAllDataRequested = false;
            span.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;
            return;
        }

        // An unknown HTTP method must not become a span's name. Verb is the method's index in the route; -1 if the
        // route has no such method.
        var method = call.Route is { } known && call.Verb >= 0 ? known.Verbs[call.Verb].Verb : null;
        span.DisplayName = route is null ? method ?? "HTTP" : $"{method ?? "HTTP"} {route}";
        _ = span.SetTag(SpanAttributes.Method, method ?? "_OTHER")
            .SetTag(SpanAttributes.Route, route)
            .SetTag(SpanAttributes.UrlPath, call.Target.Path)
            .SetTag(SpanAttributes.UrlScheme, http.Request.Scheme)
            .SetTag(SpanAttributes.ServerAddress, http.Request.Host.Host)
            .SetTag(SpanAttributes.ServerPort, http.Request.Host.Port)
            .SetTag(SpanAttributes.ProtocolVersion, VersionOf(http.Request.Protocol))
            .SetTag(SpanAttributes.ClientAddress, http.Connection.RemoteIpAddress?.ToString())
            .SetTag(
                SpanAttributes.UserAgent,
                http.Request.Headers.UserAgent is { Count: > 0 } agent ? agent.ToString() : null
            )
            .SetTag(SpanAttributes.Status, http.Response.StatusCode)
            .SetTag(SpanAttributes.Node, call.Api.Options.Node);
        // Etcd is null for a request of the HTTP API.
        if (call.Etcd is var (named, code))
        {
            TagEtcd(span, call, named, code);
            return;
        }

        TagOptions(span, call);
        TagResponse(span, call);
    }

    /// <summary>
    /// For an etcd client, the span is named after the method, whether the call came by gRPC or as JSON.
    /// </summary>
    private static void TagEtcd(Activity span, Call call, RpcMethod method, StatusCode code)
    {
        // The name is a service and a method, such as KV/Range. An unknown method is named "other", without a slash.
        var slash = method.Name.IndexOf('/', StringComparison.Ordinal);
        span.DisplayName = slash < 0 ? "etcdserverpb" : $"etcdserverpb.{method.Name}";
        _ = span.SetTag(SpanAttributes.RpcSystem, "grpc").SetTag(SpanAttributes.RpcStatus, (int)code);
        if (slash > 0)
        {
            _ = span.SetTag(SpanAttributes.RpcService, $"etcdserverpb.{method.Name[..slash]}")
                .SetTag(SpanAttributes.RpcMethod, method.Name[(slash + 1)..]);
        }

        if (call.Request.Headers[HeaderNames.ForwardedBy] is { Count: > 0 } other)
        {
            _ = span.SetTag(SpanAttributes.ForwardedBy, other.ToString());
        }

        if (code is StatusCode.Unavailable or StatusCode.Unknown or StatusCode.Internal)
        {
            _ = span.SetTag(SpanAttributes.ErrorType, code.ToString()).SetStatus(ActivityStatusCode.Error);
        }
    }

    private static void TagOptions(Activity span, Call call)
    {
        // A request that was rejected for its path or its options has none.
        if (!call.HasOptions)
        {
            return;
        }

        if (call.IsRowRequest)
        {
            _ = call.IsWrite
                ? span.SetTag(SpanAttributes.WriteDurability, HttpCodes.Text(call.Options.Durability))
                : span.SetTag(SpanAttributes.Consistency, ReadAdmission.NameOf(call.Options.Consistency));
        }

        if (call.Options.IsForwarded)
        {
            _ = span.SetTag(SpanAttributes.ForwardedBy, call.Request.Headers[HeaderNames.ForwardedBy].ToString());
        }
    }

    private static void TagResponse(Activity span, Call call)
    {
        if (
            long.TryParse(
                call.Response.Headers[HeaderNames.Revision],
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var revision
            )
        )
        {
            _ = span.SetTag(SpanAttributes.Revision, revision);
        }

        // The response is that of an earlier request with the same idempotency key.
        if (call.IsReplayed)
        {
            _ = span.SetTag(SpanAttributes.Replayed, true);
        }

        var problem = call.Rejection is { } rejected ? HttpCodes.Text(rejected.Code).Code : null;
        if (problem is not null)
        {
            _ = span.SetTag(SpanAttributes.Problem, problem)
                .SetTag(SpanAttributes.Outcome, HttpCodes.Text(call.Rejection!.Outcome));
        }

        var status = call.Response.StatusCode;
        if (status >= StatusCodes.Status500InternalServerError)
        {
            _ = span.SetTag(SpanAttributes.ErrorType, problem ?? status.ToString(CultureInfo.InvariantCulture))
                .SetStatus(ActivityStatusCode.Error);
        }
    }

    private static string VersionOf(string protocol)
    {
        if (HttpProtocol.IsHttp2(protocol))
        {
            return "2";
        }

        if (HttpProtocol.IsHttp11(protocol))
        {
            return "1.1";
        }

        return "1.0";
    }
}
