using System.Diagnostics;
using System.Globalization;
using Prometheus;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Counts and times HTTP requests, by route, method and status.</summary>
internal sealed class HttpMeters(Sheet sheet) : ICollector
{
    private const int LeastStatus = 100;
    private const int Statuses = 500;

    private static readonly Exemplar.LabelKey _traceId = Exemplar.Key("trace_id");
    private int _inFlight;

    /// <summary>Records that a request has arrived.</summary>
    public void Begin() => Interlocked.Increment(ref _inFlight);

    /// <summary>Records that a request has completed, or that its client has left.</summary>
    public void End() => Interlocked.Decrement(ref _inFlight);

    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        sheet.Set(Series.HttpInFlight, Volatile.Read(ref _inFlight));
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

    /// <summary>Creates the meter of a route and method. The caller should cache it.</summary>
    public Meter MeterOf(string route, string method, bool isTimed) => new(sheet, route, method, isTimed);

    internal sealed class Meter(Sheet sheet, string route, string method, bool isTimed)
    {
        private readonly ICounter?[] _codes = new ICounter?[Statuses];

        private readonly IHistogram? _duration = isTimed ? sheet.Histogram(Series.HttpDuration, route, method) : null;

        public void Add(int status, TimeSpan took, string? traceParent)
        {
            Counter(Math.Clamp(status - LeastStatus, 0, Statuses - 1)).Inc();
            Observe(_duration, took, traceParent);
        }

        private ICounter Counter(int status) => Volatile.Read(ref _codes[status]) ?? Make(status);

        private ICounter Make(int status) => _codes[status] = sheet.Counter(
            Series.HttpRequests, route, method, (status + LeastStatus).ToString(CultureInfo.InvariantCulture));
    }
}
