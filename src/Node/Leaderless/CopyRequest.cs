using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>What one copy asks of another.</summary>
internal enum CopyQuestion : byte
{
    /// <summary>The record of a row.</summary>
    Read = 1,

    /// <summary>To merge a record into its own, and to answer when that is on its disk.</summary>
    Write = 2,

    /// <summary>Whether its rows from one place to another have the same records.</summary>
    Compare = 3,

    /// <summary>How much it has of a table, a page from a place on.</summary>
    State = 4,

    /// <summary>Whether it has compared its rows since the members changed last.</summary>
    Settled = 5,

    /// <summary>As <see cref="Compare"/>, beginning at the end.</summary>
    CompareBack = 6,

    /// <summary>To finish the writes that wait, and to tell its time.</summary>
    Ping = 7,

    /// <summary>To get ready for a change of its vote, and whether it is.</summary>
    Prepare = 8,

    /// <summary>To forget a row if its record has the hash.</summary>
    Forget = 9,

    /// <summary>To count as complete from now on.</summary>
    AcceptLoss = 10,

    /// <summary>The first places from one on whose rows have several versions.</summary>
    Conflicts = 11,

    /// <summary>
    /// Its disk, and a placed table's layout if that is newer than the known one. It is answered last.
    /// </summary>
    Layout = 12,

    /// <summary>To take a placed table's layout, to sync it, and to finish the writes that wait.</summary>
    Fence = 13,

    /// <summary>To fetch a partition from its holders, and whether it has.</summary>
    Fill = 14,

    /// <summary>To compare a partition with its other holders now, and whether it has.</summary>
    Repair = 15,

    /// <summary>The last generation in which it had rows of a partition.</summary>
    Strays = 16,

    /// <summary>The first rows of a range in several partitions, by key.</summary>
    List = 17,

    /// <summary>Its disk, zone and weight.</summary>
    Disk = 18,

    /// <summary>To reject the earlier attempts of a write, and what it knows of them.</summary>
    Repeat = 19,
}

/// <summary>A request from one copy to another.</summary>
/// <param name="Question">What it is.</param>
/// <param name="Place">The row's place.</param>
/// <param name="Known">The hash of the record that the asking node has; of a write, the generation in which its record was read.</param>
/// <param name="Record">What is to be merged, or the place up to which rows are compared; empty where neither is.</param>
internal readonly record struct CopyRequest(CopyQuestion Question, byte[] Place, ulong Known, ReadOnlyMemory<byte> Record)
{
    /// <summary>Nodes before 0.4.0 take a generation with this bit for a past one, and reject the write.</summary>
    private const ulong ReadWaits = 1ul << 63;

    /// <summary>Of a write, the generation in which its record was read.</summary>
    public long Generation => (long)(Known & ~ReadWaits);

    /// <summary>Whether a read can't answer without this write, so that a low disk takes it.</summary>
    public bool IsAwaitedByRead => (Known & ReadWaits) != 0;

    /// <summary>About how long it is in a frame.</summary>
    public int Length => 1 + 2 + Place.Length + 8 + 4 + Record.Length;

    /// <summary>Asks for a row's record, unless it is the known one.</summary>
    public static CopyRequest Read(byte[] place, ReadOnlyMemory<byte> known) => new(CopyQuestion.Read, place, CopyRecord.HashOf(known.Span), default);

    /// <summary>Asks to merge a record, which was read in a generation or made from one that was.</summary>
    public static CopyRequest Write(byte[] place, ReadOnlyMemory<byte> record, long generation) => new(CopyQuestion.Write, place, (ulong)generation, record);

    /// <summary>The same write, with <see cref="IsAwaitedByRead"/>.</summary>
    public CopyRequest AwaitedByRead() => this with { Known = Known | ReadWaits };

    /// <summary>Asks about a whole table, or a partition.</summary>
    public static CopyRequest About(CopyQuestion question, long table) => new(question, CopyKey.Of(table, []), 0, default);
}

/// <summary>How a copy answers.</summary>
internal enum CopyReply : byte
{
    /// <summary>It does not: the record says why, as a <see cref="CopyRefusal"/>.</summary>
    Refused = 0,

    /// <summary>Its record is the one whose hash the request had.</summary>
    Same = 1,

    /// <summary>Its record follows; nothing for a row of which it knows nothing.</summary>
    Record = 2,

    /// <summary>What it was to merge is on its disk.</summary>
    Kept = 3,
}

/// <summary>Why a copy does not answer.</summary>
internal enum CopyRefusal : byte
{
    /// <summary>It has yet to finish comparisons.</summary>
    NotYet = 1,

    /// <summary>The table was dropped.</summary>
    TableGone = 2,

    /// <summary>Its disk is low.</summary>
    DiskLow = 3,

    /// <summary>The record may be older than a tombstone that is forgotten.</summary>
    Past = 4,

    /// <summary>Its answer has enough in it already: it is to be asked again.</summary>
    TooMuch = 5,

    /// <summary>The read is of an attempt of a write that its client has repeated since.</summary>
    Superseded = 6,
}

/// <summary>A copy's answer.</summary>
/// <param name="Reply">How it answers.</param>
/// <param name="Record">What it says.</param>
internal readonly record struct CopyAnswer(CopyReply Reply, ReadOnlyMemory<byte> Record)
{
    /// <summary>Whether the copy did what it was asked for.</summary>
    public bool IsDone => Reply != CopyReply.Refused;

    /// <summary>How the copy of the table stood when it was read.</summary>
    public Completeness Completeness { get; init; }

    /// <summary>The id of the disk that has answered about a placed table; otherwise 0.</summary>
    public ulong Disk { get; init; }

    /// <summary>Says that it has what the asking node has.</summary>
    public static CopyAnswer Same { get; } = new(CopyReply.Same, default);

    /// <summary>Whether it refuses for a reason.</summary>
    public bool IsRefused(CopyRefusal why) => Reply == CopyReply.Refused && Record.Span is [var told] && told == (byte)why;

    /// <summary>Refuses.</summary>
    public static CopyAnswer Refuse(CopyRefusal why) => new(CopyReply.Refused, new[] { (byte)why });

    /// <summary>Tells a record.</summary>
    public static CopyAnswer Tell(ReadOnlyMemory<byte> record) => new(CopyReply.Record, record);

    /// <summary>Says that a record is on the disk.</summary>
    public static CopyAnswer Kept { get; } = new(CopyReply.Kept, default);
}
