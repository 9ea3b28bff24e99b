namespace RaftCluster.Node.Consensus.Transport;

/// <summary>What this node says about itself in a handshake, and the callbacks for what the other node says.</summary>
/// <param name="StateVersion">The newest entry format that it can apply.</param>
/// <param name="Configuration">The index of the newest configuration it knows.</param>
/// <param name="Removed">
/// Called when another node reports a committed configuration without this node, with its index and the message.
/// </param>
internal readonly record struct PeerIdentity(
    ulong ClusterId,
    string NodeId,
    int StateVersion,
    Func<long> Configuration,
    Action<long, string> Removed
)
{
    public Func<ProcessStamp> Process { get; init; } = static () => ProcessStamp.Unknown;

    /// <summary>Returns the <see cref="Asker.Term"/> of a request for a read index.</summary>
    public Func<long> ConfirmingTerm { get; init; } = static () => 0;

    /// <summary>Called with the message when another node reports that a different process has this name.</summary>
    public Func<MembersReport, string, ValueTask> OnDuplicate { get; init; } = static (_, _) => default;

    public Func<MembersReport?> Members { get; init; } = static () => null;

    /// <summary>Returns why this node would expose the data of the named node; null if it would not.</summary>
    public Func<string, HistorySpan, MembersReport?, string?> CheckExposure { get; init; } = static (_, _, _) => null;

    /// <summary>Returns why the named node's report shows this node's directory to be an old copy, or null.</summary>
    public Func<string, ProcessStamp, MembersReport?, string?> CheckOldCopy { get; init; } = static (_, _, _) => null;

    /// <summary>Whether links may still try the addresses of <see cref="ConsensusOptions.EditedMembers"/>.</summary>
    public Func<bool> MayDialEdits { get; init; } = static () => false;

    /// <summary>Whether a node with that report seems to belong to a copy of this cluster.</summary>
    public Func<MembersReport?, ValueTask<bool>> IsFork { get; init; } = static _ => default;

    /// <summary>
    /// Returns this node's history span: the times of its history's first and last write. They distinguish two
    /// histories with the same cluster id, as when a majority has restarted with empty folders.
    /// </summary>
    public Func<HistorySpan> HistorySpan { get; init; } = static () => default;

    /// <summary>
    /// Whether a node with that history span has committed writes that this node's log lacks. This node must then send
    /// it no entries or snapshots.
    /// </summary>
    public Func<HistorySpan, bool> LacksWritesOf { get; init; } = static _ => false;

    /// <summary>
    /// Returns the log report for the named node: how far this node has seen its log reach. From it, that node can
    /// detect that its folder was rolled back.
    /// </summary>
    public Func<string, LogReport> LogReportFor { get; init; } = static _ => default;

    /// <summary>Called with another node's name, its history span, and its log report about this node's log.</summary>
    public Action<string, HistorySpan, LogReport>? OnLogReport { get; init; }

    /// <summary>
    /// Called with the history span of a node whose snapshot is about to be installed, so that this node adopts it.
    /// </summary>
    public Action<HistorySpan>? AdoptHistorySpan { get; init; }
}
