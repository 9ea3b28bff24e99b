using System.Globalization;
using OpenTelemetry.Exporter;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// Applies OpenTelemetry's variables for traces, <c>OTEL_EXPORTER_OTLP_TRACES_*</c>, which override those for all
/// signals. The library itself reads the latter.
/// </summary>
internal static class TraceVariables
{
    private const string Prefix = "OTEL_EXPORTER_OTLP_TRACES_";

    /// <summary>
    /// Applies the variables to an exporter. Invalid values are ignored, as OpenTelemetry's specification requires.
    /// </summary>
    /// <param name="variable">The value of a variable; null when there is none.</param>
    public static void Apply(OtlpExporterOptions exporter, Func<string, string?> variable)
    {
        switch (variable(Prefix + "PROTOCOL")?.Trim())
        {
            case "grpc":
                exporter.Protocol = OtlpExportProtocol.Grpc;
                break;
            case "http/protobuf":
                exporter.Protocol = OtlpExportProtocol.HttpProtobuf;
                break;
        }

        if (variable(Prefix + "HEADERS") is { Length: > 0 } headers)
        {
            exporter.Headers = headers;
        }

        if (
            int.TryParse(variable(Prefix + "TIMEOUT"), NumberStyles.None, CultureInfo.InvariantCulture, out var timeout)
        )
        {
            exporter.TimeoutMilliseconds = timeout;
        }

        // TracesVariable is OTEL_EXPORTER_OTLP_TRACES_ENDPOINT. Its URL is used as it is, without appending a path.
        if (
            UrlText.TryParse(variable(OtlpOptions.TracesVariable)?.Trim(), out var endpoint)
            && endpoint.Scheme is "http" or "https"
        )
        {
            exporter.Endpoint = endpoint;
        }
    }
}
