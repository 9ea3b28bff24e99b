using RaftCluster.Node.Metrics;

namespace RaftCluster.Node.Http;

/// <summary>Finds the meter of a request without a look-up: each route and method has its place in an array.</summary>
internal sealed class RouteMeters(NodeMetrics metrics, int routeCount)
{
    /// <summary>As what a request counts whose client left before there was an answer.</summary>
    private const int ClientLeft = 499;

    /// <summary>A path that is none, or a method that its path does not know: whatever clients make up must not become a label.</summary>
    private const string Other = "other";

    private readonly HttpMeters.Meter?[] _meters = new HttpMeters.Meter?[(routeCount + 1) * (Route.MostVerbs + 1)];

    /// <summary>A request has come.</summary>
    public void Begin() => metrics.Http.Begin();

    /// <summary>A request was answered, or its client left.</summary>
    public void End(Call call, TimeSpan took)
    {
        metrics.Http.End();
        var traceParent = call.Request.Headers.TraceParent is { Count: 1 } stated ? stated[0] : null;
        if (call.Etcd is var (method, code))
        {
            call.Api.Etcd.RecordCall(method, code, took, traceParent);
            return;
        }

        var (route, verb) = (call.Route, call.Verb);
        var at = ((route?.Number ?? routeCount) * (Route.MostVerbs + 1)) + (verb < 0 ? Route.MostVerbs : verb);
        var status = !call.Response.HasStarted && call.Aborted.IsCancellationRequested ? ClientLeft : call.Response.StatusCode;
        (Volatile.Read(ref _meters[at]) ?? Make(at, route, verb)).Add(status, took, traceParent);
    }

    private HttpMeters.Meter Make(int at, Route? route, int verb)
    {
        var method = route is null || verb < 0 ? Other : route.Verbs[verb].Verb;
        var isTimed = route is not { IsEndless: true };
        var meter = metrics.Http.MeterOf(route?.Path ?? Other, method, isTimed);
        return Interlocked.CompareExchange(ref _meters[at], meter, null) ?? meter;
    }
}
