namespace RaftCluster.Node.Consensus.Log;

public enum LogEntryKind : byte
{
    /// <summary>A batch of transactions for the state machine.</summary>
    Command = 0,

    /// <summary>Nothing: a new leader's first entry, by which it commits in its own term.</summary>
    Empty = 1,

    /// <summary>A cluster configuration: the list of members.</summary>
    Configuration = 2,
}

/// <summary>One entry of the log.</summary>
/// <param name="Index">Its index: 1 for the first.</param>
/// <param name="Term">The term of the leader that made it: at least 1, never less than its predecessor's.</param>
/// <param name="Payload">Its content. Valid for as long as it is referenced (never a pooled buffer).</param>
public readonly record struct LogEntry(long Index, long Term, LogEntryKind Kind, ReadOnlyMemory<byte> Payload);

/// <summary>
/// The replicated log on this node's disk. Appending is quick and returns before the entry is durable, so a caller must
/// wait for <see cref="SyncAsync"/> before it acknowledges anything. Thread-safe. An I/O error ends the process and is
/// never thrown to a caller, which could only guess what is on the disk.
/// </summary>
public interface IRaftLog : IAsyncDisposable
{
    /// <summary>The first index that can be read; <see cref="LastIndex"/> + 1 when there is none.</summary>
    long FirstIndex { get; }

    /// <summary>The last index appended; 0 for an empty log.</summary>
    long LastIndex { get; }

    /// <summary>The last index that is on the disk: everything up to it survives a power loss.</summary>
    long SyncedIndex { get; }

    /// <summary>The syncs of entries and of probes.</summary>
    SyncTimes Syncs { get; }

    /// <summary>
    /// Tests the disk without changing the log. It completes when a write that began after this call is synced, or the
    /// log is closed.
    /// </summary>
    Task ProbeAsync();

    /// <summary>
    /// The term of the entry at <paramref name="index"/>: 0 for index 0, null when the log does not hold it.
    /// </summary>
    long? TermAt(long index);

    /// <summary>Appends a leader's own entry.</summary>
    /// <param name="payload">The content. The log keeps it without copying, so it must never change again.</param>
    /// <returns>Its index.</returns>
    long Append(long term, LogEntryKind kind, ReadOnlyMemory<byte> payload);

    /// <summary>
    /// Stores a leader's entries on a follower, and completes when everything up to an index is on disk. An entry that
    /// the log already has with the same term is skipped. At the first one with another term, the log is truncated and
    /// continues with the leader's entries; it is never shortened otherwise. If no other thread is writing, the
    /// caller's thread writes, and blocks for as long as the disk takes. Otherwise the continuation runs on the
    /// writer's thread. Keep it short.
    /// </summary>
    /// <param name="entries">
    /// Entries with consecutive indexes, the first at most <see cref="LastIndex"/> + 1. Payloads are kept without
    /// copying.
    /// </param>
    /// <param name="last">The last index that must be on disk.</param>
    /// <param name="committed">
    /// The commit index: a conflict at or below it breaks an invariant and ends the process.
    /// </param>
    /// <returns>False if the entry at <paramref name="last"/> was truncated before it was synced.</returns>
    ValueTask<bool> StoreAsync(ReadOnlySpan<LogEntry> entries, long last, long committed);

    /// <summary>
    /// Completes when everything appended so far up to <paramref name="index"/> is on the disk. Many callers share one
    /// sync.
    /// </summary>
    /// <param name="index">The last index that must be on disk.</param>
    /// <returns>
    /// False when the entry at <paramref name="index"/> was truncated before it was synced, or had already been
    /// truncated before the call.
    /// </returns>
    ValueTask<bool> SyncAsync(long index);

    /// <summary>Reads entries, recent ones from memory, older ones from disk.</summary>
    /// <param name="first">From <see cref="FirstIndex"/> to <see cref="LastIndex"/>.</param>
    /// <param name="last">The last index to read, at least <paramref name="first"/>.</param>
    /// <param name="maximumBytes">Stop before the payloads exceed this; the first entry comes in any case.</param>
    /// <returns>
    /// The entries from <paramref name="first"/> on; none if that entry was truncated or compacted meanwhile.
    /// </returns>
    IReadOnlyList<LogEntry> Read(long first, long last, int maximumBytes);

    /// <summary>
    /// Discards the entries below <paramref name="index"/> soon, in whole files. <see cref="FirstIndex"/> rises to the
    /// first entry of the oldest remaining file. The term of the entry before it stays known.
    /// </summary>
    /// <param name="index">At most <see cref="SyncedIndex"/> + 1.</param>
    void DropBefore(long index);

    /// <summary>
    /// The highest index to give to <see cref="DropBefore"/> so that at least <paramref name="bytes"/> of records are
    /// left; 0 when there are not more than that.
    /// </summary>
    long FirstIndexRetaining(long bytes);

    /// <summary>How many bytes the records from <paramref name="index"/> on take on the disk.</summary>
    long BytesFrom(long index);

    /// <summary>
    /// Resets the log after a snapshot: discards all entries, and continues after <paramref name="index"/>. Readers and
    /// appenders see the change at once. A crash before the call completes leaves either the old log or the new one.
    /// </summary>
    /// <param name="index">The snapshot's last index: committed, and not in this log with this term.</param>
    /// <param name="term">That entry's term.</param>
    /// <returns>Completes when it is on the disk.</returns>
    ValueTask ResetAsync(long index, long term);
}

/// <summary>The term and vote of this node, on its disk before <see cref="Save"/> returns.</summary>
public interface IVoteStore : IDisposable
{
    /// <summary>The current term; 0 for a new node.</summary>
    long Term { get; }

    /// <summary>
    /// The candidate that this node voted for in <see cref="Term"/>, as an opaque name; empty for none.
    /// </summary>
    ReadOnlyMemory<byte> VotedFor { get; }

    /// <summary>Replaces both at once: after a crash either the old pair or the new pair is read.</summary>
    /// <param name="term">Never less than <see cref="Term"/>.</param>
    /// <param name="votedFor">At most 64 bytes.</param>
    void Save(long term, ReadOnlySpan<byte> votedFor);
}
