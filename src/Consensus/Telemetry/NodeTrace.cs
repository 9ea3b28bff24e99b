using System.Diagnostics;
using Microsoft.AspNetCore.Http;

namespace RaftCluster.Node.Consensus.Telemetry;

/// <summary>
/// Creates the node's tracing spans. Without a listener nothing is allocated, and a step costs one check. A step's span
/// is created only inside an existing trace, so the node's background work starts no traces.
/// </summary>
internal static class NodeTrace
{
    public const string SourceName = "RaftCluster.Node";

    private const string TraceParent = "traceparent";

    /// <summary>The name of a request's span until its verb and route are known.</summary>
    private const string Request = "HTTP";

    private static readonly ActivitySource _source = new(SourceName);

    public static bool IsOn => _source.HasListeners();

    /// <summary>
    /// Starts a request's span, in the trace that its headers name or in a new one. The caller stops it.
    /// </summary>
    /// <param name="isLogged">Whether a log is kept, whose lines name the trace.</param>
    /// <returns>Null when the request names no trace, and there is no listener.</returns>
    public static Activity? BeginRequest(IHeaderDictionary headers, bool isLogged)
    {
        var parent = headers.TraceParent;
        var state = headers.TraceState;
        if (parent.Count == 0 && !IsOn)
        {
            if (isLogged)
            {
                DeferredSpan.Begin();
            }

            return null;
        }

        Activity? span = null;
        if (IsOn)
        {
            _ = ActivityContext.TryParse(parent, state, isRemote: true, out var context);
            span = _source.CreateActivity(Request, ActivityKind.Server, context);
        }

        if (span is null)
        {
            // This span is not exported, but the log, rejections and other nodes still use its trace id.
            span = new Activity(Request) { IsAllDataRequested = false };

            // A repeated traceparent header is invalid, and is ignored.
            if (parent.Count == 1)
            {
                span.SetParentId(parent.ToString()).TraceStateString = state;
            }
        }

        return span.Start();
    }

    /// <summary>Starts a child of the current span; null without a listener or a current span.</summary>
    /// <param name="kind">Whether the step calls another process.</param>
    public static Activity? Begin(string name, ActivityKind kind = ActivityKind.Internal) =>
        _source.HasListeners() && Activity.Current is not null ? _source.StartActivity(name, kind) : null;

    /// <summary>Records the span of a step that has already finished.</summary>
    /// <param name="started">
    /// When it began: a <see cref="TimeProvider.GetTimestamp"/> of <paramref name="time"/>.
    /// </param>
    /// <param name="ended">When it ended, likewise.</param>
    public static void RecordFinished(string name, Activity parent, long started, long ended, TimeProvider time)
    {
        // Spans need times of day, so each monotonic timestamp is converted by its distance from now.
        var now = time.GetUtcNow().UtcDateTime;
        var stamp = time.GetTimestamp();
        using var step = _source.StartActivity(
            name,
            ActivityKind.Internal,
            parent.Context,
            startTime: now - time.GetElapsedTime(started, stamp)
        );
        _ = step?.SetEndTime(now - time.GetElapsedTime(ended, stamp));
    }

    /// <summary>
    /// Adds the trace context to a request to another node. Its parent is the current span or, when this node exports
    /// no spans, the parent of the received request.
    /// </summary>
    /// <param name="received">The headers of the request that it is sent for; null for none.</param>
    public static void Propagate(HttpRequestMessage request, IHeaderDictionary? received)
    {
        if (!IsOn && received is not null && received.TraceParent.Count == 1)
        {
            _ = request.Headers.TryAddWithoutValidation(TraceParent, received.TraceParent.ToString());
            if (received.TraceState.Count > 0)
            {
                _ = request.Headers.TryAddWithoutValidation("tracestate", received.TraceState.ToString());
            }

            return;
        }

        DistributedContextPropagator.Current.Inject(
            Activity.Current ?? DeferredSpan.Current,
            request,
            static (carrier, name, value) =>
                _ = ((HttpRequestMessage)carrier!).Headers.TryAddWithoutValidation(name, value)
        );
    }

    /// <summary>The caller's current span; null if there is none, or its request has already ended.</summary>
    public static Activity? Current =>
        Activity.Current is { IsStopped: false, IdFormat: ActivityIdFormat.W3C } current
            ? current
            : DeferredSpan.Current;
}
