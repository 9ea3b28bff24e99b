namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Distinguishes two histories with the same cluster id, as when a majority restarted with empty folders. Nodes
/// exchange it in the handshake. Both times are those of committed entries, which never run backwards within one
/// history.
/// </summary>
/// <param name="FirstWriteTime">The time of the history's first write; 0 if the node does not know it.</param>
/// <param name="LastWriteTime">The time of the last write that the node knows to be committed; 0 for none.</param>
/// <param name="EntriesBeforeFirstWrite">
/// How many committed entries precede the first write: exactly so many if the node knows that write, and at least so
/// many if it knows no write. Otherwise 0.
/// </param>
/// <remarks>
/// For example, A has writes from 10:00 to 11:00. B and C lose their disks, bootstrap a cluster again, and first write
/// at 12:00. A then knows a write that is older than their first one, which is impossible within one history.
/// </remarks>
internal readonly record struct HistorySpan(long FirstWriteTime, long LastWriteTime, long EntriesBeforeFirstWrite = 0)
{
    /// <summary>The <see cref="IClusterStatus.HistoryId"/> once it is final on the node; 0 before.</summary>
    public ulong HistoryId { get; init; }

    public bool HasWrites => EarliestWriteTime > 0;

    /// <summary>The time of the earliest committed write that it knows; 0 for none.</summary>
    public long EarliestWriteTime => FirstWriteTime > 0 ? FirstWriteTime : LastWriteTime;

    /// <summary>Whether the two nodes certainly have different histories.</summary>
    public bool Contradicts(HistorySpan other) =>
        (HistoryId != 0 && other.HistoryId != 0 && HistoryId != other.HistoryId)
        || HasWriteBeforeFirstOf(other)
        || other.HasWriteBeforeFirstOf(this)
        || LacksFirstWriteOf(other)
        || other.LacksFirstWriteOf(this);

    /// <summary>Whether the two nodes certainly have the same history.</summary>
    public bool IsSharedWith(HistorySpan other) =>
        !Contradicts(other) && ((HasWrites && other.HasWrites) || (HistoryId != 0 && HistoryId == other.HistoryId));

    // Whether this node knows a committed write that is older than the other node's first write.
    private bool HasWriteBeforeFirstOf(HistorySpan other) => HasWrites && EarliestWriteTime < other.FirstWriteTime;

    // Whether this node has committed, without any write, past the index at which the other node has its first write.
    private bool LacksFirstWriteOf(HistorySpan other) =>
        !HasWrites
        && other is { FirstWriteTime: > 0, EntriesBeforeFirstWrite: > 0 }
        && EntriesBeforeFirstWrite > other.EntriesBeforeFirstWrite;
}
