using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The kinds of requests that one replica sends to another. Each summary says what the receiver does.
/// </summary>
internal enum ReplicaRequestKind : byte
{
    /// <summary>Returns the record of a row: all of its versions, as they are stored.</summary>
    Read = 1,

    /// <summary>Merges a record into its own, and responds when the result is on disk.</summary>
    Write = 2,

    /// <summary>Compares the sender's hash of a key range with that of its own rows.</summary>
    Compare = 3,

    /// <summary>Counts one page of a table's rows, starting at a key.</summary>
    Count = 4,

    /// <summary>Reports whether it has compared its rows with a majority since the members last changed.</summary>
    IsCaughtUp = 5,

    /// <summary>Like <see cref="Compare"/>, but scans the range in descending order.</summary>
    CompareDescending = 6,

    /// <summary>Finishes its pending writes, and returns its time.</summary>
    Ping = 7,

    /// <summary>Prepares for gaining or losing its vote, and reports whether it is ready.</summary>
    PrepareVoteChange = 8,

    /// <summary>Removes a row's tombstone if its record still has the given hash.</summary>
    Forget = 9,

    /// <summary>
    /// Marks its replica of the table as complete, because an operator has accepted the loss of rows.
    /// </summary>
    AcceptLoss = 10,

    /// <summary>Lists the first keys, from a given one on, whose rows have several versions.</summary>
    Conflicts = 11,

    /// <summary>
    /// Returns its disk id, and a placed table's layout if that is newer than the sender's. It is served after the
    /// frame's other requests.
    /// </summary>
    Layout = 12,

    /// <summary>
    /// Stores a placed table's layout on disk, and finishes its pending writes. This fences off writes under older
    /// layouts: their senders now learn of the new one.
    /// </summary>
    Fence = 13,

    /// <summary>Fetches a partition from its owners, and reports whether it has finished.</summary>
    Fill = 14,

    /// <summary>Compares a partition with its other owners now, and reports whether it has finished.</summary>
    Repair = 15,

    /// <summary>
    /// Returns the last sweep generation in which it had hinted rows of a partition, which it does not own.
    /// </summary>
    HintedRows = 16,

    /// <summary>Returns the first rows of a range across several partitions, ordered by key.</summary>
    List = 17,

    /// <summary>Returns its disk id, zone and weight.</summary>
    Disk = 18,

    /// <summary>
    /// Rejects the earlier attempts of a retried write from now on, and returns what it knows of them.
    /// </summary>
    AnnounceRetry = 19,
}

/// <summary>A request from one replica of a table without a leader to another.</summary>
/// <param name="Kind">The kind of request.</param>
/// <param name="StorageKey">The row's storage key: its partition's id, followed by its key.</param>
/// <param name="Argument">
/// A number whose meaning depends on the kind. For a read or a comparison, it is the hash of what the sender already
/// has. For a write, it is the sweep generation in which its record was read (see <see cref="TombstoneSweep"/>).
/// </param>
/// <param name="Record">
/// The record to merge, the end of the range to compare, or another payload of the kind; may be empty.
/// </param>
internal readonly record struct ReplicaRequest(
    ReplicaRequestKind Kind,
    byte[] StorageKey,
    ulong Argument,
    ReadOnlyMemory<byte> Record
)
{
    /// <summary>
    /// The bit of <see cref="Argument"/> that stores <see cref="IsAwaitedByRead"/>. Nodes before 0.4.0 treat a
    /// generation with this bit as outdated, and reject the write.
    /// </summary>
    private const ulong AwaitedByReadFlag = 1ul << 63;

    /// <summary>For a write, the sweep generation in which its record was read.</summary>
    public long Generation => (long)(Argument & ~AwaitedByReadFlag);

    /// <summary>Whether a read is waiting for this write as its repair, so that even a low disk accepts it.</summary>
    public bool IsAwaitedByRead => (Argument & AwaitedByReadFlag) != 0;

    /// <summary>Its approximate length in a frame.</summary>
    public int Length => 1 + 2 + StorageKey.Length + 8 + 4 + Record.Length;

    /// <summary>Requests a row's record. The replica does not send it if it equals <paramref name="known"/>.</summary>
    public static ReplicaRequest Read(byte[] storageKey, ReadOnlyMemory<byte> known) =>
        new(ReplicaRequestKind.Read, storageKey, ReplicaRecord.HashOf(known.Span), default);

    /// <summary>
    /// Requests the merge of a record that was read in <paramref name="generation"/>, or derived from one that was.
    /// </summary>
    public static ReplicaRequest Write(byte[] storageKey, ReadOnlyMemory<byte> record, long generation) =>
        new(ReplicaRequestKind.Write, storageKey, (ulong)generation, record);

    /// <summary>Returns a copy of this write with <see cref="IsAwaitedByRead"/> set.</summary>
    public ReplicaRequest AwaitedByRead() => this with { Argument = Argument | AwaitedByReadFlag };

    /// <summary>Creates a request that refers to a table or a partition, and to no row.</summary>
    public static ReplicaRequest ForTable(ReplicaRequestKind kind, long table) =>
        new(kind, StorageKeys.Of(table, []), 0, default);
}

