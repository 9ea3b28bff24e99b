using System.Buffers.Binary;
using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// The replication metadata of one row of a shared table: its versions, version vector and expiries. It is stored in
/// <see cref="SystemTables.Versions"/>, and sent to the other sites. All numbers are little-endian.
/// <code>
/// record   = format:u8 (1; each of 2 to 5 adds one part), [sender:u64], [expiries], [agreed], [earlier],
///            key length:u16, key, versions (to the end, see <see cref="ReplicaRecord"/>)
/// expiries = count:u16, (time:i64, origin:u64, deadline:i64, ttl:i64, shared id:i64) × count
/// agreed   = count:u16, (time:i64, origin:u64) × count
/// earlier  = count:u16, (length:u32, record) × count
/// </code>
/// A version is the value or the delete that one write left. The write's time and origin (writer id) are its stamp.
/// "Agreed" versions are concurrent ones that had the same value: see <see cref="Agreed"/>. In the stored form, the
/// newest version has no content, because the row itself holds it.
/// </summary>
/// <param name="Versions">
/// The concurrent versions, newest first, and their version vector <c>Seen</c>. <c>Merged</c> has the columns of a row
/// that is merged by columns, and is null for any other row.
/// </param>
public sealed partial record SharedRecord(ReadOnlyMemory<byte> Key, RowVersions Versions)
{
    /// <summary>
    /// A placeholder origin for a resolution: a client's write that names the versions it replaces. The write gets its
    /// real stamp when its entry is applied. Until then, the record's version vector is the one that the client has
    /// read.
    /// </summary>
    public const ulong Unstamped = ulong.MaxValue;

    private const byte PlainFormat = 1;
    private const byte FormatWithSender = 2;
    private const byte FormatWithExpiries = 3;
    private const byte FormatWithAgreed = 4;
    private const byte FormatWithEarlier = 5;

    /// <summary>When its versions expire. It also lists the row's expired writes, each with its deadline.</summary>
    public Expiries Expiries { get; init; } = Expiries.None;

    /// <summary>
    /// The site that sent exactly these versions, so that they need not be sent back to it; 0 for none.
    /// </summary>
    public ulong Sender { get; init; }

    /// <summary>
    /// The stamps of the concurrent versions that the merge which wrote this record dropped, because a later one has
    /// the same value. A site that got the writes in another order may have stored them as lost. So that site is sent
    /// a <see cref="SiteChangeKind.Replaced"/> change for each stamp. The list itself is never sent.
    /// </summary>
    public ImmutableArray<Stamp> Agreed { get; init; } = [];

    /// <summary>
    /// The encoded records that the row had before its writes expired, the oldest first: see
    /// <see cref="ExpiredValues"/>.
    /// </summary>
    public ImmutableArray<ReadOnlyMemory<byte>> BeforeExpiry { get; init; } = [];

    /// <summary>The stamps of the writes whose values are in the row.</summary>
    internal IEnumerable<Stamp> LiveWrites =>
        Versions.Merged is { } merged
            ? merged.Writes
            : Versions.Versions.Where(static version => !version.IsDelete).Select(static version => version.Stamp);

    /// <summary>Whether the row is deleted or has expired, in a table with any rule.</summary>
    public bool IsDeleted => Versions.Versions is [{ IsDelete: true }];

    /// <summary>
    /// Whether it only records that the row was deleted. A deleted row with merged columns also keeps its sums.
    /// </summary>
    public bool IsTombstone => Versions is { Merged: null, Versions: [{ IsDelete: true }] };

    /// <summary>Whether it is a client's write that names the versions it replaces, and has no stamp yet.</summary>
    public bool IsResolution => Versions.Newest is { Stamp.Origin: Unstamped };

    /// <summary>
    /// Whether the writes of clients could have left its content. That includes the values that a merged row hides,
    /// since a later merge or write uses them.
    /// </summary>
    public bool HasValidContent() =>
        Versions.Merged is { } row
            ? row.Writes.Distinct().Count() == row.Writes.Length
                && row.Head.IsEmpty
                && row.Branches.All(static branch => branch.Head.IsEmpty)
                && (row.IsBranched ? row.Branches.SelectMany(static branch => branch.Columns) : row.Columns)
                    .Concat(row.Sums)
                    .All(static column => column.Value.IsValid())
                && row.Sums.Values.All(static column => column is MergedColumn.Sum)
            : Versions.Versions.All(static version =>
                version.IsDelete
                || (
                    version.Content.Span.TrimStart(" \t\r\n"u8) is [(byte)'{', ..]
                    && UserJson.IsValid(version.Content.Span)
                )
            );

    public static ulong SenderOf(ReadOnlySpan<byte> record) =>
        record[0] >= FormatWithSender ? BinaryPrimitives.ReadUInt64LittleEndian(record[1..]) : 0;

    public static Expiries ExpiriesOf(ReadOnlySpan<byte> record)
    {
        if (record[0] < FormatWithExpiries)
        {
            return Expiries.None;
        }

        var reader = new SpanReader(record[(1 + sizeof(ulong))..], "shared record");
        return Expiries.Read(ref reader);
    }

