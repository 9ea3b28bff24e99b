using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Encodes the content of an incremental backup, and cuts it into pieces of a fixed size, regardless of records:
/// <code>
/// content     = (transaction | outcome | progress) × n, the first outcome that is still kept
/// transaction = 1, revision, term, index, time, changes:u32, change × changes
/// change      = operation:u8, table length:u8, table, key length:u16, key, written (not of a delete)
///             | 4, table length:u8, table, start length:u16, start, end length:u16, end, rows, bytes     all rows of a range were removed together
/// written     = created, version, lease, content type length:u8, content type, value length:u32, value
/// outcome     = 2, time, key length:u16, key, record length:u32, record
/// progress    = 5, part:u8, name length:u16, name, record length:u32, record     behind all transactions
/// first       = 3, time, key length:u16, key   or   4: none is kept any more
/// </code>
/// For a key of more than 65,534 bytes, the length is 65,535 and the real length:u32 follows.
/// Numbers are little-endian, and signed 64-bit unless noted.
/// </summary>
internal sealed class IncrementEncoder
{
    public const byte Transaction = 1;
    public const byte Outcome = 2;
    public const byte FirstOutcome = 3;
    public const byte NoOutcome = 4;
    public const byte Progress = 5;

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private int _taken;

    /// <summary>Takes the next full piece, if there is one; valid until something is added.</summary>
    public bool TryTake(out ReadOnlyMemory<byte> piece) => TryTake(BackupFormat.PieceBytes, out piece);

    /// <summary>Takes the next piece at the end, even if it is not full.</summary>
    public bool TryTakeLast(out ReadOnlyMemory<byte> piece) =>
        TryTake(Math.Clamp(_buffer.WrittenCount - _taken, 1, BackupFormat.PieceBytes), out piece);

    /// <summary>Adds a transaction, before its changes.</summary>
    public void Add(in RecordedTransaction transaction, long changes)
    {
        DiscardTaken();
        U8(Transaction);
        I64(transaction.Revision);
        I64(transaction.Term);
        I64(transaction.Index);
        I64(transaction.Time);
        U32(changes);
    }

    /// <summary>Adds a change of the transaction.</summary>
    /// <param name="operation">What it did.</param>
    /// <param name="table">The row's table.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="after">The row afterwards; null when it was removed.</param>
    public void Add(ChangeOperation operation, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, Row? after)
    {
        DiscardTaken();
        U8((byte)operation);
        U8((byte)table.Length);
        _buffer.Write(table);
        Key(key);
        if (after is { } row)
        {
            var contentType = Encoding.UTF8.GetBytes(row.ContentType ?? "");
            I64(row.Created);
            I64(row.Version);
            I64(row.Lease);
            U8((byte)contentType.Length);
            _buffer.Write(contentType);
            U32(row.Value.Length);
            _buffer.Write(row.Value.Span);
        }
    }

    /// <summary>Adds the clearing of a range.</summary>
    public void Add(ReadOnlySpan<byte> table, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, TableSize size)
    {
        DiscardTaken();
        U8((byte)ChangeOperation.Clear);
        U8((byte)table.Length);
        _buffer.Write(table);
        Key(start);
        Key(end);
        I64(size.Rows);
        I64(size.Bytes);
    }

    /// <summary>Adds an outcome that is stored under an idempotency key.</summary>
    public void Add(in StoredOutcomeRecord outcome)
    {
        DiscardTaken();
        U8(Outcome);
        I64(outcome.Time);
        Key(outcome.Key.Span);
        U32(outcome.Record.Length);
        _buffer.Write(outcome.Record.Span);
    }

    /// <summary>Adds a record of a subscription.</summary>
    public void Add(ReadOnlySpan<byte> name, ProgressPart part, ReadOnlySpan<byte> record)
    {
        DiscardTaken();
        U8(Progress);
        U8((byte)part);
        Key(name);
        U32(record.Length);
        _buffer.Write(record);
    }

    /// <summary>Ends the content with the oldest outcome that is still stored.</summary>
    public void End(StoredOutcomeRecord? first)
    {
        DiscardTaken();
        U8(first is null ? NoOutcome : FirstOutcome);
        if (first is { } oldest)
        {
            I64(oldest.Time);
            Key(oldest.Key.Span);
        }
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

    private void Key(ReadOnlySpan<byte> key)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(
            _buffer.GetSpan(sizeof(ushort)),
            (ushort)Math.Min(key.Length, ushort.MaxValue)
        );
        _buffer.Advance(sizeof(ushort));
        if (key.Length >= ushort.MaxValue)
        {
            U32(key.Length);
        }

        _buffer.Write(key);
    }

    private void U8(byte value)
    {
        _buffer.GetSpan(1)[0] = value;
        _buffer.Advance(1);
    }

    private void U32(long value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_buffer.GetSpan(sizeof(uint)), checked((uint)value));
        _buffer.Advance(sizeof(uint));
    }

    private void I64(long value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_buffer.GetSpan(sizeof(long)), value);
        _buffer.Advance(sizeof(long));
    }
}
