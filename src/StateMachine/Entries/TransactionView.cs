using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// One transaction of a log entry, read in place: valid as long as the entry's bytes. <see cref="Kind"/> says which
/// properties are set. A single command (put, delete or range delete) has the spans. A general transaction has
/// <see cref="Transaction"/>, and the removal of a large range has <see cref="Clearing"/>.
/// </summary>
public readonly ref struct TransactionView
{
    // These are the key and the value of a put, or the start and the end of a range.
    private readonly ReadOnlySpan<byte> _key;
    private readonly ReadOnlySpan<byte> _tail;

    internal TransactionView(
        CommandKind kind,
        ReadOnlySpan<byte> table,
        PreconditionView when,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> contentType,
        ReadOnlySpan<byte> tail,
        TransactionEnvelope? envelope
    )
    {
        Kind = kind;
        Table = table;
        When = when;
        _key = key;
        ContentType = contentType;
        _tail = tail;
        Envelope = envelope;
    }

    internal TransactionView(Transaction transaction, TransactionEnvelope? envelope)
    {
        Kind = CommandKind.Transaction;
        Transaction = transaction;
        Envelope = envelope;
    }

    internal TransactionView(Clearing clearing, TransactionEnvelope? envelope)
    {
        Kind = CommandKind.Clear;
        Clearing = clearing;
        Envelope = envelope;
    }

    /// <summary>
    /// The kind of transaction. For one that is wrapped in an <see cref="Envelope"/>, the inner kind.
    /// </summary>
    public CommandKind Kind { get; }

    /// <summary>The idempotency key and the fences that wrap the transaction; null if there are none.</summary>
    public TransactionEnvelope? Envelope { get; }

    /// <summary>The decoded transaction, which outlives the entry; null for other kinds.</summary>
    public Transaction? Transaction { get; }

    /// <summary>The decoded removal of a large range; null for other kinds.</summary>
    public Clearing? Clearing { get; }

    /// <summary>The table's name of a command: 1 to 128 bytes of UTF-8.</summary>
    public ReadOnlySpan<byte> Table { get; }

    /// <summary>What must be true of the row; nothing for a range.</summary>
    public PreconditionView When { get; }

    /// <summary>The key of a put or delete: 1 to 1,572,864 bytes.</summary>
    public ReadOnlySpan<byte> Key => _key;

    /// <summary>The content type of a put in UTF-8; empty when none was given.</summary>
    public ReadOnlySpan<byte> ContentType { get; }

    public ReadOnlySpan<byte> Value => _tail;

    /// <summary>The first key of a range; empty for the first of the table.</summary>
    public ReadOnlySpan<byte> Start => _key;

    /// <summary>The first key after a range; empty for no bound.</summary>
    public ReadOnlySpan<byte> End => _tail;

    /// <summary>Copies a single command into a <see cref="Command"/> that outlives the entry.</summary>
    public Command ToCommand()
    {
        var table = Encoding.UTF8.GetString(Table);
        return Kind switch
        {
            CommandKind.Put => new Command.Put(
                table,
                _key.ToArray(),
                _tail.ToArray(),
                ContentType.IsEmpty ? null : Encoding.UTF8.GetString(ContentType),
                When.ToPrecondition()
            ),
            CommandKind.Delete => new Command.Delete(table, _key.ToArray(), When.ToPrecondition()),
            CommandKind.DeleteRange => new Command.DeleteRange(table, _key.ToArray(), _tail.ToArray()),
            _ => throw Expect.Unhandled(Kind),
        };
    }
}