/// <summary>The kinds of responses of a replica.</summary>
internal enum ReplicaResponseKind : byte
{
    /// <summary>The request is rejected. The record holds the reason, as a <see cref="ReplicaRejection"/>.</summary>
    Rejected = 0,

    /// <summary>
    /// The replica's record has the hash that the request carried, so it is not sent. For a query, it means yes.
    /// </summary>
    Same = 1,

    /// <summary>The payload follows. For a read, it is empty if the replica lacks the row.</summary>
    Record = 2,

    /// <summary>The write is on the replica's disk.</summary>
    Stored = 3,
}

/// <summary>Why a replica rejects a request.</summary>
internal enum ReplicaRejection : byte
{
    /// <summary>The replica is not ready: it has yet to finish comparisons, or to set abandoned rows aside.</summary>
    NotYet = 1,

    /// <summary>The table was dropped.</summary>
    TableDropped = 2,

    /// <summary>The replica's disk is below its reserve.</summary>
    DiskLow = 3,

    /// <summary>The record may be older than a tombstone that is forgotten.</summary>
    Outdated = 4,

    /// <summary>The response frame is full, so the request must be sent again.</summary>
    FrameFull = 5,

    /// <summary>The read belongs to an attempt of a write that its client has since retried.</summary>
    Superseded = 6,
}

/// <summary>A replica's response to a <see cref="ReplicaRequest"/>.</summary>
/// <param name="Kind">The kind of response.</param>
/// <param name="Record">The payload.</param>
internal readonly record struct ReplicaResponse(ReplicaResponseKind Kind, ReadOnlyMemory<byte> Record)
{
    /// <summary>Whether the replica performed the request.</summary>
    public bool IsAccepted => Kind != ReplicaResponseKind.Rejected;

    /// <summary>How far reads can trust the replica's rows of the table, as of just before it read them.</summary>
    public Completeness Completeness { get; init; }

    /// <summary>For a placed table, the id of the responding disk; otherwise 0.</summary>
    public ulong Disk { get; init; }

    /// <summary>The response that the replica has the same as the sender.</summary>
    public static ReplicaResponse Same { get; } = new(ReplicaResponseKind.Same, default);

    /// <summary>Whether this is a rejection for the given reason.</summary>
    public bool IsRejected(ReplicaRejection reason) =>
        Kind == ReplicaResponseKind.Rejected && Record.Span is [var code] && code == (byte)reason;

    /// <summary>Creates a rejection.</summary>
    public static ReplicaResponse Reject(ReplicaRejection reason) =>
        new(ReplicaResponseKind.Rejected, new[] { (byte)reason });

    /// <summary>Creates a response with a record.</summary>
    public static ReplicaResponse WithRecord(ReadOnlyMemory<byte> record) => new(ReplicaResponseKind.Record, record);

    /// <summary>The response that a write is on disk.</summary>
    public static ReplicaResponse Stored { get; } = new(ReplicaResponseKind.Stored, default);
}
