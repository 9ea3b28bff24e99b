namespace RaftCluster.Node.Consensus.Transport;

/// <summary>Who this node is to the others.</summary>
/// <param name="ClusterId">The cluster's id.</param>
/// <param name="NodeId">This node's id.</param>
/// <param name="Protocols">The protocols it speaks.</param>
/// <param name="StateVersion">The newest entries it can apply.</param>
/// <param name="Configuration">The index of the newest configuration it knows.</param>
/// <param name="Removed">Told that another node has a committed configuration in which this one is no member: its index, and the other's words.</param>
internal readonly record struct PeerIdentity(
    ulong ClusterId, string NodeId, ProtocolRange Protocols, int StateVersion, Func<long> Configuration,
    Action<long, string> Removed)
{
    /// <summary>What it knows of its history.</summary>
    public Func<Lineage> Lineage { get; init; } = static () => default;

    /// <summary>Whether its log lacks the first write of a node with that history.</summary>
    public Func<Lineage, bool> LacksWritesOf { get; init; } = static _ => false;

    /// <summary>What it knows of the log of the node with a name.</summary>
    public Func<string, Testimony> Testify { get; init; } = static _ => default;

    /// <summary>Told what another node knows of this one's log: its name, its history, and its testimony.</summary>
    public Action<string, Lineage, Testimony>? Testified { get; init; }

    /// <summary>Told the history of a node whose snapshot is about to be installed.</summary>
    public Action<Lineage>? Inherit { get; init; }
}
