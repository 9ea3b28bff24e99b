using System.Globalization;
using System.Net;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The address at which a node listens for other nodes: a port, and an IP address or a DNS name. A name may resolve
/// differently over time.
/// </summary>
/// <param name="Host">The IP address, or the name in lower case.</param>
/// <param name="Port">The port, 1 to 65535.</param>
public sealed record PeerAddress(string Host, int Port)
{
    /// <summary>The IP address; null when the host is a DNS name.</summary>
    public IPAddress? Ip { get; } = IPAddress.TryParse(Host, out var ip) ? ip : null;

    public static implicit operator PeerAddress(IPEndPoint endPoint) => FromIPEndPoint(endPoint);

    public static PeerAddress FromIPEndPoint(IPEndPoint endPoint)
    {
        ArgumentNullException.ThrowIfNull(endPoint);
        return new(endPoint.Address.ToString(), endPoint.Port);
    }

    public EndPoint ToEndPoint() => Ip is { } ip ? new IPEndPoint(ip, Port) : new NamedEndPoint(Host, Port);

    /// <summary><c>HOST:PORT</c>, an IPv6 address in brackets.</summary>
    public override string ToString() =>
        Ip is { } ip
            ? new IPEndPoint(ip, Port).ToString()
            : string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");

    /// <summary>A DNS endpoint that is formatted as HOST:PORT in logs.</summary>
    private sealed class NamedEndPoint(string host, int port) : DnsEndPoint(host, port)
    {
        public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");
    }
}
