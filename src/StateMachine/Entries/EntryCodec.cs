using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine.Earlier;

namespace RaftCluster.StateMachine;

/// <summary>
/// A log entry: a header and a batch of transactions. All numbers are little-endian.
/// <code>
/// entry       = format:u8, request id:16 bytes (big-endian), time:i64 (µs since 1970), count:u16, transaction × count
///               and from format 9, to the end: tags (position:u16, attempt:u64, part:i32)
/// transaction = length:u32 (of what follows), command, or in format 2 also:
///   several operations (4) = kind:u8, see <see cref="TransactionCodec"/>
///   enveloped (5)          = kind:u8, see <see cref="TransactionEnvelope"/>, then the inner kind:u8 and its rest
/// and in a later format:
///   later (6)              = kind:u8, the oldest format that has what follows:u8,
///                            then kind:u8 of another one and its rest
///   clear (7)              = kind:u8, see <see cref="ClearingCodec"/>; in format 4
/// command     = kind:u8, table length:u8, table, …
///   put (1)          = precondition, key length:u16, key, content type length:u8, content type, value (to the end)
///   delete (2)       = precondition, key (to the end)
///   delete range (3) = start length:u16, start, end (to the end)
/// precondition = kind:u8, count:u8, revision:i64 × count
/// </code>
/// The numbers in parentheses are kinds (<see cref="CommandKind"/>). An entry's format is a separate number, which says
/// how new a node must be to apply it. Format 1 has only commands, and docs/internals/formats lists what each later
/// one adds. A transaction that needs more than <see cref="EntryFormats.Floor"/> states so itself, with the two bytes of
/// "later" in front. So does one that stores a long key, because a leader recognizes it by them.
/// </summary>
public static class EntryCodec
{
    /// <summary>The newest format this code writes. It reads every format up to this one.</summary>
    public const byte Format = 11;

    /// <summary>The length of an entry's header, in bytes.</summary>
    public const int HeaderLength = 1 + 16 + 8 + 2;

    public const int MaximumTransactions = ushort.MaxValue;

    internal const int LengthPrefix = 4;

    /// <summary>The format in the "later" prefix of a transaction that stores a long key.</summary>
    internal const byte FormatOfLongKeys = 4;

    /// <summary>The lowest format that a "later" prefix may name.</summary>
    private const byte FirstLaterFormat = 3;

    /// <summary>The bytes of a "later" prefix: its kind, and the format that the transaction needs.</summary>
    private const int LengthOfLater = 2;

    // Invalid UTF-16 must throw instead of being replaced: otherwise two different names could get the same bytes.
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    /// <summary>
    /// Encodes a transaction of one command, ready for <see cref="ComposeEntry"/>. The value is copied once.
    /// </summary>
    /// <param name="command">The command, within <see cref="FieldLimits"/>.</param>
    /// <returns>The transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// The command exceeds a limit that the caller should have checked.
    /// </exception>
    public static byte[] EncodeTransaction(Command command) =>
        command switch
        {
            Command.Put put => EncodePut(
                put.Table,
                put.Key.Span,
                new ReadOnlySequence<byte>(put.Value),
                put.ContentType,
                put.When
            ),
            Command.Delete delete => EncodeDelete(delete),
            Command.DeleteRange range => EncodeDeleteRange(range),
            _ => throw Expect.Unhandled(command),
        };

    /// <summary>Encodes a transaction of several operations.</summary>
    /// <param name="transaction">The transaction, within its limits and <see cref="FieldLimits"/>.</param>
    /// <returns>The transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// The transaction exceeds a limit that the caller should have checked.
    /// </exception>
    public static byte[] EncodeTransaction(Transaction transaction) =>
        EncodeTransactionWithFormat(FormatOfConditions(transaction), transaction);

    /// <summary>
    /// Encodes a transaction that needs a state version above the floor. A leader rejects it until the upgrade is
    /// finished.
    /// </summary>
    /// <param name="minFormat">The oldest entry format whose readers understand it.</param>
    /// <param name="transaction">The transaction, within its limits and <see cref="FieldLimits"/>.</param>
    /// <returns>The transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// The transaction exceeds a limit that the caller should have checked.
    /// </exception>
    public static byte[] EncodeTransactionWithFormat(byte minFormat, Transaction transaction)
    {
        var writer = StartWithLengthPlaceholder();
        WriteLater(writer, minFormat);
        writer.U8((byte)CommandKind.Transaction);
        TransactionCodec.Write(writer, transaction);
        var encoded = WithLength(writer);
        var storesLongKey =
            minFormat < FormatOfLongKeys
            && encoded.Length > FieldLimits.MaximumKeyLength
            && KeyMemoryEstimate.BytesOfLongKeys(transaction) > 0;
        return storesLongKey ? EncodeTransactionWithFormat(FormatOfLongKeys, transaction) : encoded;
    }

