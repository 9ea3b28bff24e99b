using System.Collections.Concurrent;
using Prometheus;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Records those of the <see cref="EtcdSeries"/> that are measured when an event happens, rather than at a scrape.
/// </summary>
internal sealed class EtcdSeriesMeters(MetricsWriter writer, Func<string, string> idOf) : IConsensusObserver
{
    private readonly IHistogram _syncs = writer.Histogram(EtcdSeries.Syncs);
    private readonly IHistogram _commits = writer.Histogram(EtcdSeries.Commits);
    private readonly ConcurrentDictionary<RpcMethod, Meter> _methods = new();

    public void RecordSync(TimeSpan took) => _syncs.Observe(took.TotalSeconds);

    public void RecordApply(TimeSpan took) => _commits.Observe(took.TotalSeconds);

    public void RecordRoundTrip(string member, TimeSpan took) =>
        writer.Histogram(EtcdSeries.RoundTrips, idOf(member)).Observe(took.TotalSeconds);

    public void Begin(RpcMethod method) => MeterOf(method).Started.Inc();

    /// <summary>Records the end of a call. A unary call is counted as started now, too.</summary>
    public void End(RpcMethod method, StatusCode code, TimeSpan took)
    {
        // Number 0 is the placeholder for unknown methods.
        if (method.Number == 0)
        {
            return;
        }

        var meter = MeterOf(method);
        meter.Handled(code).Inc();
        // Only a unary method has this histogram. A stream was counted as started by Begin.
        if (meter.Handling is { } handling)
        {
            meter.Started.Inc();
            handling.Observe(took.TotalSeconds);
        }
    }

    /// <summary>
    /// The labels of etcd's gRPC metrics: type, service and method. A name has the form <c>KV/Range</c>.
    /// </summary>
    private static string[] LabelsOf(RpcMethod method)
    {
        var parts = method.Name.Split('/');
        var package = parts[0] switch
        {
            "Lock" => "v3lockpb",
            "Election" => "v3electionpb",
            "Health" => "grpc.health.v1",
            _ => "etcdserverpb",
        };
        var type = method switch
        {
            { IsStream: false } => "unary",
            { Name: "Watch/Watch" or "Lease/LeaseKeepAlive" } => "bidi_stream",
            _ => "server_stream",
        };
        return [type, $"{package}.{parts[0]}", parts[1]];
    }

    private Meter MeterOf(RpcMethod method) =>
        _methods.GetOrAdd(
            method,
            static (method, writer) => new Meter(writer, LabelsOf(method), method.IsStream),
            writer
        );

    private sealed class Meter(MetricsWriter writer, string[] labels, bool isStream)
    {
        /// <summary>A counter for each of gRPC's status codes, 0 to 16, created when the code first occurs.</summary>
        private readonly ICounter?[] _codes = new ICounter?[17];

        public ICounter Started { get; } = writer.Counter(EtcdSeries.Started, labels);

        public IHistogram? Handling { get; } = isStream ? null : writer.Histogram(EtcdSeries.Handling, labels);

        public ICounter Handled(StatusCode code) =>
            _codes[(int)code] ??= writer.Counter(
                EtcdSeries.Handled,
                [.. labels, code == StatusCode.Ok ? "OK" : code.ToString()]
            );
    }
}
