namespace RaftCluster.Node.Platform.Configuration;

/// <summary>How traces are sent by OpenTelemetry's protocol.</summary>
public enum OtlpProtocol : byte
{
    Grpc = 0,

    /// <summary>As protobuf in HTTP requests.</summary>
    Http = 1,
}

/// <summary>
/// Where traces are sent, and how they are sampled. A null member falls back to OpenTelemetry's variables
/// (<c>OTEL_*</c>) or defaults.
/// </summary>
/// <param name="Ratio">The fraction of requests without a trace that start one, from 0 to 1.</param>
public sealed record OtlpOptions(Uri? Endpoint, OtlpProtocol? Protocol, double? Ratio)
{
    /// <summary>The standard variable for the collector's address.</summary>
    internal const string Variable = "OTEL_EXPORTER_OTLP_ENDPOINT";

    /// <summary>The variable for the complete URL for traces only. It overrides <see cref="Variable"/>.</summary>
    internal const string TracesVariable = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
}
