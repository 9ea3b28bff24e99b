using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Http;

/// <summary>
/// Records the metrics of each request. Each route and method has a slot in an array, so no lookup by name is needed.
/// </summary>
internal sealed class RouteMeters(NodeMetrics metrics, int routeCount)
{
    /// <summary>The status that is recorded for a request whose client disconnected before the response.</summary>
    private const int ClientLeft = 499;

    /// <summary>The label for an unknown path or method, so that clients can't create labels.</summary>
    private const string Other = "other";

    /// <summary>
    /// A row for each route and a column for each method. The last row is for unknown paths, and the last column for
    /// unknown methods. A meter is created at its first use.
    /// </summary>
    private readonly HttpMeters.Meter?[] _meters = new HttpMeters.Meter?[(routeCount + 1) * (Route.MaxVerbs + 1)];

    public void Begin() => metrics.Http.Begin();

    /// <summary>Records the end of a request: it got its response, or its client disconnected.</summary>
    public void End(Call call, TimeSpan elapsed)
    {
        metrics.Http.End();
        var traceParent = call.Request.Headers.TraceParent is { Count: 1 } header ? header[0] : null;

        // A call of etcd's API is recorded in etcd's metrics instead.
        if (call.Etcd is var (method, code))
        {
            call.Api.Etcd.RecordCall(method, code, elapsed, traceParent);
            return;
        }

        var route = call.Route;
        var verb = call.Verb; // The index of the method among the route's; -1 for an unknown one.
        var row = route?.Number ?? routeCount;
        var column = verb < 0 ? Route.MaxVerbs : verb;
        var at = (row * (Route.MaxVerbs + 1)) + column;
        (Volatile.Read(ref _meters[at]) ?? CreateMeter(at, route, verb)).Add(StatusOf(call), elapsed, traceParent);
    }

    public static int StatusOf(Call call) =>
        !call.Response.HasStarted && call.Aborted.IsCancellationRequested ? ClientLeft : call.Response.StatusCode;

    private HttpMeters.Meter CreateMeter(int at, Route? route, int verb)
    {
        var method = route is null || verb < 0 ? Other : route.Verbs[verb].Verb;

        // The duration of an endless response, such as a feed or a socket, is not measured.
        var isTimed = route is not { IsEndless: true };
        var meter = metrics.Http.MeterOf(route?.Path ?? Other, method, isTimed);
        return Interlocked.CompareExchange(ref _meters[at], meter, null) ?? meter;
    }
}
