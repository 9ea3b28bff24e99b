using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text.RegularExpressions;

namespace RaftCluster.Shared;

/// <summary>
/// Parses the IP addresses that people type. It accepts leading zeros in the last octet of an IPv6 address, as in
/// <c>::ffff:10.0.0.010</c>, which <see cref="IPAddress"/> rejects. That octet is decimal.
/// </summary>
internal static partial class IpText
{
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out IPAddress? address) =>
        IPAddress.TryParse(Repair(text), out address);

    public static bool TryParseEndPoint(string text, [NotNullWhen(true)] out IPEndPoint? endPoint) =>
        IPEndPoint.TryParse(Repair(text), out endPoint);

    public static bool TryParseNetwork(string text, out IPNetwork network) =>
        IPNetwork.TryParse(Repair(text), out network);

    private static string Repair(string? text) => PaddedOctet().Replace(text ?? "", "${start}");

    // The colon excludes a plain IPv4 address, in which a leading zero means octal.
    [GeneratedRegex(@"^(?<start>\[?[0-9a-fA-F:]{1,64}:([0-9]{1,3}\.){3})0+(?=[1-9])", RegexOptions.ExplicitCapture)]
    private static partial Regex PaddedOctet();
}
