using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// The networks that are not part of the public internet, according to IANA's special-purpose registries.
/// <see cref="HostAllowList"/> uses them to protect internal addresses.
/// </summary>
internal static class SpecialNetworks
{
    /// <summary>Each network is listed before the networks that contain it.</summary>
    private static readonly IPNetwork[] _networks =
    [
        .. new[]
        {
            // The single addresses are cloud metadata services, which serve a machine's credentials.
            "169.254.169.254/32",
            "169.254.170.2/32",
            "100.100.100.200/32",
            "168.63.129.16/32",
            "fd00:ec2::254/128",
            // Private, loopback, link-local, documentation, multicast and other reserved ranges.
            "0.0.0.0/8",
            "10.0.0.0/8",
            "100.64.0.0/10",
            "127.0.0.0/8",
            "169.254.0.0/16",
            "172.16.0.0/12",
            "192.0.0.0/24",
            "192.0.2.0/24",
            "192.88.99.0/24",
            "192.168.0.0/16",
            "198.18.0.0/15",
            "198.51.100.0/24",
            "203.0.113.0/24",
            "224.0.0.0/3",
            "::1/128",
            "2001::/23",
            "2001:db8::/32",
            "2002::/16",
            "3fff::/20",
            "fc00::/7",
            "fe80::/10",
            // All of IPv6 outside 2000::/3, the range of public addresses.
            "::/3",
            "4000::/2",
            "8000::/1",
        }.Select(text => IPNetwork.Parse(text)),
    ];

    /// <summary>
    /// The NAT64 prefix. Like a mapped address, such an address has an IPv4 address in its last 4 bytes.
    /// </summary>
    private static readonly IPNetwork _translated = IPNetwork.Parse("64:ff9b::/96");

    /// <summary>The smallest special network that contains an address; null for a public address.</summary>
    public static IPNetwork? Of(IPAddress address)
    {
        foreach (var network in _networks)
        {
            if (network.BaseAddress.AddressFamily == address.AddressFamily && network.Contains(address))
            {
                return network;
            }
        }

        return null;
    }

    /// <summary>
    /// The address that a connection really reaches: the IPv4 address inside a mapped or translated IPv6 address,
    /// otherwise the address itself.
    /// </summary>
    public static IPAddress Unwrap(IPAddress address)
    {
        if (address.AddressFamily != AddressFamily.InterNetworkV6)
        {
            return address;
        }

        var bytes = address.GetAddressBytes();
        var isWrapped = address.IsIPv4MappedToIPv6 || _translated.Contains(address);
        return new IPAddress(isWrapped ? bytes.AsSpan(12) : bytes);
    }
}
