using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace RaftCluster.StateMachine.Sites;

/// <summary>The kinds of <see cref="SiteChange"/>, as they are numbered between sites and in entries.</summary>
/// <remarks>
/// A site sends its changes in responses (pages), and the receiver's link (the task that requests them) proposes them
/// to its own log. A page comes either from the sender's change log, or from a full copy of a table, as when the
/// sharing begins. A "record" below is the change's payload, <see cref="SiteChange.Record"/>.
/// <para>The numbers are stored and sent, so they must not change.</para>
/// </remarks>
public enum SiteChangeKind : byte
{
    /// <summary>The changes before it are one transaction, and get one revision.</summary>
    Commit = 0,

    /// <summary>The record has all versions of a row.</summary>
    Row = 1,

    /// <summary>
    /// The record has one version that lost a conflict. It is stored in <c>$conflicts</c>, where users can read it.
    /// </summary>
    Lost = 2,

    /// <summary>
    /// The record is a tombstone that all sites have, and is removed (forgotten). Only a cluster's own leader issues
    /// this, never another site.
    /// </summary>
    Forget = 3,

    /// <summary>
    /// A <c>Lost</c> from the sender's change log. It is skipped if the local row has since replaced that version. The
    /// receiving link assigns this kind, so it occurs only in a cluster's own entries.
    /// </summary>
    JustLost = 75,

    /// <summary>
    /// The record has the version vector of another site's forgotten tombstones, which is added to the table's own.
    /// Unlike <c>Forget</c>, it removes no tombstone. It occurs only in a cluster's own entries.
    /// </summary>
    Forgotten = 76,

    /// <summary>
    /// The record has the stamp of a lost version to drop: a writer had replaced it before knowing that it lost, or a
    /// later version has the same value.
    /// </summary>
    Replaced = 77,

    /// <summary>
    /// A <c>Lost</c> that the sender itself got in a table copy from a third site. It is always stored. As a
    /// <c>JustLost</c> it would usually be skipped, because a copy sends the rows that replaced it first.
    /// </summary>
    CopiedLost = 78,

    /// <summary>
    /// A <c>Row</c> whose record is encoded as a <see cref="RecordDelta"/>. The receiving link rebuilds the record, so
    /// this kind occurs only in pages, and never in entries.
    /// </summary>
    Delta = 79,

    /// <summary>
    /// Shortens a row's version vector. The record has no version, and its vector has the <see cref="EndedOrigins"/> to
    /// remove. Only a cluster's own leader issues this.
    /// </summary>
    Fold = 80,

    /// <summary>
    /// The record has the idempotency key and the outcome of the transaction, whose commit follows. It has no table.
    /// </summary>
    Receipt = 81,

    /// <summary>
    /// Erases <see cref="ExpiredValues"/>. The record has no version, and its vector has the writes that all sites have
    /// confirmed. Only a cluster's own leader issues this.
    /// </summary>
    Erase = 82,
}

/// <summary>
/// One item in the list of changes that a site sends to another. All numbers are little-endian.
/// <code>
/// change = kind:u8, table length:u8, table, record length:u32, record
/// </code>
/// </summary>
/// <param name="Table">The table; empty in a commit.</param>
/// <param name="Record">A <see cref="SharedRecord"/>; empty in a commit.</param>
public readonly record struct SiteChange(SiteChangeKind Kind, string Table, ReadOnlyMemory<byte> Record)
{
    // The kind and the length of the table's name, which come before that name; and the length of the record after it.
    private const int BytesBeforeName = 2;
    private const int RecordLengthBytes = sizeof(uint);

    public static SiteChange Commit { get; } = new(SiteChangeKind.Commit, "", default);

    /// <summary>Appends this change to an encoded list.</summary>
    public void WriteTo(IBufferWriter<byte> list)
    {
        Span<byte> table = stackalloc byte[FieldLimits.MaximumTableLength];
        table = table[..Encoding.UTF8.GetBytes(Table, table)];
        var length = BytesBeforeName + table.Length + RecordLengthBytes + Record.Length;
        var target = list.GetSpan(length);
        target[0] = (byte)Kind;
        target[1] = (byte)table.Length;
        table.CopyTo(target[BytesBeforeName..]);
        var writer = new SpanWriter(target[(BytesBeforeName + table.Length)..length]);
        writer.U32((uint)Record.Length);
        writer.Bytes(Record.Span);
        list.Advance(length);
    }

    /// <summary>Reads a list. The records are slices of it.</summary>
    /// <exception cref="ExpectationException">The list is malformed.</exception>
    public static IEnumerable<SiteChange> ReadAll(ReadOnlyMemory<byte> list)
    {
        var table = "";
        while (!list.IsEmpty)
        {
            yield return Read(ref list, ref table);
        }
    }

    /// <summary>
    /// How many bytes at the start of a chunk are complete changes. A list may be cut into chunks in the middle of a
    /// change.
    /// </summary>
    internal static int LengthOfComplete(ReadOnlySpan<byte> chunk)
    {
        var rest = chunk;
        while (rest is [_, var nameLength, ..] && rest.Length >= BytesBeforeName + nameLength + RecordLengthBytes)
        {
            var recordLength = BinaryPrimitives.ReadUInt32LittleEndian(rest[(BytesBeforeName + nameLength)..]);
            var length = (long)BytesBeforeName + nameLength + RecordLengthBytes + recordLength;
            if (length > rest.Length)
            {
                break;
            }

            rest = rest[(int)length..];
        }

        return chunk.Length - rest.Length;
    }

    // Reads the first change, and advances the list past it. "table" keeps the previous change's table name.
    private static SiteChange Read(ref ReadOnlyMemory<byte> list, ref string table)
    {
        var reader = new SpanReader(list.Span, "change of a site");
        var kind = (SiteChangeKind)reader.U8("kind");
        reader.Require(Enum.IsDefined(kind), "kind is unknown");
        var name = reader.Slice(reader.U8("table length"), "table");
        var length = reader.Slice(reader.U32("record length"), "record").Length;
        var record = list.Slice(reader.Offset - length, length);
        list = list[reader.Offset..];
        if (kind == SiteChangeKind.Commit)
        {
            return Commit;
        }

        // Consecutive changes are mostly of one table, so its name is reused without an allocation.
        table = Ascii.Equals(name, table) ? table : Encoding.UTF8.GetString(name);
        return new SiteChange(kind, table, record);
    }
}
