using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Reads a URL that a row stores as it was typed. Releases up to 0.7.0 accepted some malformed IPv6 hosts, which
/// <see cref="Uri"/> rejects. Such a URL keeps the meaning that it had.
/// </summary>
internal static partial class StoredUrl
{
    public static Uri Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url)
            ? url
            : new Uri(Ipv6Host().Replace(text, Repair), UriKind.Absolute);

    private static string Repair(Match host)
    {
        var address = host.Result("${address}${octet}");
        var lastGroup = address is [.., not ':', ':'] ? "0" : "";
        var slash = host.Groups["path"].Success ? "/" : "";
        return $"[{address}{lastGroup}{host.Groups["zone"].Value}]{slash}";
    }

    // The groups omit the leading zeros of a last octet, a prefix length, and a zone that is no interface's name.
    // The group "path" matches where a path follows without its slash.
    [GeneratedRegex(
        """
            (?<=^[^\[]*)
            \[ (?<address>[\da-fA-F:.]+?) ((?<=\.)0+(?<octet>\d+))? ((?<zone>%[-.~%\da-zA-Z_]*)|%[^/\]]*)? (/[^\]]*)? \]
            (?<path>(?=[^:/?\#\s]))?
            """,
        RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Ipv6Host();

    internal sealed class Converter : JsonConverter<Uri>
    {
        public override Uri Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            Parse(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, Uri value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.OriginalString);
    }
}
