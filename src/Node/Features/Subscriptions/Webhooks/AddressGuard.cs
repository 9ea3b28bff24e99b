using System.Net;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>Finds the addresses of a name.</summary>
internal delegate Task<IPAddress[]> NameResolver(string name, CancellationToken cancellation);

/// <summary>
/// Decides to which IP addresses a webhook may connect. The caller must connect to exactly those, because a second DNS
/// lookup could return others.
/// </summary>
/// <param name="allowed">What the node's option allows.</param>
/// <param name="resolve">Finds the addresses of a name.</param>
internal sealed class AddressGuard(WebhookAllowList allowed, NameResolver resolve)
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

        var admitted = Array.FindAll(found, address => allowed.Validate(url, address) is null);
        return (admitted, admitted.Length == 0 ? allowed.Validate(url, found[0]) : null);
    }
}
