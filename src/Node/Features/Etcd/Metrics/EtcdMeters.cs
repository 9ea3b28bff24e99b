using Prometheus;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Rpc;
using ICollector = RaftCluster.Node.Operations.Metrics.ICollector;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Counts and times the calls of etcd's clients, by method and status. The meters are in an array, indexed by the
/// method's number.
/// </summary>
internal sealed class EtcdMeters(MetricsWriter writer) : ICollector
{
    private readonly Meter?[] _meters = new Meter?[EtcdCallSeries.Methods];
    private int _watches;
    private long _limited;

    /// <summary>Records the same measurements under etcd's metric names; null without <c>--etcd-metrics</c>.</summary>
    public EtcdSeriesMeters? EtcdNamed { get; set; }

    public int Watches => Volatile.Read(ref _watches);

    /// <summary>Records that a call has started. Only streams are counted while they are open.</summary>
    public void Begin(RpcMethod method)
    {
        if (method.IsStream)
        {
            Interlocked.Increment(ref MeterOf(method).Streams);
            EtcdNamed?.Begin(method);
        }
    }

    /// <summary>
    /// Undoes <see cref="Begin"/>: a stream no longer counts as open. <see cref="End"/> is called for it as well.
    /// </summary>
    public void Leave(RpcMethod method)
    {
        if (method.IsStream)
        {
            Interlocked.Decrement(ref MeterOf(method).Streams);
        }
    }

    /// <summary>
    /// Counts any call that has completed, or whose client has left, by its status. A stream gets both this and
    /// <see cref="Leave"/>, which only lowers the number of open streams.
    /// </summary>
    public void End(RpcMethod method, StatusCode code, TimeSpan took, string? traceParent)
    {
        var meter = MeterOf(method);
        meter.Counter(code).Inc();
        HttpMeters.Observe(meter.Duration, took, traceParent);
        EtcdNamed?.End(method, code, took);
    }

    /// <summary>Adds to the number of watches; a negative count removes some.</summary>
    public void AddWatches(int count) => Interlocked.Add(ref _watches, count);

    public void RecordLimited() => Interlocked.Increment(ref _limited);

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(EtcdCallSeries.Watches, Watches);
        writer.Count(EtcdCallSeries.Limited, Interlocked.Read(ref _limited));
        // Report the open streams of each streaming method, which are the meters without a duration. Index 0 is the
        // placeholder for unknown methods.
        foreach (var meter in _meters.Skip(1))
        {
            if (meter is { Duration: null })
            {
                writer.Set(EtcdCallSeries.Streams, Volatile.Read(ref meter.Streams), meter.Method);
            }
        }

        return default;
    }

    private Meter MeterOf(RpcMethod method) => Volatile.Read(ref _meters[method.Number]) ?? CreateMeter(method);

    private Meter CreateMeter(RpcMethod method)
    {
        var meter = new Meter(writer, method);
        return Interlocked.CompareExchange(ref _meters[method.Number], meter, null) ?? meter;
    }

    private sealed class Meter(MetricsWriter writer, RpcMethod method)
    {
        // One counter for each of gRPC's status codes, 0 to 16, created at its first use.
        private readonly ICounter?[] _codes = new ICounter?[17];

        public int Streams;

        public string Method => method.Name;

        /// <summary>The latency histogram; null for streams.</summary>
        public IHistogram? Duration { get; } =
            method.IsStream ? null : writer.Histogram(EtcdCallSeries.Duration, method.Name);

        public ICounter Counter(StatusCode code) =>
            Volatile.Read(ref _codes[(int)code])
            ?? (
                _codes[(int)code] = writer.Counter(
                    EtcdCallSeries.Requests,
                    method.Name,
                    code == StatusCode.Ok ? "OK" : code.ToString()
                )
            );
    }
}
