using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

/// <summary>Whether a node has all that it ever acknowledged.</summary>
internal enum DiskState
{
    Intact,

    /// <summary>Its folder was empty, and it has not caught up: it is new, or it lost its disk.</summary>
    New,

    /// <summary>It lost its log or its rows, and has not caught up.</summary>
    Rebuilding,
}

/// <summary>
/// The minimum that a candidate needs for a node's vote, from what other nodes have reported. The node's own disk may
/// know less, if it was rolled back.
/// </summary>
/// <param name="Committed">A committed entry, which every leader must have.</param>
/// <param name="ForgottenTerm">
/// Up to which term the node may have given votes that it has forgotten; 0 if it has forgotten none.
/// </param>
internal sealed record VoteFloor(LogMark Committed, long ForgottenTerm)
{
    /// <summary>No restriction.</summary>
    public static VoteFloor None { get; } = new(Committed: default, ForgottenTerm: 0);

    /// <summary>
    /// Whether a candidate meets this minimum. Its log must reach the committed entry, and its term must be after the
    /// forgotten one, or the node could vote twice in a term. A pre-vote is no vote, so its term does not matter.
    /// </summary>
    public bool Admits(in VoteRequest request) =>
        !new LogMark(request.LastTerm, request.LastIndex).IsBefore(Committed)
        && (request.Kind == VoteKind.PreVote || ForgottenTerm == 0 || request.Term > ForgottenTerm);
}

internal readonly record struct NodeView
{
    public long Term { get; init; }

    /// <summary>The last index of its log; 0 for an empty one.</summary>
    public long LastIndex { get; init; }

    public long LastTerm { get; init; }

    /// <summary>Whether it was elected and has not stepped down.</summary>
    public bool Leads { get; init; }

    /// <summary>Whether it names a leader to its clients.</summary>
    public bool KnowsLeader { get; init; }

    /// <summary>Whether it has all that it ever acknowledged.</summary>
    public DiskState Disk { get; init; }

    /// <summary>Whether its disk is stalled while a majority of the voters works.</summary>
    public bool IsWithdrawn { get; init; }

    /// <summary>Whether it is writing a new term or vote to its disk.</summary>
    public bool IsSavingVote { get; init; }

    /// <summary>For a node that is being rebuilt: the last entry of its old log; null if that is unknown.</summary>
    public LogMark? LostLogEnd { get; init; }

    /// <summary>The minimum for its vote, from other nodes' reports; null for none.</summary>
    public VoteFloor? Floor { get; init; }

    /// <summary>The names of the voters, in the order of the members.</summary>
    public required string[] Voters { get; init; }

    /// <summary>The index of the entry that lists them; 0 for the members with which the cluster begins.</summary>
    public long ConfigurationIndex { get; init; }

    /// <summary>Returns a voter's priority; null if priorities do not apply.</summary>
    public Func<string, int>? PriorityOf { get; init; }

    /// <summary>The leader that it last heard from; null if there was none.</summary>
    public string? LastLeader { get; init; }

    /// <summary>
    /// The time of its last contact with that leader, counted from the node's start; null if there was none.
    /// </summary>
    public TimeSpan? LastContactAt { get; init; }
}
