using RaftCluster.StateMachine.Earlier;

namespace RaftCluster.StateMachine;

public ref struct EntryReader
{
    private SpanReader _reader;
    private int _remaining;

    internal EntryReader(ReadOnlySpan<byte> entry)
        : this(new SpanReader(entry, "log entry")) { }

    private EntryReader(SpanReader entry)
    {
        _reader = entry;
        Header = EntryCodec.ReadHeader(ref _reader);
        _remaining = Header.Count;
    }

    public EntryHeader Header { get; }

    /// <summary>A reader whose transactions keep the values of their puts in the entry, without a copy.</summary>
    internal static EntryReader InPlace(ReadOnlyMemory<byte> entry) => new(SpanReader.InPlace(entry, "log entry"));

    /// <summary>Reads the next transaction.</summary>
    /// <param name="transaction">The transaction; its parts are slices of the entry.</param>
    /// <returns>False after the last one.</returns>
    /// <exception cref="ExpectationException">The entry is malformed; the message names the offset.</exception>
    public bool Next(out TransactionView transaction)
    {
        if (_remaining == 0)
        {
            var areTags = new EntryRules(Header.Format).HasAttemptTags && _reader.Remaining % AttemptTag.Length == 0;
            _reader.Require(_reader.AtEnd || areTags, "bytes follow the last transaction");
            transaction = default;
            return false;
        }

        _remaining--;
        transaction = Read(ref _reader, Header.Format);
        return true;
    }

    /// <summary>Reads an encoded transaction that is not part of an entry.</summary>
    /// <param name="transaction">What <see cref="EntryCodec"/> encoded, enveloped or not.</param>
    /// <exception cref="ExpectationException">It is malformed.</exception>
    public static TransactionView ReadStandalone(ReadOnlySpan<byte> transaction)
    {
        var reader = new SpanReader(transaction, "transaction");
        return Read(ref reader, EntryCodec.Format);
    }

    /// <summary>Like <see cref="ReadStandalone"/>, but the values of puts stay in the given memory.</summary>
    internal static TransactionView ReadInPlace(ReadOnlyMemory<byte> transaction)
    {
        var reader = SpanReader.InPlace(transaction, "transaction");
        return Read(ref reader, EntryCodec.Format);
    }

    private static TransactionView Read(scoped ref SpanReader entry, byte format)
    {
        var length = entry.U32("transaction length");
        var reader = entry.Narrow(length, "transaction");
        var kind = EntryCodec.ReadKind(ref reader, format);
        TransactionEnvelope? envelope = null;
        // An envelope wraps a transaction with its idempotency key and its fences.
        if (kind == CommandKind.Enveloped)
        {
            envelope = TransactionEnvelope.Read(ref reader);
            kind = (CommandKind)reader.U8("framed command kind");
        }

        return kind switch
        {
            CommandKind.Transaction => new TransactionView(TransactionCodec.Read(ref reader), envelope),
            CommandKind.Clear when new EntryRules(format).HasClearings => new TransactionView(
                ClearingCodec.Read(ref reader),
                envelope
            ),
            _ => ReadCommand(ref reader, kind, envelope),
        };
    }

    /// <summary>
    /// Reads the next put or delete that has no envelope, so that its row can be prefetched; false if there is none.
    /// Skips all other transactions, because decoding them allocates.
    /// </summary>
    internal bool NextSingleRowWrite(out TransactionView write)
    {
        for (; _remaining > 0; _remaining--)
        {
            // Peek at the kind with a copy of the reader, which ends up after this transaction.
            var ahead = _reader;
            var next = ahead.Narrow(ahead.U32("transaction length"), "transaction");
            if (EntryCodec.ReadKind(ref next, Header.Format) is CommandKind.Put or CommandKind.Delete)
            {
                return Next(out write);
            }

            _reader = ahead;
        }

        write = default;
        return false;
    }

    /// <summary>
    /// Reads what follows the kind of a <see cref="Command"/>: a single put, delete or range delete in its short
    /// encoding.
    /// </summary>
    private static TransactionView ReadCommand(
        scoped ref SpanReader reader,
        CommandKind kind,
        TransactionEnvelope? envelope
    ) =>
        kind switch
        {
            CommandKind.Put => ReadPut(ref reader, envelope),
            CommandKind.Delete => ReadDelete(ref reader, envelope),
            CommandKind.DeleteRange => ReadDeleteRange(ref reader, envelope),
            _ => Unknown(ref reader),
        };

    private static TransactionView ReadPut(scoped ref SpanReader reader, TransactionEnvelope? envelope)
    {
        var table = reader.ReadTableBytes();
        var when = ReadPrecondition(ref reader);
        var key = reader.Key("key");
        RequireKey(ref reader, key);
        var contentType = reader.Utf8Slice(reader.U8("content type length"), "content type");
        return new TransactionView(CommandKind.Put, table, when, key, contentType, reader.Rest(), envelope);
    }

    private static TransactionView ReadDelete(scoped ref SpanReader reader, TransactionEnvelope? envelope)
    {
        var table = reader.ReadTableBytes();
        var when = ReadPrecondition(ref reader);
        var key = reader.Rest();
        RequireKey(ref reader, key);
        return new TransactionView(CommandKind.Delete, table, when, key, contentType: default, tail: default, envelope);
    }

    private static TransactionView ReadDeleteRange(scoped ref SpanReader reader, TransactionEnvelope? envelope)
    {
        var table = reader.ReadTableBytes();
        var start = reader.Key("start");
        var end = reader.Rest();
        reader.Require(start.Length <= FieldLimits.MaximumBoundLength, "range start exceeds the maximum key length");
        reader.Require(end.Length <= FieldLimits.MaximumBoundLength, "range end exceeds the maximum key length");
        return new TransactionView(
            CommandKind.DeleteRange,
            table,
            when: default,
            key: start,
            contentType: default,
            tail: end,
            envelope
        );
    }

    private static TransactionView Unknown(scoped ref SpanReader reader)
    {
        reader.Require(false, "command kind is unknown");
        return default;
    }

    private static void RequireKey(scoped ref SpanReader reader, ReadOnlySpan<byte> key) =>
        reader.Require(key.Length is >= 1 and <= FieldLimits.MaximumLongKeyLength, "key length is out of range");

    private static PreconditionView ReadPrecondition(scoped ref SpanReader reader)
    {
        var kind = (PreconditionKind)reader.U8("precondition kind");
        var count = reader.U8("revision count");
        reader.Require(kind <= PreconditionKind.RevisionNotIn, "precondition kind is unknown");
        reader.Require(
            count == 0 || kind >= PreconditionKind.RevisionIn,
            "this kind of precondition must not list revisions"
        );
        var when = new PreconditionView(kind, reader.Slice((uint)sizeof(long) * count, "revisions"));
        reader.Require(when.IsValid, "a revision is below 1");
        return when;
    }
}
