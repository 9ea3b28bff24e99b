using System.Diagnostics;
using System.Globalization;
using Prometheus;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Counts and times HTTP requests, by route, method and status.</summary>
internal sealed class HttpMeters(MetricsWriter writer) : ICollector
{
    private const int MinStatus = 100;

    /// <summary>The number of statuses, which range from 100 to 599.</summary>
    private const int Statuses = 500;

    private static readonly Exemplar.LabelKey _traceId = Exemplar.Key("trace_id");
    private int _inFlight;

    public void Begin() => Interlocked.Increment(ref _inFlight);

    /// <summary>Records that a request has completed, or that its client has left.</summary>
    public void End() => Interlocked.Decrement(ref _inFlight);

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(Series.HttpInFlight, Volatile.Read(ref _inFlight));
        return default;
    }

    /// <summary>Records a request's duration, with its trace id as an exemplar if it has one.</summary>
    public static void Observe(IHistogram? duration, TimeSpan took, string? traceParent)
    {
        if (traceParent is not null && ActivityContext.TryParse(traceParent, null, out var trace))
        {
            duration?.Observe(took.TotalSeconds, Exemplar.From(_traceId.WithValue(trace.TraceId.ToHexString())));
        }
        else
        {
            duration?.Observe(took.TotalSeconds);
        }
    }

    /// <summary>
    /// Creates the meter of a route and method. The caller should cache it. <paramref name="isTimed"/> is false for
    /// endless responses, such as feeds, whose duration is not measured.
    /// </summary>
    public Meter MeterOf(string route, string method, bool isTimed) => new(writer, route, method, isTimed);

    internal sealed class Meter(MetricsWriter writer, string route, string method, bool isTimed)
    {
        // The counter of each status, at the index status - MinStatus. It is created at its first use.
        private readonly ICounter?[] _codes = new ICounter?[Statuses];

        private readonly IHistogram? _duration = isTimed ? writer.Histogram(Series.HttpDuration, route, method) : null;

        public void Add(int status, TimeSpan took, string? traceParent)
        {
            Counter(Math.Clamp(status - MinStatus, 0, Statuses - 1)).Inc();
            Observe(_duration, took, traceParent);
        }

        private ICounter Counter(int index) => Volatile.Read(ref _codes[index]) ?? CreateCounter(index);

        private ICounter CreateCounter(int index) =>
            _codes[index] = writer.Counter(
                Series.HttpRequests,
                route,
                method,
                (index + MinStatus).ToString(CultureInfo.InvariantCulture)
            );
    }
}