    /// <summary>Encodes the record with all contents, in the oldest format that can hold it.</summary>
    public byte[] ToArray()
    {
        var writer = new ByteWriter();
        if (!Agreed.IsEmpty || !BeforeExpiry.IsEmpty)
        {
            writer.U8(BeforeExpiry.IsEmpty ? FormatWithAgreed : FormatWithEarlier);
            writer.I64((long)Sender);
            Expiries.Write(writer);
            writer.U16(Agreed.Length, "a row must not have more versions than the limit");
            foreach (var stamp in Agreed)
            {
                writer.I64(stamp.Time);
                writer.I64((long)stamp.Origin);
            }

            if (!BeforeExpiry.IsEmpty)
            {
                writer.U16(BeforeExpiry.Length, "a row must not have more versions than the limit");
                foreach (var earlier in BeforeExpiry)
                {
                    writer.LongBytes(earlier.Span);
                }
            }
        }
        else if (!Expiries.IsEmpty)
        {
            writer.U8(FormatWithExpiries);
            writer.I64((long)Sender);
            Expiries.Write(writer);
        }
        else if (Sender != 0)
        {
            writer.U8(FormatWithSender);
            writer.I64((long)Sender);
        }
        else
        {
            writer.U8(PlainFormat);
        }

        writer.ShortBytes(Key.Span, FieldLimits.MaximumKeyLength, "a key must be within its limits");
        ReplicaRecord.Write(writer, Versions);
        return writer.End();
    }

    /// <summary>
    /// Builds a write that replaces exactly the versions that its client has read. Its stamp, with the time 1, is only
    /// a placeholder.
    /// </summary>
    /// <param name="seen">The version vector that the client has read.</param>
    /// <param name="value">The new value; null to delete the row.</param>
    public static SharedRecord Resolve(ReadOnlyMemory<byte> key, VersionVector seen, ReadOnlyMemory<byte>? value) =>
        new(key, RowVersions.Of(seen, [new RowVersion(Stamp.At(1, Unstamped), value is null, value ?? default)]));

    /// <summary>
    /// Encodes the record in the stored form, which omits the newest version's content. A row that is merged by columns
    /// is stored in full.
    /// </summary>
    public byte[] ToStored() =>
        Versions.Merged is null && Versions.Newest is { Content.IsEmpty: false }
            ? (this with { Versions = Versions.WithContent(default) }).ToArray()
            : ToArray();

    /// <summary>Decodes a record. <see cref="Sender"/> is skipped; <see cref="SenderOf"/> reads it.</summary>
    /// <exception cref="ExpectationException">The record is malformed.</exception>
    public static SharedRecord Read(ReadOnlyMemory<byte> record) =>
        ReadWithoutVersions(record, out var versions) with
        {
            Versions = ReplicaRecord.Read(versions),
        };

    public static ReadOnlyMemory<byte> KeyOf(ReadOnlyMemory<byte> record) => ReadWithoutVersions(record, out _).Key;

    /// <summary>Whether two records have the same expiries, and the same bytes for their versions.</summary>
    /// <exception cref="ExpectationException">A record is malformed.</exception>
    public static bool AreSame(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other)
    {
        var expiries = ReadWithoutVersions(one, out var versions).Expiries;
        var otherExpiries = ReadWithoutVersions(other, out var otherVersions).Expiries;
        return expiries.IsSame(otherExpiries) && versions.Span.SequenceEqual(otherVersions.Span);
    }

    /// <summary>Decodes all of a record but its versions, whose bytes it returns.</summary>
    internal static SharedRecord ReadWithoutVersions(ReadOnlyMemory<byte> record, out ReadOnlyMemory<byte> versions)
    {
        var reader = new SpanReader(record.Span, "shared record");
        var format = reader.U8("format");
        reader.Require(format is >= PlainFormat and <= FormatWithEarlier, "format is unknown");
        _ = reader.Slice(format == PlainFormat ? 0u : sizeof(ulong), "sender");
        var expiries = format >= FormatWithExpiries ? Expiries.Read(ref reader) : Expiries.None;
        var agreed = format >= FormatWithAgreed ? ReadAgreed(ref reader) : [];
        var earlier = format >= FormatWithEarlier ? ReadEarlier(ref reader, record) : [];
        var key = reader.Slice(reader.U16("key length"), "key").ToArray();
        versions = record[reader.Offset..];
        return new SharedRecord(key, RowVersions.None)
        {
            Expiries = expiries,
            Agreed = agreed,
            BeforeExpiry = earlier,
        };
    }

    /// <summary>Undoes <see cref="ToStored"/>: fills the newest version with the row's value.</summary>
    /// <param name="value">The row's value; null when there is none.</param>
    public SharedRecord WithValue(ReadOnlyMemory<byte>? value) =>
        Versions.Merged is null && Versions.Newest is { IsDelete: false } && value is { } content
            ? this with
            {
                Versions = Versions.WithContent(content),
            }
            : this;

    /// <summary>
    /// The earliest expiry among the concurrent versions other than the newest; never if there is none.
    /// </summary>
    internal Expiry FirstExpiryOfOlderVersions()
    {
        if (Expiries.IsEmpty)
        {
            return Expiry.Never;
        }

        var olderVersions = Versions.Versions.Skip(1);
        return olderVersions
            .Select(version => Expiries.Of(version.Stamp))
            .Where(static expiry => !expiry.IsNever)
            .DefaultIfEmpty()
            .MinBy(static expiry => expiry.Deadline);
    }

    private static ImmutableArray<Stamp> ReadAgreed(scoped ref SpanReader reader)
    {
        ImmutableArray<Stamp> agreed = [];
        for (int left = reader.U16("count of agreed versions"); left > 0; left--)
        {
            agreed = agreed.Add(Stamp.At(reader.I64("time"), (ulong)reader.I64("origin")));
        }

        return agreed;
    }

    private static ImmutableArray<ReadOnlyMemory<byte>> ReadEarlier(
        scoped ref SpanReader reader,
        ReadOnlyMemory<byte> record
    )
    {
        var earlier = ImmutableArray.CreateBuilder<ReadOnlyMemory<byte>>();
        for (int left = reader.U16("count of earlier records"); left > 0; left--)
        {
            earlier.Add(reader.LongSliceOf(record));
        }

        return earlier.DrainToImmutable();
    }
}
