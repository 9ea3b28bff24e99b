using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The kinds of requests that one replica sends to another. Each summary says what the receiver does.
/// </summary>
internal enum ReplicaRequestKind : byte
{
    /// <summary>Returns the record of a row.</summary>
    Read = 1,

    /// <summary>Merges a record into its own, and responds when the result is on disk.</summary>
    Write = 2,

    /// <summary>Compares the hash of its rows in a key range.</summary>
    Compare = 3,

    /// <summary>Counts one page of a table's rows, starting at a key.</summary>
    State = 4,

    /// <summary>Reports whether it has compared its rows since the members last changed.</summary>
    Settled = 5,

    /// <summary>As <see cref="Compare"/>, beginning at the end.</summary>
    CompareBack = 6,

    /// <summary>Finishes its pending writes, and returns its time.</summary>
    Ping = 7,

    /// <summary>Prepares for gaining or losing its vote, and reports whether it is ready.</summary>
    Prepare = 8,

    /// <summary>Removes a row if its record has the given hash.</summary>
    Forget = 9,

    /// <summary>Marks its replica of the table as complete.</summary>
    AcceptLoss = 10,

    /// <summary>Lists the first keys, from a given one on, whose rows have several versions.</summary>
    Conflicts = 11,

    /// <summary>
    /// Returns its disk id, and a placed table's layout if that is newer than the sender's. It is served after the
    /// frame's other requests.
    /// </summary>
    Layout = 12,

    /// <summary>Stores a placed table's layout on disk, and finishes its pending writes.</summary>
    Fence = 13,

    /// <summary>Fetches a partition from its owners, and reports whether it has finished.</summary>
    Fill = 14,

    /// <summary>Compares a partition with its other owners now, and reports whether it has finished.</summary>
    Repair = 15,

    /// <summary>Returns the last generation in which it had rows of a partition.</summary>
    Strays = 16,

    /// <summary>Returns the first rows of a range across several partitions, ordered by key.</summary>
    List = 17,

    /// <summary>Returns its disk id, zone and weight.</summary>
    Disk = 18,

    /// <summary>Rejects the earlier attempts of a write from now on, and returns what it knows of them.</summary>
    Repeat = 19,
}

/// <summary>A request from one replica of a table without a leader to another.</summary>
/// <param name="Kind">The kind of request.</param>
/// <param name="StorageKey">The row's storage key: its partition's id, followed by its key.</param>
/// <param name="Known">
/// Usually the hash of what the sender already has. For a write, the sweep generation in which its record was read.
/// </param>
/// <param name="Record">The record to merge, or the end of the range to compare; otherwise empty.</param>
internal readonly record struct CopyRequest(
    ReplicaRequestKind Kind,
    byte[] StorageKey,
    ulong Known,
    ReadOnlyMemory<byte> Record
)
{
    /// <summary>
    /// A flag in <see cref="Known"/>. Nodes before 0.4.0 treat a generation with this bit as outdated, and reject the
    /// write.
    /// </summary>
    private const ulong AwaitedByReadFlag = 1ul << 63;

    /// <summary>For a write, the sweep generation in which its record was read.</summary>
    public long Generation => (long)(Known & ~AwaitedByReadFlag);

    /// <summary>Whether a read is waiting for this write as its repair, so that even a low disk accepts it.</summary>
    public bool IsAwaitedByRead => (Known & AwaitedByReadFlag) != 0;

    /// <summary>Its approximate length in a frame.</summary>
    public int Length => 1 + 2 + StorageKey.Length + 8 + 4 + Record.Length;

    /// <summary>Requests a row's record, unless it equals <paramref name="known"/>.</summary>
    public static CopyRequest Read(byte[] storageKey, ReadOnlyMemory<byte> known) =>
        new(ReplicaRequestKind.Read, storageKey, ReplicaRecord.HashOf(known.Span), default);

    /// <summary>
    /// Requests the merge of a record that was read in <paramref name="generation"/>, or derived from one that was.
    /// </summary>
    public static CopyRequest Write(byte[] storageKey, ReadOnlyMemory<byte> record, long generation) =>
        new(ReplicaRequestKind.Write, storageKey, (ulong)generation, record);

    /// <summary>The same write, with <see cref="IsAwaitedByRead"/>.</summary>
    public CopyRequest AwaitedByRead() => this with { Known = Known | AwaitedByReadFlag };

    /// <summary>A request about a complete table or partition.</summary>
    public static CopyRequest ForTable(ReplicaRequestKind kind, long table) =>
        new(kind, StorageKeys.Of(table, []), 0, default);
}

/// <summary>The kinds of responses of a replica.</summary>
internal enum ReplicaResponseKind : byte
{
    /// <summary>The request is rejected. The record holds the reason, as a <see cref="ReplicaRejection"/>.</summary>
    Refused = 0,

    /// <summary>Its record is the one whose hash the request had.</summary>
    Same = 1,

    /// <summary>Its record follows; empty for a row that it does not have.</summary>
    Record = 2,

    /// <summary>The write is on its disk.</summary>
    Kept = 3,
}

/// <summary>Why a replica rejects a request.</summary>
internal enum ReplicaRejection : byte
{
    /// <summary>It has yet to finish comparisons.</summary>
    NotYet = 1,

    /// <summary>The table was dropped.</summary>
    TableGone = 2,

    /// <summary>Its disk is low.</summary>
    DiskLow = 3,

    /// <summary>The record may be older than a tombstone that is forgotten.</summary>
    Past = 4,

    /// <summary>The response frame is full, so the request must be sent again.</summary>
    TooMuch = 5,

    /// <summary>The read belongs to an attempt of a write that its client has since retried.</summary>
    Superseded = 6,
}

/// <summary>A replica's response to a <see cref="CopyRequest"/>.</summary>
/// <param name="Kind">The kind of response.</param>
/// <param name="Record">The payload.</param>
internal readonly record struct CopyAnswer(ReplicaResponseKind Kind, ReadOnlyMemory<byte> Record)
{
    /// <summary>Whether the replica performed the request.</summary>
    public bool IsDone => Kind != ReplicaResponseKind.Refused;

    /// <summary>The completeness of the replica's table when it was read.</summary>
    public Completeness Completeness { get; init; }

    /// <summary>For a placed table, the id of the responding disk; otherwise 0.</summary>
    public ulong Disk { get; init; }

    /// <summary>The response that the replica has the same as the sender.</summary>
    public static CopyAnswer Same { get; } = new(ReplicaResponseKind.Same, default);

    /// <summary>Whether this is a rejection for the given reason.</summary>
    public bool IsRejected(ReplicaRejection why) =>
        Kind == ReplicaResponseKind.Refused && Record.Span is [var reason] && reason == (byte)why;

    /// <summary>Creates a rejection.</summary>
    public static CopyAnswer Reject(ReplicaRejection why) => new(ReplicaResponseKind.Refused, new[] { (byte)why });

    /// <summary>Creates a response with a record.</summary>
    public static CopyAnswer WithRecord(ReadOnlyMemory<byte> record) => new(ReplicaResponseKind.Record, record);

    /// <summary>The response that a write is on disk.</summary>
    public static CopyAnswer Kept { get; } = new(ReplicaResponseKind.Kept, default);
}
