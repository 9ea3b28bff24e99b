namespace RaftCluster.Node.Consensus.Transport;

/// <summary>What this node says about itself in a handshake, and the callbacks for what the other node says.</summary>
/// <param name="ClusterId">The cluster's id.</param>
/// <param name="NodeId">This node's id.</param>
/// <param name="Protocols">The protocols it speaks.</param>
/// <param name="StateVersion">The newest entry format that it can apply.</param>
/// <param name="Configuration">The index of the newest configuration it knows.</param>
/// <param name="Removed">
/// Called when another node reports a committed configuration without this node, with its index and the message.
/// </param>
internal readonly record struct PeerIdentity(
    ulong ClusterId,
    string NodeId,
    ProtocolRange Protocols,
    int StateVersion,
    Func<long> Configuration,
    Action<long, string> Removed
)
{
    /// <summary>What it knows of its history.</summary>
    public Func<Lineage> Lineage { get; init; } = static () => default;

    /// <summary>Whether its log lacks the first write of a node with that history.</summary>
    public Func<Lineage, bool> LacksWritesOf { get; init; } = static _ => false;

    /// <summary>What it has seen of the named node's log.</summary>
    public Func<string, Testimony> Testify { get; init; } = static _ => default;

    /// <summary>Called with another node's name, history and testimony about this node's log.</summary>
    public Action<string, Lineage, Testimony>? Testified { get; init; }

    /// <summary>Called with the history of a node whose snapshot is about to be installed.</summary>
    public Action<Lineage>? Inherit { get; init; }
}
