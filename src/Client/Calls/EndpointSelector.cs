using System.Collections.Immutable;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Chooses the node for each attempt: the leader, if it is known and the call prefers it, and otherwise the current
/// endpoint. A failure moves on to the next endpoint.
/// </summary>
/// <param name="endpoints">The configured nodes. The leader need not be among them.</param>
/// <param name="followLeader">Whether to send calls to the leader directly. If not, the nodes forward them.</param>
/// <param name="monitor">Knows which nodes are unresponsive, and should be avoided.</param>
/// <param name="addresses">Knows which advertised addresses lead to this cluster.</param>
/// <param name="balancer">Is told of failures, if the client has one.</param>
internal sealed class EndpointSelector(
    ImmutableArray<Uri> endpoints,
    bool followLeader,
    NodeMonitor monitor,
    AddressBook addresses,
    ReadBalancer? balancer
)
{
    private static readonly TimeSpan _bypassTime = TimeSpan.FromSeconds(30);

    private int _currentIndex;

    // The last node that lacked replicas for a request.
    private volatile BypassedNode? _bypassed;

    // Null while the leader is unknown, and after it has failed.
    private volatile Uri? _leader;

    private volatile ImmutableDictionary<string, Uri> _urlsById = ImmutableDictionary<string, Uri>.Empty;

    // The id of a leader whose address is unknown, until a caller starts to look it up.
    private string? _unresolved;

    // False once the token has turned out not to be allowed to look addresses up.
    private volatile bool _mayResolve = true;

    // The same for the tokens of views, so that a user without that right costs the client itself nothing.
    private volatile bool _mayViewsResolve = true;

    internal ImmutableArray<Uri> Endpoints => endpoints;

    internal Uri? Leader => _leader;

    /// <summary>The node for the next attempt.</summary>
    internal Uri Choose(bool prefersLeader) =>
        prefersLeader
        && _leader is { } leader
        && !monitor.IsAvoided(leader)
        && !IsBypassed(leader)
        && addresses.FindLearned(leader) is not { IsAvoided: true }
            ? leader
            : endpoints[FirstUsableIndex(Volatile.Read(ref _currentIndex))];

    /// <summary>Prefers other nodes from now on, because this one was unreachable or unavailable.</summary>
    internal void Avoid(Uri endpoint)
    {
        balancer?.Avoid(endpoint);
        if (endpoint == _leader)
        {
            _leader = null;
        }

        // Move on only if Choose would still return the failed endpoint.
        var current = Volatile.Read(ref _currentIndex);
        var chosen = FirstUsableIndex(current);
        if (endpoints[chosen] == endpoint)
        {
            // If several calls fail at once, only the first advances the index.
            _ = Interlocked.CompareExchange(ref _currentIndex, (chosen + 1) % endpoints.Length, current);
        }
    }

    /// <summary>
    /// Keeps calls from going to this node as the leader for a while. Its own leaderless replica may be what it lacks.
    /// Any node takes those requests, and forwards the others.
    /// </summary>
    internal void Bypass(Attempt.Responded response) =>
        _bypassed = new(
            response.Endpoint,
            _urlsById.GetValueOrDefault(response.Headers.Node ?? ""),
            monitor.Time.GetTimestamp()
        );

    /// <summary>Leaves a node that reports a slow disk, once a probe has found a better endpoint.</summary>
    internal void LeaveIfSlow(Attempt.Responded response)
    {
        if (response is not { Headers.IsSlow: true, Endpoint: { } slow })
        {
            return;
        }

        balancer?.Avoid(slow);
        var current = Volatile.Read(ref _currentIndex);
        if (endpoints[FirstUsableIndex(current)] == slow && monitor.FindBetter(slow) is { } better)
        {
            _ = Interlocked.CompareExchange(ref _currentIndex, endpoints.IndexOf(better), current);
        }
    }

    /// <summary>
    /// Records the leader. <paramref name="named"/> is its id or its address, as a response named it.
    /// <paramref name="url"/> is its address, if the caller knows that.
    /// </summary>
    internal void LearnLeader(Attempt.Responded response, string? named, Uri? url)
    {
        if (!followLeader || (named is null && url is null) || !IsOfOwnCluster(response))
        {
            return;
        }

        // The client has reached the leader, so it needs no other address for it.
        if (named is not null && named == response.Headers.Node)
        {
            url = response.Endpoint;
        }

        // The response may have named the leader by its address.
        if (url is null && UrlText.TryParse(named, out var address) && address.Scheme is "http" or "https")
        {
            url = address;
        }

        // The name is an id. If its address is unknown, leave it for TakeUnresolvedLeader.
        if (url is null && named is not null && !_urlsById.TryGetValue(named, out url))
        {
            Volatile.Write(ref _unresolved, named);
            return;
        }

        if (IsDowngrade(url))
        {
            return;
        }

        if (url is not null && url != response.Endpoint && !addresses.Learn(url, response.Endpoint!))
        {
            url = null;
        }

        // Most responses name the same leader, so avoid a write to the shared field.
        if (_leader != url)
        {
            _leader = url;
        }
    }

    /// <summary>
    /// Whether a leader was named whose address is unknown. Returns true to only one caller, which then looks it up.
    /// </summary>
    internal bool TakeUnresolvedLeader(bool isView) =>
        MayListMembers(isView)
        && Volatile.Read(ref _unresolved) is not null
        && Interlocked.Exchange(ref _unresolved, null) is not null;

    internal bool MayListMembers(bool isView) => isView ? _mayViewsResolve : _mayResolve;

    /// <summary>A node that has switched to TLS may not have announced it yet. Never go back to plain HTTP.</summary>
    internal bool IsDowngrade(Uri? url) =>
        url?.Scheme == Uri.UriSchemeHttp && endpoints.All(static each => each.Scheme == Uri.UriSchemeHttps);

    /// <summary>Lets nodes forward from now on, because the token may not read the members' addresses.</summary>
    internal void StopResolvingLeaders(bool isView)
    {
        if (isView)
        {
            _mayViewsResolve = false;
        }
        else
        {
            _mayResolve = false;
        }
    }

    /// <summary>False for an address that the application has named for one call, which may be any cluster's.</summary>
    internal bool IsOfOwnCluster(Attempt.Responded response) =>
        response.Endpoint is { } source && addresses.Contains(source);

    internal void LearnMembers(Attempt.Responded response, IEnumerable<(string Id, Uri? Url)> members)
    {
        if (!IsOfOwnCluster(response))
        {
            return;
        }

        var urls = ImmutableDictionary.CreateBuilder<string, Uri>();
        foreach (var (id, url) in members)
        {
            if (url is not null)
            {
                urls[id] = url;
                _ = addresses.Learn(url, response.Endpoint!);
            }
        }

        _urlsById = urls.ToImmutable();
    }

    internal void LearnStatus(Attempt.Responded response, ClusterStatus status)
    {
        LearnMembers(response, status.Members.Select(static member => (member.Id, member.Url)));
        LearnLeader(response, status.Leader?.Id, status.Leader?.Url);
    }

    /// <summary>
    /// The first endpoint from this one on that the monitor does not avoid as unresponsive; this one if it avoids all.
    /// </summary>
    private int FirstUsableIndex(int current)
    {
        for (var step = 0; step < endpoints.Length; step++)
        {
            var at = (current + step) % endpoints.Length;
            if (!monitor.IsAvoided(endpoints[at]))
            {
                return at;
            }
        }

        return current;
    }

    private bool IsBypassed(Uri leader) =>
        _bypassed is { } node
        && (leader == node.Endpoint || leader == node.Advertised)
        && monitor.Time.GetElapsedTime(node.Since) < _bypassTime;

    private sealed record BypassedNode(Uri? Endpoint, Uri? Advertised, long Since);
}
