namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Tells apart two histories that have one cluster id, as when a majority began anew with empty folders. Both times are
/// those of committed entries, which never run backwards within one history.
/// </summary>
/// <param name="Began">The time of the history's first write; 0 if the node does not know it.</param>
/// <param name="Reached">The time of the last write that the node knows to be committed; 0 for none.</param>
/// <param name="Unwritten">
/// How many committed entries precede the first write: exactly so many if the node knows that write, and at least so
/// many if it knows no write. Otherwise 0.
/// </param>
internal readonly record struct Lineage(long Began, long Reached, long Unwritten = 0)
{
    /// <summary>Whether the node knows of a committed write.</summary>
    public bool HasWrites => Earliest > 0;

    /// <summary>The time of the earliest committed write that it knows; 0 for none.</summary>
    public long Earliest => Began > 0 ? Began : Reached;

    /// <summary>Whether the two can't be of one history.</summary>
    public bool Contradicts(Lineage other) =>
        Precedes(other) || other.Precedes(this) || LacksFirstWriteOf(other) || other.LacksFirstWriteOf(this);

    private bool Precedes(Lineage other) => HasWrites && Earliest < other.Began;

    private bool LacksFirstWriteOf(Lineage other) =>
        !HasWrites && other is { Began: > 0, Unwritten: > 0 } && Unwritten > other.Unwritten;
}
