using System.Buffers.Binary;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// What is kept beside a row of a shared table, in <see cref="SystemTables.Versions"/>, and told to the other sites. All numbers are little-endian.
/// <code>
/// record = format:u8 (1, or 2 with a sender), [sender:u64], key length:u16, key, versions (to the end, see <see cref="CopyRecord"/>)
/// </code>
/// As it is kept, the newest version has no content: that is the row itself.
/// </summary>
/// <param name="Key">The row's key.</param>
/// <param name="Versions">The versions, and what was seen of the row's writes.</param>
public sealed record SharedRecord(ReadOnlyMemory<byte> Key, RowVersions Versions)
{
    /// <summary>The origin of a version that is stamped where it is applied: it replaces what the record has seen.</summary>
    public const ulong Unstamped = ulong.MaxValue;

    private const byte Format = 1;
    private const byte FormatWithSender = 2;

    /// <summary>The site that sent exactly these versions, and needn't be told of them; 0 for none.</summary>
    public ulong Sender { get; init; }

    /// <summary>Whether it only says that the row was removed. A row whose columns are merged keeps more than that.</summary>
    public bool IsTombstone => Versions is { Merged: null, Versions: [{ IsDelete: true }] };

    /// <summary>The <see cref="Sender"/> of a stored record, without reading the rest.</summary>
    public static ulong SenderOf(ReadOnlySpan<byte> record) => record[0] == FormatWithSender ? BinaryPrimitives.ReadUInt64LittleEndian(record[1..]) : 0;

    /// <summary>Writes it.</summary>
    public byte[] ToArray()
    {
        var writer = new ByteWriter();
        writer.U8(Sender == 0 ? Format : FormatWithSender);
        if (Sender != 0)
        {
            writer.I64((long)Sender);
        }

        writer.ShortBytes(Key.Span, FieldLimits.MaximumKeyLength, "a key is within its limits");
        writer.Bytes(CopyRecord.Encode(Versions));
        return writer.End();
    }

    /// <summary>Whether it is a client's write that says what it replaces, and has no stamp yet.</summary>
    public bool IsWrite => Versions.Newest is { Stamp.Origin: Unstamped };

    /// <summary>A write that replaces exactly what its writer was shown.</summary>
    /// <param name="key">The row's key.</param>
    /// <param name="seen">What the writer was shown.</param>
    /// <param name="value">What the row becomes; null to remove it.</param>
    public static SharedRecord Resolve(ReadOnlyMemory<byte> key, Seen seen, ReadOnlyMemory<byte>? value) =>
        new(key, RowVersions.Of(seen, [new RowVersion(Stamp.At(1, Unstamped), value is null, value ?? default)]));

    /// <summary>Writes it as it is kept beside the row.</summary>
    public byte[] ToStored() => Versions.Merged is null && Versions.Newest is { Content.IsEmpty: false }
        ? (this with { Versions = Versions.WithContent(default) }).ToArray()
        : ToArray();

    /// <summary>Reads one, without its sender.</summary>
    /// <exception cref="InvariantException">It is none.</exception>
    public static SharedRecord Read(ReadOnlyMemory<byte> record)
    {
        var reader = new SpanReader(record.Span, "shared record");
        var format = reader.U8("format");
        reader.Require(format is Format or FormatWithSender, "format is unknown");
        _ = reader.Slice(format == Format ? 0u : sizeof(ulong), "sender");
        var key = reader.Slice(reader.U16("key length"), "key").ToArray();
        return new SharedRecord(key, CopyRecord.Read(record[reader.Offset..]));
    }

    /// <summary>Gives the newest version the content that stands in the row.</summary>
    /// <param name="value">The row's value; null when there is none.</param>
    public SharedRecord With(ReadOnlyMemory<byte>? value) => Versions.Merged is null && Versions.Newest is { IsDelete: false } && value is { } content
        ? this with { Versions = Versions.WithContent(content) }
        : this;
}
