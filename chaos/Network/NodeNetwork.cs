using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Network;

/// <summary>What the network between nodes is made of.</summary>
internal enum NetworkKind
{
    /// <summary>
    /// Proxies in the harness, one for each direction of each pair of nodes. They need no privileges.
    /// </summary>
    Proxies,

    /// <summary>
    /// A network namespace for each node, on a bridge. It needs root, and exposes the kernel's real TCP to the faults.
    /// </summary>
    Namespaces,
}

/// <summary>
/// The network path from one node to another: all data that the first sends to the second, whichever opened the
/// connection.
/// </summary>
/// <param name="From">The sender.</param>
/// <param name="To">The receiver.</param>
internal readonly record struct Way(string From, string To);

/// <summary>
/// The network between the nodes. Each path can be broken in one direction, which affects entries, votes and forwarded
/// requests alike.
/// </summary>
/// <param name="members">The nodes.</param>
internal abstract class NodeNetwork(IReadOnlyList<MemberAddress> members) : IAsyncDisposable
{
    /// <summary>The addresses that the nodes advertise.</summary>
    public IReadOnlyList<MemberAddress> Members => members;

    /// <summary>What <see cref="AffectedAsync"/> counts.</summary>
    public abstract string Toll { get; }

    /// <summary>Further options that nodes need in it.</summary>
    public virtual IReadOnlyList<string> Options => [];

    /// <summary>The wrapper command that starts a node's program in this network; empty for none.</summary>
    public virtual IReadOnlyList<string> LauncherOf(string id) => [];

    /// <summary>The network paths from some nodes to some others.</summary>
    public IReadOnlyList<Way> Ways(Func<string, string, bool> which) =>
        [
            .. members.SelectMany(from =>
                members.Where(to => to != from && which(from.Id, to.Id)).Select(to => new Way(from.Id, to.Id))
            ),
        ];

    /// <summary>Adds network conditions to some paths, on top of the existing ones.</summary>
    public abstract Task AddAsync(IReadOnlyList<Way> ways, Weather weather);

    /// <summary>Removes those conditions again.</summary>
    public abstract Task RemoveAsync(IReadOnlyList<Way> ways, Weather weather);

    /// <summary>How often the conditions have affected traffic on some paths so far.</summary>
    public abstract Task<long> AffectedAsync(IReadOnlyList<Way> ways);

    /// <summary>Breaks the connections over some paths.</summary>
    /// <returns>How many resets were sent.</returns>
    public abstract Task<long> ResetAsync(IReadOnlyList<Way> ways);

    /// <summary>Notifies the network that a node's process has started or exited.</summary>
    public abstract void Tell(string id, bool isThere);

    /// <inheritdoc/>
    public abstract ValueTask DisposeAsync();
}
