using System.Diagnostics;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Http;

/// <summary>Traces the forwarding of a request as a span. The leader's span of the request becomes its child.</summary>
internal static class ForwardSpan
{
    /// <summary>Forwards the request, and records the result in the span.</summary>
    public static async ValueTask<Forwarded> ForwardAsync(
        Forwarder forwarder,
        Call call,
        Member leader,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        using var span = NodeTrace.Begin(Spans.Forward, ActivityKind.Client);
        var forwarded = await forwarder.RelayAsync(call, leader, body, deadline);
        if (span is not { IsAllDataRequested: true })
        {
            return forwarded;
        }

        _ = span.SetTag(SpanAttributes.Method, call.Method)
            .SetTag(SpanAttributes.ServerAddress, leader.Url.Host)
            .SetTag(SpanAttributes.ServerPort, leader.Url.Port)
            .SetTag(SpanAttributes.Leader, leader.Id)
            .SetTag(SpanAttributes.Result, NameOf(forwarded));
        if (forwarded == Forwarded.Answered)
        {
            _ = span.SetTag(SpanAttributes.Status, call.Response.StatusCode);
        }
        else
        {
            _ = span.SetTag(SpanAttributes.ErrorType, NameOf(forwarded)).SetStatus(ActivityStatusCode.Error);
        }

        return forwarded;
    }

    private static string NameOf(Forwarded forwarded) =>
        forwarded switch
        {
            Forwarded.Answered => "answered",
            Forwarded.NothingDone => "nothing-done",
            _ => "unknown",
        };
}