    /// <summary>Encodes a transaction that removes all rows of a range together.</summary>
    /// <param name="clearing">The transaction, within <see cref="FieldLimits"/>.</param>
    /// <returns>The transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// The transaction exceeds a limit that the caller should have checked.
    /// </exception>
    public static byte[] EncodeTransaction(Clearing clearing)
    {
        var writer = StartWithLengthPlaceholder();
        WriteLater(writer, FormatOfConditions(clearing.First));
        writer.U8((byte)CommandKind.Clear);
        ClearingCodec.Write(writer, clearing);
        return WithLength(writer);
    }

    /// <summary>Wraps an encoded transaction in an envelope with an idempotency key and fences.</summary>
    /// <param name="key">The idempotency key under which the outcome is stored; null for none.</param>
    /// <param name="fences">The locks that the writer holds; at most 255.</param>
    /// <param name="encodedTransaction">
    /// An encoded command or transaction, as from <see cref="EncodeTransaction(Command)"/>.
    /// </param>
    /// <returns>The enveloped transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// Something is beyond a limit, or the transaction is enveloped already.
    /// </exception>
    public static byte[] EncodeInEnvelope(
        IdempotencyOptions? key,
        ReadOnlySpan<Fence> fences,
        ReadOnlySpan<byte> encodedTransaction
    )
    {
        Expect.That(HasValidLength(encodedTransaction), "a transaction's length must match its length prefix");
        var writer = StartWithLengthPlaceholder();
        var inner = encodedTransaction[LengthPrefix..];
        inner = KindOf(encodedTransaction) == CommandKind.Later ? inner[LengthOfLater..] : inner;

        // The "later" prefix moves in front of the envelope, because FormatOf looks only at the first kind.
        WriteLater(writer, FormatOf(encodedTransaction));
        Expect.That((CommandKind)inner[0] != CommandKind.Enveloped, "transaction envelopes must not be nested");
        writer.U8((byte)CommandKind.Enveloped);
        TransactionEnvelope.Write(writer, key, fences);
        writer.Bytes(inner);
        return WithLength(writer);
    }

    /// <summary>
    /// Encodes a put whose value came in pieces, as from a request's body, copying it once.
    /// </summary>
    /// <param name="contentType">The value's media type; null when none was given.</param>
    /// <returns>The transaction with its length in front, exactly sized.</returns>
    /// <exception cref="ExpectationException">
    /// Something is beyond a limit of this class: the caller did not check it.
    /// </exception>
    public static byte[] EncodePut(
        string table,
        ReadOnlySpan<byte> key,
        in ReadOnlySequence<byte> value,
        string? contentType,
        Precondition when
    )
    {
        CheckKey(key);
        var typeLength = contentType is null ? 0 : Utf8.GetByteCount(contentType);
        Expect.That(typeLength <= FieldLimits.MaximumContentTypeLength, "a content type must be within its limit");
        var tailLength = checked(
            (int)(Length(when) + SpanWriter.LengthOfKey(key.Length) + 1 + typeLength + value.Length)
        );
        var transaction = StartCommand(CommandKind.Put, table, tailLength, key.Length, out var writer);
        Write(ref writer, when);
        writer.Key(key);
        writer.U8((byte)typeLength);
        Utf8.GetBytes(contentType, writer.Take(typeLength));
        value.CopyTo(writer.Take((int)value.Length));
        writer.AssertFull();
        return transaction;
    }

    /// <summary>Builds a log entry of the newest format from a header and encoded transactions.</summary>
    /// <param name="time">The leader's time in microseconds since 1970 (UTC); not negative.</param>
    /// <param name="transactions">
    /// What <see cref="EncodeTransaction(Command)"/> made, at most <see cref="MaximumTransactions"/>.
    /// </param>
    /// <returns>The entry in one exactly sized array.</returns>
    public static byte[] ComposeEntry(
        RequestId id,
        long time,
        params ReadOnlySpan<ReadOnlyMemory<byte>> transactions
    ) => ComposeEntryForVersion(Format, id, time, transactions);

