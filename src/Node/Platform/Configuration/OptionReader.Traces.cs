using System.Globalization;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>Options about traces.</content>
public sealed partial class OptionReader
{
    private OtlpOptions? Otlp()
    {
        var isOn = Is("otlp-endpoint")
            || Array.Exists([OtlpOptions.Variable, OtlpOptions.TracesVariable], name => !string.IsNullOrWhiteSpace((string?)_environment[name]));
        foreach (var name in (string[])["otlp-protocol", "trace-sample"])
        {
            if (Is(name) && !isOn)
            {
                Fault(name, $"requires --otlp-endpoint or {OtlpOptions.Variable}");
            }
        }

        return isOn ? new OtlpOptions(Collector(), Protocol(), Ratio()) : null;
    }

    private OtlpProtocol? Protocol()
    {
        switch (_stated["otlp-protocol"]?.Text.ToUpperInvariant())
        {
            case null:
                return null;
            case "GRPC":
                return OtlpProtocol.Grpc;
            case "HTTP":
                return OtlpProtocol.Http;
            default:
                Fault("otlp-protocol", $"'{Raw("otlp-protocol")}' is not one of grpc, http");
                return null;
        }
    }

    private Uri? Collector()
    {
        if (_stated["otlp-endpoint"] is not { } stated)
        {
            return null;
        }

        if (!Uri.TryCreate(stated.Text, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https"))
        {
            Fault("otlp-endpoint",
                $"'{stated.Text}' is not an http:// or https:// address, such as http://127.0.0.1:4317");
            return null;
        }

        if (url.UserInfo.Length > 0)
        {
            // The API reports the options, so they must not contain a secret.
            Fault("otlp-endpoint", "has a name or password in it: headers for the collector go into OTEL_EXPORTER_OTLP_HEADERS");
            return null;
        }

        if (url.Query.Length > 0 || url.Fragment.Length > 0)
        {
            Fault("otlp-endpoint", $"'{stated.Text}' has more than an address and a path");
        }

        return url;
    }

    private double? Ratio()
    {
        if (_stated["trace-sample"] is not { } stated)
        {
            return null;
        }

        if (!double.TryParse(stated.Text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var ratio) || ratio is not (>= 0 and <= 1))
        {
            Fault("trace-sample", $"'{stated.Text}' is not a number from 0 to 1");
        }

        return ratio;
    }
}
