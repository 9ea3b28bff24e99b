using System.Buffers;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Encodes the content of an incremental backup. The caller adds records, and takes the bytes out in pieces of a fixed
/// size, which may end inside a record. Beside the transactions, an increment has what the change log lacks: the
/// outcomes that are stored under idempotency keys, and the progress of subscriptions.
/// <code>
/// content     = (transaction | outcome | progress) × n, [receipt], last
/// transaction = 1, revision, term, index, time, changes:u32, change × changes
/// change      = operation:u8, table length:u8, table, key length:u16, key, written (not of a delete)
///             | 4, table length:u8, table, start length:u16, start, end length:u16, end, rows, bytes   a cleared range
/// written     = created, version, lease, content type length:u8, content type, value length:u32, value
/// outcome     = 2, time, key length:u16, key, record length:u32, record
/// progress    = 5, part:u8, name length:u16, name, record length:u32, record     after all transactions
/// receipt     = 6, time, key length:u16, key                                     the oldest receipt that is stored
/// last        = 3, time, key length:u16, key                                     the oldest outcome that is stored
///             | 4                                                                no outcome is stored
/// </code>
/// For a key of more than 65,534 bytes, the length is 65,535 and the real length:u32 follows.
/// Numbers are little-endian, and signed 64-bit unless noted.
/// </summary>
internal sealed class IncrementEncoder
{
    // The first byte of each record, as in the layout above.
    public const byte Transaction = 1;
    public const byte Outcome = 2;
    public const byte FirstOutcome = 3;
    public const byte NoOutcome = 4;
    public const byte Progress = 5;
    public const byte FirstReceipt = 6;

    // More than a record's numbers, its table's name and its content type need.
    private const int MaxOverhead = 1024;

    private readonly ArrayBufferWriter<byte> _buffer = new();

    // How many bytes at the buffer's start were already taken as pieces.
    private int _taken;

    /// <summary>Takes the next full piece, if there is one; valid until something is added.</summary>
    public bool TryTake(out ReadOnlyMemory<byte> piece) => TryTake(BackupFormat.PieceBytes, out piece);

    /// <summary>Takes the next piece at the end, even if it is not full.</summary>
    public bool TryTakeLast(out ReadOnlyMemory<byte> piece) =>
        TryTake(Math.Clamp(_buffer.WrittenCount - _taken, 1, BackupFormat.PieceBytes), out piece);

    /// <summary>Adds a transaction, before its changes.</summary>
    public void Add(in RecordedTransaction transaction, long changes)
    {
        var record = Begin(Transaction, contentLength: 0);
        record.I64(transaction.Revision);
        record.I64(transaction.Term);
        record.I64(transaction.Index);
        record.I64(transaction.Time);
        record.U32(checked((uint)changes));
        _buffer.Advance(record.Offset);
    }

    /// <summary>Adds a change of the transaction.</summary>
    /// <param name="after">The row afterwards; null when it was removed.</param>
    public void Add(ChangeOperation operation, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, Row? after)
    {
        var record = Begin((byte)operation, key.Length + (after?.Value.Length ?? 0));
        record.ShortBytes(table);
        record.Key(key);
        if (after is { } row)
        {
            record.I64(row.Created);
            record.I64(row.Version);
            record.I64(row.Lease);
            record.ShortText(row.ContentType ?? "");
            record.LongBytes(row.Value.Span);
        }

        _buffer.Advance(record.Offset);
    }

    /// <summary>Adds the clearing of a range.</summary>
    public void Add(ReadOnlySpan<byte> table, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, TableSize size)
    {
        var record = Begin((byte)ChangeOperation.Clear, start.Length + end.Length);
        record.ShortBytes(table);
        record.Key(start);
        record.Key(end);
        record.I64(size.Rows);
        record.I64(size.Bytes);
        _buffer.Advance(record.Offset);
    }

    /// <summary>Adds an outcome that is stored under an idempotency key.</summary>
    public void Add(in StoredOutcomeRecord outcome)
    {
        var record = Begin(Outcome, outcome.Key.Length + outcome.Record.Length);
        record.I64(outcome.Time);
        record.Key(outcome.Key.Span);
        record.LongBytes(outcome.Record.Span);
        _buffer.Advance(record.Offset);
    }

    /// <summary>Adds one part of a subscription's progress.</summary>
    public void Add(ReadOnlySpan<byte> name, ProgressPart part, ReadOnlySpan<byte> progress)
    {
        var record = Begin(Progress, name.Length + progress.Length);
        record.U8((byte)part);
        record.Key(name);
        record.LongBytes(progress);
        _buffer.Advance(record.Offset);
    }

    /// <summary>Ends the content with the oldest outcome and the oldest receipt that are still stored.</summary>
    public void End(StoredOutcomeRecord? first, StoredOutcomeRecord? firstReceipt = null)
    {
        if (firstReceipt is not null)
        {
            AddFirst(FirstReceipt, firstReceipt);
        }

        AddFirst(first is null ? NoOutcome : FirstOutcome, first);
    }

    private void AddFirst(byte kind, StoredOutcomeRecord? first)
    {
        var record = Begin(kind, first?.Key.Length ?? 0);
        if (first is { } oldest)
        {
            record.I64(oldest.Time);
            record.Key(oldest.Key.Span);
        }

        _buffer.Advance(record.Offset);
    }

    /// <param name="contentLength">The length of the record's keys and values.</param>
    private SpanWriter Begin(byte kind, int contentLength)
    {
        DiscardTaken();
        var record = new SpanWriter(_buffer.GetSpan(MaxOverhead + contentLength));
        record.U8(kind);
        return record;
    }

    private bool TryTake(int length, out ReadOnlyMemory<byte> piece)
    {
        piece = default;
        if (_buffer.WrittenCount - _taken < length)
        {
            return false;
        }

        piece = _buffer.WrittenMemory.Slice(_taken, length);
        _taken += length;
        return true;
    }

    /// <summary>Removes the pieces that were taken from the buffer.</summary>
    private void DiscardTaken()
    {
        if (_taken == 0)
        {
            return;
        }

        var rest = _buffer.WrittenSpan[_taken..].ToArray();
        _buffer.ResetWrittenCount();
        _buffer.Write(rest);
        _taken = 0;
    }
}