    /// <summary>Builds an entry whose format is a state version, which chooses the rules that apply it.</summary>
    /// <inheritdoc cref="ComposeEntry"/>
    public static byte[] ComposeEntryForVersion(
        int stateVersion,
        RequestId id,
        long time,
        ReadOnlySpan<ReadOnlyMemory<byte>> transactions,
        ReadOnlySpan<AttemptTag> tags = default
    )
    {
        Expect.That(time >= 0, "an entry's time must not be before 1970");
        Expect.That(transactions.Length <= MaximumTransactions, "the transactions must fit into one entry");
        var length = (long)HeaderLength + (tags.Length * AttemptTag.Length);
        foreach (var transaction in transactions)
        {
            Expect.That(HasValidLength(transaction.Span), "a transaction's length must match its length prefix");
            Expect.That(FormatOf(transaction.Span) <= stateVersion, "the state version must allow a transaction");
            length += transaction.Length;
        }

        Expect.That(length <= Array.MaxLength, "an entry must fit into one array");
        var entry = GC.AllocateUninitializedArray<byte>((int)length);
        var writer = new SpanWriter(entry);
        writer.U8((byte)stateVersion);
        writer.U64BigEndian(id.High);
        writer.U64BigEndian(id.Low);
        writer.I64(time);
        writer.U16((ushort)transactions.Length);
        foreach (var transaction in transactions)
        {
            writer.Bytes(transaction.Span);
        }

        foreach (var tag in tags)
        {
            tag.Write(ref writer);
        }

        writer.AssertFull();
        return entry;
    }

    /// <summary>The entry format that a transaction's "later" prefix demands; 0 if it has none.</summary>
    /// <param name="encodedTransaction">
    /// An encoded command or transaction, as from <see cref="EncodeTransaction(Command)"/>.
    /// </param>
    public static byte FormatOf(ReadOnlySpan<byte> encodedTransaction) =>
        KindOf(encodedTransaction) == CommandKind.Later ? encodedTransaction[LengthPrefix + 1] : (byte)0;

    /// <summary>Reads the header of an entry.</summary>
    /// <param name="entry">An entry that is not empty.</param>
    /// <exception cref="ExpectationException">
    /// The header is cut short, or of a format this code does not know.
    /// </exception>
    public static EntryHeader ReadHeader(ReadOnlySpan<byte> entry)
    {
        var reader = new SpanReader(entry, "log entry");
        return ReadHeader(ref reader);
    }

    /// <summary>Reads the transactions one after the other, each checked in full when it is reached.</summary>
    /// <param name="entry">An entry that is not empty; the transactions are slices of it.</param>
    /// <exception cref="ExpectationException">
    /// The header is cut short, or of a format this code does not know.
    /// </exception>
    public static EntryReader ReadTransactions(ReadOnlySpan<byte> entry) => new(entry);

    /// <summary>Reads the kind of a transaction, skipping a <see cref="CommandKind.Later"/> wrapper.</summary>
    /// <param name="reader">Positioned at the start of the transaction.</param>
    internal static CommandKind ReadKind(scoped ref SpanReader reader, byte format = Format)
    {
        var kind = (CommandKind)reader.U8("command kind");
        reader.Require(
            kind <= CommandKind.DeleteRange || new EntryRules(format).HasTransactions,
            "command kind is unknown in this format"
        );
        if (kind != CommandKind.Later)
        {
            return kind;
        }

        var minFormat = reader.U8("oldest format");
        reader.Require(
            minFormat >= FirstLaterFormat && minFormat <= format,
            "the command's minimum format is invalid, or newer than the entry's format"
        );
        return (CommandKind)reader.U8("command kind");
    }

    internal static EntryHeader ReadHeader(scoped ref SpanReader reader)
    {
        var format = reader.U8("format");
        reader.Require(format is >= 1 and <= Format, "format is unknown: a newer version wrote it, or it is corrupt");
        var id = new RequestId(reader.U64BigEndian("request id"), reader.U64BigEndian("request id"));
        var time = reader.I64("time");
        reader.Require(time >= 0, "time is negative");
        return new EntryHeader(format, id, time, reader.U16("count"));
    }

    private static byte[] EncodeDelete(Command.Delete delete)
    {
        CheckKey(delete.Key.Span);
        var tailLength = Length(delete.When) + delete.Key.Length;
        var transaction = StartCommand(CommandKind.Delete, delete.Table, tailLength, delete.Key.Length, out var writer);
        Write(ref writer, delete.When);
        writer.Bytes(delete.Key.Span);
        writer.AssertFull();
        return transaction;
    }

