using System.Globalization;
using System.Net;
using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Parses, validates and formats the addresses of nodes: the base URL of the HTTP API, and the peer address.
/// </summary>
internal static class Addresses
{
    /// <summary>
    /// The maximum length of a DNS name. With its scheme and port, it must fit into 255 bytes of an encoded
    /// configuration.
    /// </summary>
    private const int MaxNameLength = 230;

    private const string InvalidPeerError = "is not in the form HOST:PORT";
    private const string WildcardError = "can't be advertised to other nodes: specify the address of one interface";

    /// <summary>
    /// Reads the base URL of a node: <c>http://HOST:PORT</c> or <c>https://HOST:PORT</c>, the host an IP address,
    /// <c>localhost</c>, or a DNS name.
    /// </summary>
    /// <returns>The validation error, or null.</returns>
    public static string? ReadUrl(string text, out Uri url)
    {
        if (ReadBase(text, out url) is { } error)
        {
            return error;
        }

        if (IsWildcard(url.Host))
        {
            return WildcardError;
        }

        if (AddressOf(url.Host) is null && !IsName(url.Host))
        {
            return "needs an IP address as its host, or a DNS name of at most 230 ASCII characters";
        }

        return null;
    }

    /// <summary>Parses a base URL that is not advertised to other nodes, so any host is allowed.</summary>
    /// <returns>The validation error, or null.</returns>
    public static string? ReadBase(string text, out Uri url)
    {
        url = null!;
        if (
            !UrlText.TryParse(text, out var read)
            || (read.Scheme != Uri.UriSchemeHttp && read.Scheme != Uri.UriSchemeHttps)
        )
        {
            return "is not in the form http://HOST:PORT";
        }

        if (read.AbsolutePath != "/" || read.Query.Length > 0 || read.Fragment.Length > 0 || read.UserInfo.Length > 0)
        {
            return "must contain nothing but http://HOST:PORT";
        }

        if (read.Port == 0)
        {
            return "needs a port";
        }

        // Keep only the scheme, the host and the port.
        url = new Uri(read.GetLeftPart(UriPartial.Authority));
        return null;
    }

    /// <summary>Reads <c>HOST:PORT</c>, the host an IP address, <c>localhost</c>, or a DNS name.</summary>
    /// <returns>The validation error, or null.</returns>
    public static string? ReadPeer(string text, out PeerAddress peer)
    {
        peer = null!;
        var colon = text.LastIndexOf(':');
        if (
            colon < 1
            || !ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            || port == 0
        )
        {
            return InvalidPeerError;
        }

        var host = text[..colon].ToLowerInvariant();
        // Compare the ports, because an IPv6 address without one, such as "::1", parses too, with the port 0.
        if (IpText.TryParseEndPoint(text, out var endPoint) && endPoint.Port == port)
        {
            peer = endPoint;
        }
        else if (IsName(host))
        {
            peer = new PeerAddress(host == "localhost" ? "127.0.0.1" : host, port);
        }
        else
        {
            return InvalidPeerError;
        }

        return IsWildcard(peer.Host) ? WildcardError : null;
    }

    /// <summary>Whether a member's URL and peer address both have IP addresses, not DNS names.</summary>
    public static bool IsIp(Member member) => AddressOf(member.Url.Host) is not null && member.Peer.Ip is not null;

    /// <summary>Whether a host is <c>localhost</c> or a loopback address, in any of its forms.</summary>
    public static bool IsLoopback(string host) => AddressOf(host) is { } address && IPAddress.IsLoopback(address);

    /// <summary>Whether two members have the same URL or peer address, in any of its forms.</summary>
    public static bool Collide(Member one, Member other) =>
        (one.Url.Scheme == other.Url.Scheme && one.Url.Port == other.Url.Port && IsSame(one.Url.Host, other.Url.Host))
        || (one.Peer.Port == other.Peer.Port && IsSame(one.Peer.Host, other.Peer.Host));

    /// <summary>
    /// The endpoint on which a node listens. The arguments must have passed <see cref="CheckListen"/>.
    /// </summary>
    /// <param name="listen">The address to listen on; null for the advertised one.</param>
    public static IPEndPoint ListenEndPoint(string advertisedHost, int port, IPAddress? listen) =>
        new(
            Unmap(listen)
                ?? AddressOf(advertisedHost)
                ?? throw new ArgumentException(
                    "a DNS name was given without an IP address to listen on",
                    nameof(advertisedHost)
                ),
            port
        );

    /// <summary>
    /// Checks that the address to listen on is known. By default it is the advertised one, but a DNS name is not
    /// resolved for that, so it requires <c>--listen</c>.
    /// </summary>
    public static string? CheckListen(Uri http, PeerAddress peer, IPAddress? listen) =>
        listen is null && Array.Find([http.Host, peer.Host], host => AddressOf(host) is null) is { } name
            ? $"{name} is a DNS name: use --listen to specify the local IP address to listen on (0.0.0.0 for all)"
            : null;

    /// <summary>A base URL without a slash at the end.</summary>
    public static string Format(Uri url) => url.GetLeftPart(UriPartial.Authority);

    public static string Format(Member member) =>
        string.Create(CultureInfo.InvariantCulture, $"{member.Id}={Format(member.Url)}/{member.Peer}");

    /// <summary>
    /// Whether a host is a DNS name. One whose last label is a number, like <c>10.0.0.256</c>, is a mistyped IP
    /// address.
    /// </summary>
    private static bool IsName(string host) =>
        host.Length <= MaxNameLength
        && Ascii.IsValid(host)
        && Uri.CheckHostName(host) == UriHostNameType.Dns
        && !host[(host.TrimEnd('.').LastIndexOf('.') + 1)..].All(char.IsAsciiDigit);

    private static bool IsSame(string host, string other) =>
        host == other
        || (
            IpText.TryParse(host, out var one) && IpText.TryParse(other, out var two) && Equals(Unmap(one), Unmap(two))
        );

    /// <summary>Whether a host is <c>0.0.0.0</c> or <c>::</c>, on which one can listen, but not be reached.</summary>
    private static bool IsWildcard(string host) =>
        AddressOf(host) is { } address && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    /// <summary>The IP address of a host that is one, or is <c>localhost</c>; null for any other name.</summary>
    private static IPAddress? AddressOf(string host)
    {
        if (host == "localhost")
        {
            return IPAddress.Loopback;
        }

        if (IpText.TryParse(host, out var address))
        {
            return Unmap(address);
        }

        return null;
    }

    /// <summary>An IPv6 socket can't listen on an IPv4-mapped address, such as <c>::ffff:10.0.0.1</c>.</summary>
    private static IPAddress? Unmap(IPAddress? address) =>
        address is { IsIPv4MappedToIPv6: true } ? address.MapToIPv4() : address;
}
