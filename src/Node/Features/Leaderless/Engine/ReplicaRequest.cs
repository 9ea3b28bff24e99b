using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The kinds of requests that one replica of a table without a leader sends to another. Each summary says what the
/// receiver does. A placed table is split into partitions, and its layout lists the members that own each.
/// </summary>
internal enum ReplicaRequestKind : byte
{
    /// <summary>Returns the record of a row: all of its versions, as they are stored.</summary>
    Read = 1,

    /// <summary>Merges a record into its own, and responds when the result is on disk.</summary>
    Write = 2,

    /// <summary>
    /// Compares the sender's hash of a key range with its own, and lists each row's hash if they differ.
    /// </summary>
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
    /// Reports when it last had rows of a partition that it does not own: see <see cref="HintedRowsReply"/>.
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

    /// <summary>Returns where its first pages of a key range end. It needs version 9 of the peer protocol.</summary>
    Split = 20,
}

/// <summary>A request from one replica of a table without a leader to another.</summary>
/// <param name="StorageKey">The row's storage key: its partition's id, followed by its key.</param>
/// <param name="Argument">
/// A number whose meaning depends on the kind. For a read or a comparison, it is the hash of what the sender already
/// has. For a write, it is the sweep generation in which its record was read: a counter that
/// <see cref="TombstoneSweep"/> raises, so that a delayed write can't bring a deleted row back. For the other kinds,
/// see their cases in <c>ReplicaServer</c>.
/// </param>
/// <param name="Record">
/// A payload, despite its name: a write's record, the end of a range, or the attempt that a read is for; may be empty.
/// </param>
internal readonly record struct ReplicaRequest(
    ReplicaRequestKind Kind,
    byte[] StorageKey,
    ulong Argument,
    ReadOnlyMemory<byte> Record
)
{
    /// <summary>
    /// The length in a frame without key and record: <c>kind:u8, key length:u16, argument:u64, record length:i32</c>.
    /// </summary>
    public const int FixedLength = sizeof(byte) + sizeof(ushort) + sizeof(ulong) + sizeof(int);

    /// <summary>An id that no table has, for a request that only probes a node.</summary>
    public const long NoTable = 0;

    /// <summary>The bit of <see cref="Argument"/> that stores <see cref="IsAwaitedByRead"/>.</summary>
    private const ulong AwaitedByReadFlag = 1ul << 63;

    /// <summary>For a write, the sweep generation in which its record was read.</summary>
    public long Generation => (long)(Argument & ~AwaitedByReadFlag);

    /// <summary>Whether a read is waiting for this write as its repair, so that even a low disk accepts it.</summary>
    public bool IsAwaitedByRead => (Argument & AwaitedByReadFlag) != 0;

    /// <summary>The <see cref="ReadPoint.SetAsides"/> of a write. It is not sent.</summary>
    public int SetAsides { get; private init; }

    /// <summary>Its length in a frame.</summary>
    public int Length => FixedLength + StorageKey.Length + Record.Length;

    /// <summary>Requests a row's record. The replica does not send it if it equals <paramref name="known"/>.</summary>
    public static ReplicaRequest Read(byte[] storageKey, ReadOnlyMemory<byte> known) =>
        new(ReplicaRequestKind.Read, storageKey, ReplicaRecord.HashOf(known.Span), Record: default);

    /// <summary>
    /// Requests the merge of a record that was read at <paramref name="readAt"/>, or derived from one that was.
    /// </summary>
    public static ReplicaRequest Write(byte[] storageKey, ReadOnlyMemory<byte> record, ReadPoint readAt) =>
        new(ReplicaRequestKind.Write, storageKey, (ulong)readAt.Generation, record) { SetAsides = readAt.SetAsides };

    public ReplicaRequest AwaitedByRead() => this with { Argument = Argument | AwaitedByReadFlag };

    public static ReplicaRequest ForTable(ReplicaRequestKind kind, long table) =>
        new(kind, StorageKeys.Of(table, []), Argument: 0, Record: default);
}