    private static byte[] EncodeDeleteRange(Command.DeleteRange range)
    {
        Expect.That(
            range.Start.Length <= FieldLimits.MaximumBoundLength,
            "a range's start must be within a key's limit"
        );
        Expect.That(range.End.Length <= FieldLimits.MaximumBoundLength, "a range's end must be within a key's limit");
        var tailLength = SpanWriter.LengthOfKey(range.Start.Length) + range.End.Length;
        var transaction = StartCommand(
            CommandKind.DeleteRange,
            range.Table,
            tailLength,
            Math.Max(range.Start.Length, range.End.Length),
            out var writer
        );
        writer.Key(range.Start.Span);
        writer.Bytes(range.End.Span);
        writer.AssertFull();
        return transaction;
    }

    /// <summary>
    /// Allocates a command at its exact size, and writes it up to the table's name. The caller writes the remaining
    /// <paramref name="tailLength"/> bytes.
    /// </summary>
    private static byte[] StartCommand(
        CommandKind kind,
        string table,
        int tailLength,
        int maxKeyLength,
        out SpanWriter writer
    )
    {
        var tableLength = Utf8.GetByteCount(table);
        Expect.That(
            tableLength is >= 1 and <= FieldLimits.MaximumTableLength,
            "a table's name must be within its limits"
        );
        var isLong = maxKeyLength > FieldLimits.MaximumKeyLength;
        // The two single bytes are the kind and the length of the table's name.
        var length = checked((isLong ? LengthOfLater : 0) + 1 + 1 + tableLength + tailLength);
        var transaction = GC.AllocateUninitializedArray<byte>(checked(LengthPrefix + length));
        writer = new SpanWriter(transaction);
        writer.U32((uint)length);
        if (isLong)
        {
            writer.U8((byte)CommandKind.Later);
            writer.U8(FormatOfLongKeys);
        }

        writer.U8((byte)kind);
        writer.U8((byte)tableLength);
        Utf8.GetBytes(table, writer.Take(tableLength));
        return transaction;
    }

    /// <summary>The encoded length of a precondition: a byte each for its kind and count, and its revisions.</summary>
    private static int Length(in Precondition when) => 2 + (8 * Revisions(when).Length);

    private static void Write(ref SpanWriter writer, in Precondition when)
    {
        var revisions = Revisions(when);
        Expect.That(
            revisions.Length <= FieldLimits.MaximumRevisions,
            "a precondition must not list more revisions than the limit"
        );
        writer.U8((byte)when.Kind);
        writer.U8((byte)revisions.Length);
        foreach (var revision in revisions)
        {
            Expect.That(revision >= 1, "a precondition's revisions must be at least 1");
            writer.I64(revision);
        }
    }

    private static ReadOnlySpan<long> Revisions(in Precondition when) =>
        when.Kind switch
        {
            PreconditionKind.RevisionIn or PreconditionKind.RevisionNotIn => when.Revisions.AsSpan(),
            PreconditionKind.None or PreconditionKind.Exists or PreconditionKind.Absent => [],
            _ => throw Expect.Unhandled(when.Kind),
        };

    private static void CheckKey(ReadOnlySpan<byte> key) =>
        Expect.That(key.Length is >= 1 and <= FieldLimits.MaximumLongKeyLength, "a key must be within its limits");

    /// <summary>Starts a transaction with space for its length, which <see cref="WithLength"/> fills in.</summary>
    private static ByteWriter StartWithLengthPlaceholder()
    {
        var writer = new ByteWriter();
        writer.U32(0);
        return writer;
    }

    private static byte[] WithLength(ByteWriter writer)
    {
        var transaction = writer.End();
        BinaryPrimitives.WriteUInt32LittleEndian(transaction, (uint)(transaction.Length - LengthPrefix));
        return transaction;
    }

    // Nested transactions come only from etcd's API, which has no conditions on columns.
    private static byte FormatOfConditions(Transaction transaction) =>
        transaction.If.Any(static condition => condition.Comparison.IsColumnOnly())
            ? EntryFormats.ColumnOperators
            : (byte)0;

    private static void WriteLater(ByteWriter writer, byte minFormat)
    {
        if (minFormat > 0)
        {
            writer.U8((byte)CommandKind.Later);
            writer.U8(minFormat);
        }
    }

    private static CommandKind KindOf(ReadOnlySpan<byte> transaction) => (CommandKind)transaction[LengthPrefix];

    private static bool HasValidLength(ReadOnlySpan<byte> transaction) =>
        transaction.Length > LengthPrefix
        && BinaryPrimitives.ReadUInt32LittleEndian(transaction) == (uint)(transaction.Length - LengthPrefix);
}
