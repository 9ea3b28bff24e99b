using System.Globalization;
using OpenTelemetry.Exporter;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Tracing;

/// <summary>
/// Applies OpenTelemetry's variables for traces, <c>OTEL_EXPORTER_OTLP_TRACES_*</c>, which override those for all
/// signals. The library itself reads most of the latter.
/// </summary>
internal static class TraceVariables
{
    private const string GeneralPrefix = "OTEL_EXPORTER_OTLP_";
    private const string Prefix = GeneralPrefix + "TRACES_";

    /// <summary>The headers for the collector, from a list such as <c>a=1,b=x%2Cy</c>.</summary>
    public static IEnumerable<(string Name, string Value)> Headers(Func<string, string?> variable)
    {
        var list = variable(Prefix + "HEADERS") is { Length: > 0 } own ? own : variable(GeneralPrefix + "HEADERS");
        return (list ?? "")
            .Split(',')
            .Select(static pair => pair.Split('=', 2))
            .Where(static parts => parts.Length == 2)
            .Select(static parts => (parts[0].Trim(), Uri.UnescapeDataString(parts[1]).Trim()));
    }

    /// <summary>
    /// Applies the variables to an exporter. Invalid values are ignored, as OpenTelemetry's specification requires.
    /// </summary>
    /// <param name="variable">The value of a variable; null when there is none.</param>
    public static void Apply(OtlpExporterOptions exporter, Func<string, string?> variable)
    {
        foreach (var prefix in (string[])[GeneralPrefix, Prefix])
        {
            exporter.Protocol = variable(prefix + "PROTOCOL")?.Trim().ToUpperInvariant() switch
            {
                "GRPC" => OtlpExportProtocol.Grpc,
                // The library can't write JSON. A collector takes protobuf at the same address.
                "HTTP/PROTOBUF" or "HTTP/JSON" => OtlpExportProtocol.HttpProtobuf,
                _ => exporter.Protocol,
            };
            exporter.Compression = variable(prefix + "COMPRESSION")?.Trim().ToUpperInvariant() switch
            {
                "GZIP" => OtlpExportCompression.GZip,
                "NONE" => OtlpExportCompression.None,
                _ => exporter.Compression,
            };
        }

        // The library would decode the list before it splits it, and so end a value at %2C. See Headers.
        exporter.Headers = null;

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
