using System.Globalization;
using System.Net;

namespace RaftCluster.Node.Consensus;

/// <summary>Where a node listens for the others: a port of an IP address, or of a DNS name, which may lead to another address tomorrow.</summary>
/// <param name="Host">The IP address, or the name in lower case.</param>
/// <param name="Port">The port, 1 to 65535.</param>
public sealed record PeerAddress(string Host, int Port)
{
    /// <summary>The address, when it is one and no name.</summary>
    public IPAddress? Ip { get; } = IPAddress.TryParse(Host, out var ip) ? ip : null;

    /// <summary>The same for an address that is known.</summary>
    public static implicit operator PeerAddress(IPEndPoint endPoint) => FromIPEndPoint(endPoint);

    /// <summary>The same for an address that is known.</summary>
    public static PeerAddress FromIPEndPoint(IPEndPoint endPoint)
    {
        ArgumentNullException.ThrowIfNull(endPoint);
        return new(endPoint.Address.ToString(), endPoint.Port);
    }

    /// <summary>As the base library calls it.</summary>
    public EndPoint ToEndPoint() => Ip is { } ip ? new IPEndPoint(ip, Port) : new NamedEndPoint(Host, Port);

    /// <summary><c>HOST:PORT</c>, an IPv6 address in brackets.</summary>
    public override string ToString() => Ip is { } ip
        ? new IPEndPoint(ip, Port).ToString()
        : string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");

    /// <summary>It is logged as it is written.</summary>
    private sealed class NamedEndPoint(string host, int port) : DnsEndPoint(host, port)
    {
        public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");
    }
}
