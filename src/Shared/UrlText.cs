using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;

namespace RaftCluster.Shared;

/// <summary>
/// Parses the absolute URLs of options, requests and rows. Stored URLs may have malformed IPv6 hosts, such as
/// <c>[fd00::5/64]</c>, which <see cref="Uri"/> rejects. Such a URL keeps the meaning that it had.
/// </summary>
internal static partial class UrlText
{
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out Uri? url) =>
#pragma warning disable RS0030 // This is the one place that parses a URL.
        Uri.TryCreate(text, UriKind.Absolute, out url)
        || (text is not null && Uri.TryCreate(Ipv6Host().Replace(text, Repair), UriKind.Absolute, out url));
#pragma warning restore RS0030

    /// <exception cref="UriFormatException">The text is no URL.</exception>
    public static Uri Parse(string text) => TryParse(text, out var url) ? url : new Uri(text, UriKind.Absolute);

    /// <summary>Whether a text is a DNS name or an IP address, without a port.</summary>
    public static bool IsHost(string text)
    {
        var address = text is ['[', .. var inner, ']'] ? inner : text;

        // A zone may contain an @, which in a URL would end a user name.
        return Uri.CheckHostName(text) != UriHostNameType.Unknown
            || (!address.AsSpan().ContainsAny('[', ']') && TryParse($"http://[{address.Replace('@', '_')}]", out _));
    }

    private static string Repair(Match host)
    {
        var address = host.Result("${address}${octet}");
        var lastGroup = address is [.., not ':', ':'] && host.Groups["prefix"].Success ? "0" : "";
        var slash = host.Groups["path"].Success ? "/" : "";
        return $"{host.Groups["start"].Value}[{address}{lastGroup}{host.Groups["zone"].Value}]{slash}";
    }

    // The groups omit the leading zeros of a last octet, a prefix length, and a zone that is no interface's name.
    // The group "path" matches where a path follows without its slash.
    // Requests bring these texts, so the atomic group and the bounds keep the time linear.
    [GeneratedRegex(
        """
            ^ (?<start>(?> [^:]+ : [/\\]{2} ([^/?\#@]*@)? ))
            \[ (?<address>[\da-fA-F:.]{2,64}?) ((?<=\.)0{1,16}(?<octet>\d{1,3}))?
            ((?<zone>%[-.~%\da-zA-Z_]*)|%[^/\]]*)? (?<prefix>/(\d{1,2}|\d*[:.%][^\]]*))? \]
            (?<path>(?=[^:/\\?\#\s]))?
            """,
        RegexOptions.ExplicitCapture | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Ipv6Host();

    internal sealed class Converter : JsonConverter<Uri>
    {
        public override Uri Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            TryParse(reader.GetString(), out var url) ? url : throw new JsonException();

        public override void Write(Utf8JsonWriter writer, Uri value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.OriginalString);
    }
}
