using System.Collections.Immutable;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <content>
/// The reader parses a node's options. This part reads <c>--allow-origin</c>: the web pages that may use the API.
/// <c>_specified[name]</c> has an option's text, and is null if it was not given. <c>AddError</c> records an error, and
/// the reading continues with a placeholder, so that all errors are reported together.
/// </content>
public sealed partial class OptionReader
{
    /// <summary>
    /// Reads comma-separated origins, and normalizes each to the form that browsers send in the <c>Origin</c> header.
    /// </summary>
    private ImmutableArray<string> ReadOrigins(string name)
    {
        var origins = ImmutableArray.CreateBuilder<string>();
        var texts = _specified[name]
            ?.Text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        foreach (var text in texts ?? [])
        {
            if (text.Contains('*', StringComparison.Ordinal))
            {
                AddError(name, $"'{text}' has a wildcard: name each origin, such as https://app.example");
            }
            else if (
                UrlText.TryParse(text, out var url)
                && url is { Host.Length: > 0, PathAndQuery: "/" or "", Fragment: "", UserInfo: "", IsFile: false }
            )
            {
                // Browsers send international names in punycode (IdnHost), and IPv6 addresses in brackets, which
                // IdnHost omits.
                var host = url.HostNameType == UriHostNameType.IPv6 ? url.Host : url.IdnHost;
                origins.Add(url.IsDefaultPort ? $"{url.Scheme}://{host}" : $"{url.Scheme}://{host}:{url.Port}");
            }
            else
            {
                AddError(
                    name,
                    $"'{text}' is not an origin: write scheme, host and port without a path, such as "
                        + "https://app.example"
                );
            }
        }

        return origins.ToImmutable();
    }
}
