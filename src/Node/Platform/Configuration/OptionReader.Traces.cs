using System.Globalization;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads those for exporting traces. <c>_specified[name]</c> has an
/// option's text, and is null if it was not given. <c>AddError</c> records an error, and the reading continues with a
/// placeholder, so that all errors are reported together.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads how traces are exported with OTLP, OpenTelemetry's protocol. Returns null if neither an option nor a
    /// variable names a collector. A setting that is null falls back to OpenTelemetry's variables or defaults.
    /// </summary>
    private OtlpOptions? ReadOtlp()
    {
        var isOn =
            IsSpecified("otlp-endpoint")
            || Array.Exists(
                [OtlpOptions.Variable, OtlpOptions.TracesVariable],
                name => !string.IsNullOrWhiteSpace((string?)_environment[name])
            );
        foreach (var name in (string[])["otlp-protocol", "trace-sample"])
        {
            if (IsSpecified(name) && !isOn)
            {
                AddError(name, $"requires --otlp-endpoint or {OtlpOptions.Variable}");
            }
        }

        var otlp = isOn ? new OtlpOptions(ReadCollector(), ReadOtlpProtocol(), ReadSampleRatio()) : null;
        return IsSpecified("otlp-endpoint") || VariableAllowsOtlp() ? otlp : null;
    }

    /// <summary>Whether the variable that lists the exporters of traces is unset, or names OTLP.</summary>
    private bool VariableAllowsOtlp()
    {
        var exporters = ((string?)_environment["OTEL_TRACES_EXPORTER"] ?? "").Split(
            ',',
            StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries
        );
        return exporters.Length == 0 || exporters.Contains("otlp", StringComparer.OrdinalIgnoreCase);
    }

    private OtlpProtocol? ReadOtlpProtocol()
    {
        switch (_specified["otlp-protocol"]?.Text.ToUpperInvariant())
        {
            case null:
                return null;
            case "GRPC":
                return OtlpProtocol.Grpc;
            case "HTTP":
                return OtlpProtocol.Http;
            default:
                AddError("otlp-protocol", $"'{Raw("otlp-protocol")}' is not one of grpc, http");
                return null;
        }
    }

    private Uri? ReadCollector()
    {
        if (_specified["otlp-endpoint"] is not { } specified)
        {
            return null;
        }

        if (!UrlText.TryParse(specified.Text, out var url) || url.Scheme is not ("http" or "https"))
        {
            AddError(
                "otlp-endpoint",
                $"'{specified.Text}' is not an http:// or https:// address, such as http://127.0.0.1:4317"
            );
            return null;
        }

        if (url.UserInfo.Length > 0)
        {
            // The API reports the options, so they must not contain a secret.
            AddError(
                "otlp-endpoint",
                "has a name or password in it: headers for the collector go into OTEL_EXPORTER_OTLP_HEADERS"
            );
            return null;
        }

        if (url.Query.Length > 0 || url.Fragment.Length > 0)
        {
            AddError("otlp-endpoint", $"'{specified.Text}' must have only an address and a path");
        }

        return url;
    }

    private double? ReadSampleRatio()
    {
        if (_specified["trace-sample"] is not { } specified)
        {
            return null;
        }

        if (
            !double.TryParse(
                specified.Text,
                NumberStyles.AllowDecimalPoint,
                CultureInfo.InvariantCulture,
                out var ratio
            ) || ratio is not (>= 0 and <= 1)
        )
        {
            AddError("trace-sample", $"'{specified.Text}' is not a number from 0 to 1");
        }

        return ratio;
    }
}
