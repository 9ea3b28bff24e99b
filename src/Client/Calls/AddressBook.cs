using System.Collections.Concurrent;
using System.Collections.Frozen;

namespace RaftCluster.Client;

/// <summary>
/// Keeps a client within the cluster that its endpoints name. An endpoint is trusted whatever cluster it shows, so a
/// restored one works. An address that a node advertises may lead anywhere, as 127.0.0.1 does outside a container. So
/// it must show the cluster of the endpoint that it was learned from.
/// </summary>
internal sealed class AddressBook(RaftClusterOptions options)
{
    private readonly FrozenDictionary<Uri, Endpoint> _endpoints = options
        .Endpoints.Distinct()
        .ToFrozenDictionary(static address => address, static address => new Endpoint(address));

    private readonly ConcurrentDictionary<Uri, LearnedAddress> _learned = new();

    internal bool Contains(Uri address) => _endpoints.ContainsKey(address) || _learned.ContainsKey(address);

    /// <summary>Returns null for an endpoint, and for an address that only the application has named.</summary>
    internal LearnedAddress? FindLearned(Uri address) => _learned.GetValueOrDefault(address);

    /// <summary>Records an address that the node at <paramref name="source"/> has advertised.</summary>
    /// <returns>Whether calls may go there, because it is an endpoint or can be checked.</returns>
    internal bool Learn(Uri address, Uri source)
    {
        if (_endpoints.ContainsKey(address))
        {
            return true;
        }

        if ((_endpoints.GetValueOrDefault(source) ?? FindLearned(source)?.Source) is not { Cluster: not null } endpoint)
        {
            return false;
        }

        (FindLearned(address) ?? _learned.GetOrAdd(address, new LearnedAddress(endpoint, options.Time))).Source =
            endpoint;
        return true;
    }

    /// <summary>Records the session token that an address has issued, if the address is an endpoint.</summary>
    internal void Observe(Uri address, string? session)
    {
        if (ClusterIdentity.Of(session) is not { } shown || !_endpoints.TryGetValue(address, out var endpoint))
        {
            return;
        }

        Volatile.Write(ref endpoint.CheckedAt, options.Time.GetTimestamp());
        if (shown != endpoint.Cluster)
        {
            lock (endpoint)
            {
                endpoint.Incarnation = shown.ToHeader();
                endpoint.Session = session;
            }
        }
    }

    /// <summary>The cluster that has responded last at an endpoint; null for none.</summary>
    internal string? IncarnationAt(Uri address) =>
        _endpoints.TryGetValue(address, out var endpoint) ? endpoint.Incarnation : null;

    internal sealed class Endpoint(Uri address)
    {
        internal volatile string? Session;
        internal volatile string? Incarnation;

        /// <summary>When it last showed its cluster, or was asked to.</summary>
        internal long CheckedAt;

        /// <summary>Set while it is being asked for its cluster.</summary>
        internal Task? Recheck;

        internal Uri Address => address;

        internal ClusterIdentity? Cluster => ClusterIdentity.Of(Session);
    }
}
