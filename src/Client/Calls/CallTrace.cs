using System.Diagnostics;

namespace RaftCluster.Client;

/// <summary>
/// Traces one call as an activity of the source <c>RaftCluster.Client</c>, with an event for each attempt. Every
/// request carries its <c>traceparent</c>.
/// </summary>
internal sealed class CallTrace : IDisposable
{
    internal const string SourceName = "RaftCluster.Client";

    private static readonly ActivitySource _source = new(SourceName);

    // Null if nothing listens to the source. The call is then only counted in the metrics.
    private readonly Activity? _activity;
    private readonly Call _call;
    private readonly ClientTelemetry _telemetry;
    private readonly Action<string, Outcome>? _onWrite;

    // The timestamp of the call's start; null if nothing listens to the duration metric.
    private readonly long? _started;
    private int _attempts;
    private Uri? _endpoint;
    private string? _error;

    private CallTrace(Activity? activity, Call call, ClientTelemetry telemetry, Action<string, Outcome>? onWrite)
    {
        _activity = activity;
        _call = call;
        _telemetry = telemetry;
        _onWrite = call is { IsWrite: true, IsDryRun: false } ? onWrite : null;
        _started = telemetry.Start();
    }

    internal static CallTrace Start(Call call, ClientTelemetry telemetry, Action<string, Outcome>? onWrite)
    {
        var activity = _source.StartActivity(call.Name, ActivityKind.Client);
        if (activity is { IsAllDataRequested: true })
        {
            _ = activity
                .SetTag("http.request.method", call.Method.Method)
                .SetTag("url.path", call.Target.Split('?')[0]);
            foreach (var (name, value) in ClientTelemetry.Tags(call))
            {
                _ = activity.SetTag(name, value);
            }
        }

        return new CallTrace(activity, call, telemetry, onWrite);
    }

    /// <summary>
    /// Adds the trace context to a request: this call's, or the caller's if nothing listens to the client's source.
    /// </summary>
    internal static void Propagate(HttpRequestMessage request) =>
        DistributedContextPropagator.Current.Inject(
            Activity.Current,
            request,
            static (carrier, name, value) => ((HttpRequestMessage)carrier!).Headers.PutIfValid(name, value)
        );

    internal void Attempted(Uri endpoint, Attempt attempt)
    {
        _attempts++;
        _endpoint = endpoint;
        if (_activity is not { IsAllDataRequested: true })
        {
            return;
        }

        var tags = new ActivityTagsCollection
        {
            ["server.address"] = endpoint.Host,
            ["server.port"] = endpoint.Port,
            ["raftcluster.attempt"] = _attempts,
            ["raftcluster.result"] = ClientTelemetry.ResultOf(attempt),
        };
        _ = _activity.SetTag("server.address", endpoint.Host).SetTag("server.port", endpoint.Port);
        if (attempt is Attempt.Responded response)
        {
            tags["http.response.status_code"] = (int)response.Status;
            _ = _activity.SetTag("db.response.status_code", response.Status.ToString("D"));
        }

        _ = _activity.AddEvent(new ActivityEvent("attempt", tags: tags));
    }

    internal void Responded(Attempt.Responded response)
    {
        if ((int)response.Status < 300)
        {
            _onWrite?.Invoke(_call.Name, Outcome.Applied);
        }

        if (_activity is { IsAllDataRequested: true })
        {
            _ = _activity
                .SetTag("http.response.status_code", (int)response.Status)
                .SetTag("raftcluster.node", response.Headers.Node)
                .SetTag("raftcluster.revision", response.Headers.Revision)
                .SetTag("raftcluster.replayed", response.Headers.Replayed);
        }
    }

    internal void Failed(Exception failure)
    {
        if (failure is RaftClusterException { Outcome: Outcome.Applied or Outcome.Unknown } late)
        {
            _onWrite?.Invoke(_call.Name, late.Outcome);
        }

        _error = failure is RaftClusterException { Code: { } code } ? code : failure.GetType().Name;
        if (_activity is { IsAllDataRequested: true })
        {
            _ = _activity.SetTag("error.type", _error).SetStatus(ActivityStatusCode.Error, failure.Message);
        }
    }

    /// <summary>Ends the call: records it in the metrics, and stops its activity.</summary>
    public void Dispose()
    {
        _telemetry.Ended(_call, _started, _endpoint, _error);
        _ = _activity?.SetTag("raftcluster.attempts", _attempts);
        _activity?.Dispose();
    }
}
