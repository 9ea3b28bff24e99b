using System.Net;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Outbound;

internal delegate Task<IPAddress[]> NameResolver(string name, CancellationToken cancellation);

/// <summary>
/// Connects to a host that a user named, such as a webhook's receiver or an issuer. It checks the host's addresses and
/// connects to exactly those, because a second DNS lookup could return others.
/// </summary>
internal sealed class AddressGuard(HostAllowList allowed, NameResolver resolve)
{
    /// <summary>Resolves a URL's host, and leaves out each address that is not allowed.</summary>
    /// <returns>The addresses, or why there is none.</returns>
    public async Task<(IPAddress[] Addresses, string? Refusal)> AdmitAsync(Uri url, CancellationToken cancellation)
    {
        // Check before the lookup, because a DNS query is an outgoing message too.
        if (allowed.Validate(url) is { } rejection)
        {
            return ([], rejection);
        }

        IPAddress[] found = IPAddress.TryParse(url.IdnHost, out var literal)
            ? [literal]
            : await resolve(url.IdnHost, cancellation);
        if (found.Length == 0)
        {
            return ([], $"{url.IdnHost} has no address");
        }

        // Validate returns null for an allowed address. If there is none, report why the first one is rejected.
        var admitted = Array.FindAll(found, address => allowed.Validate(url, address) is null);
        return (admitted, admitted.Length == 0 ? allowed.Validate(url, found[0]) : null);
    }

    /// <summary>Opens the connection of an HTTP request, to the first allowed address that accepts it.</summary>
    /// <exception cref="AddressRejectedException">No address of the host is allowed.</exception>
    public async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var (addresses, rejection) = await AdmitAsync(context.InitialRequestMessage.RequestUri!, cancellation);
        if (rejection is not null)
        {
            throw new AddressRejectedException(rejection);
        }

        return await HappyEyeballs.ConnectAsync(addresses, context.DnsEndPoint.Port, time, cancellation);
    }
}

/// <summary>The allow list forbids a connection. The message says which entry would allow it.</summary>
internal sealed class AddressRejectedException(string message) : IOException(message);
