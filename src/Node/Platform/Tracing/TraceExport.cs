using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// Sends spans to a collector, from a bounded queue and a dedicated thread, so a slow or unreachable collector loses
/// spans but never delays a request. The rest of the node uses only this type, so the OpenTelemetry libraries are
/// loaded only with it.
/// </summary>
internal sealed class TraceExport : IDisposable
{
    private const string Service = "raftcluster-node";

    private static readonly TimeSpan _stopTimeout = TimeSpan.FromSeconds(2);

    private readonly TracerProvider _provider;
    private readonly ExportWatch _watch;

    private TraceExport(TracerProvider provider, ExportWatch watch)
    {
        _provider = provider;
        _watch = watch;
    }

    /// <inheritdoc cref="ExportWatch.Problem"/>
    public string? Problem => _watch.Problem;

    /// <summary>Starts the export.</summary>
    public static TraceExport Start(NodeOptions options, ILogger log, TimeProvider time)
    {
        var otlp = options.Otlp!;
        var exporter = new OtlpExporterOptions();
        TraceVariables.Apply(exporter, Environment.GetEnvironmentVariable);
        if (otlp.Protocol is { } protocol)
        {
            exporter.Protocol =
                protocol == OtlpProtocol.Http ? OtlpExportProtocol.HttpProtobuf : OtlpExportProtocol.Grpc;
        }

        if (otlp.Endpoint is { } endpoint)
        {
            exporter.Endpoint =
                exporter.Protocol == OtlpExportProtocol.HttpProtobuf ? WithTracesPath(endpoint) : endpoint;
        }

        exporter.HttpClientFactory = () =>
            CollectorClient.Create(TimeSpan.FromMilliseconds(exporter.TimeoutMilliseconds));

        // OTLP requires retries of transient failures, which the library makes only if this variable is set.
        Environment.SetEnvironmentVariable("OTEL_DOTNET_EXPERIMENTAL_OTLP_RETRY", "in_memory");

        var queue = new BatchExportActivityProcessorOptions();
        var watch = new ExportWatch(exporter.Endpoint, queue.MaxQueueSize, log, time);
        var builder = Sdk.CreateTracerProviderBuilder()
            .SetResourceBuilder(ResourceOf(options))
            .AddSource(NodeTrace.SourceName)
            .AddProcessor(new WatchedQueue(new WatchedExporter(exporter, watch), queue, watch));
        if (otlp.Ratio is { } ratio)
        {
            builder.SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(ratio)));
        }

        return new TraceExport(builder.Build(), watch);
    }

    public void Dispose()
    {
        _provider.Shutdown((int)_stopTimeout.TotalMilliseconds);
        _provider.Dispose();
        _watch.Dispose();
    }

    /// <summary>
    /// Describes this node to the collector. OpenTelemetry's environment variables are applied last, so they take
    /// precedence.
    /// </summary>
    private static ResourceBuilder ResourceOf(NodeOptions options) =>
        ResourceBuilder
            .CreateEmpty()
            .AddTelemetrySdk()
            .AddService(Service, options.Cluster, Product.Version, autoGenerateServiceInstanceId: false, options.Node)
            .AddAttributes([
                new(
                    "raftcluster.cluster.id",
                    options.ClusterId.ToString("x16", System.Globalization.CultureInfo.InvariantCulture)
                ),
            ])
            .AddEnvironmentVariableDetector();

    private static Uri WithTracesPath(Uri endpoint)
    {
        const string path = "v1/traces";
        return endpoint.AbsolutePath.EndsWith("/" + path, StringComparison.Ordinal)
            ? endpoint
            : new Uri(endpoint.AbsoluteUri.TrimEnd('/') + "/" + path);
    }
}
