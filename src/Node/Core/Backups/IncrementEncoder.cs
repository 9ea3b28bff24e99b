using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// Encodes the content of an incremental backup. The caller adds records, and takes the bytes out in pieces of a fixed
/// size, which may end inside a record. Beside the transactions, an increment has what the change log lacks: the
/// outcomes that are stored under idempotency keys, and the progress of subscriptions.
/// <code>
/// content     = (transaction | outcome | progress) × n, last
/// transaction = 1, revision, term, index, time, changes:u32, change × changes
/// change      = operation:u8, table length:u8, table, key length:u16, key, written (not of a delete)
///             | 4, table length:u8, table, start length:u16, start, end length:u16, end, rows, bytes   a cleared range
/// written     = created, version, lease, content type length:u8, content type, value length:u32, value
/// outcome     = 2, time, key length:u16, key, record length:u32, record
/// progress    = 5, part:u8, name length:u16, name, record length:u32, record     after all transactions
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
        DiscardTaken();
        WriteByte(Transaction);
        WriteInt64(transaction.Revision);
        WriteInt64(transaction.Term);
        WriteInt64(transaction.Index);
        WriteInt64(transaction.Time);
        WriteUInt32(changes);
    }

    /// <summary>Adds a change of the transaction.</summary>
    /// <param name="operation">What it did.</param>
    /// <param name="after">The row afterwards; null when it was removed.</param>
    public void Add(ChangeOperation operation, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, Row? after)
    {
        DiscardTaken();
        WriteByte((byte)operation);
        WriteByte((byte)table.Length);
        _buffer.Write(table);
        WriteKey(key);
        if (after is { } row)
        {
            var contentType = Encoding.UTF8.GetBytes(row.ContentType ?? "");
            WriteInt64(row.Created);
            WriteInt64(row.Version);
            WriteInt64(row.Lease);
            WriteByte((byte)contentType.Length);
            _buffer.Write(contentType);
            WriteUInt32(row.Value.Length);
            _buffer.Write(row.Value.Span);
        }
    }

    /// <summary>Adds the clearing of a range.</summary>
    public void Add(ReadOnlySpan<byte> table, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, TableSize size)
    {
        DiscardTaken();
        WriteByte((byte)ChangeOperation.Clear);
        WriteByte((byte)table.Length);
        _buffer.Write(table);
        WriteKey(start);
        WriteKey(end);
        WriteInt64(size.Rows);
        WriteInt64(size.Bytes);
    }

    /// <summary>Adds an outcome that is stored under an idempotency key.</summary>
    public void Add(in StoredOutcomeRecord outcome)
    {
        DiscardTaken();
        WriteByte(Outcome);
        WriteInt64(outcome.Time);
        WriteKey(outcome.Key.Span);
        WriteUInt32(outcome.Record.Length);
        _buffer.Write(outcome.Record.Span);
    }

    /// <summary>Adds one part of a subscription's progress.</summary>
    public void Add(ReadOnlySpan<byte> name, ProgressPart part, ReadOnlySpan<byte> record)
    {
        DiscardTaken();
        WriteByte(Progress);
        WriteByte((byte)part);
        WriteKey(name);
        WriteUInt32(record.Length);
        _buffer.Write(record);
    }

    /// <summary>Ends the content with the oldest outcome that is still stored.</summary>
    public void End(StoredOutcomeRecord? first)
    {
        DiscardTaken();
        WriteByte(first is null ? NoOutcome : FirstOutcome);
        if (first is { } oldest)
        {
            WriteInt64(oldest.Time);
            WriteKey(oldest.Key.Span);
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

    private void WriteKey(ReadOnlySpan<byte> key)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(
            _buffer.GetSpan(sizeof(ushort)),
            (ushort)Math.Min(key.Length, ushort.MaxValue)
        );
        _buffer.Advance(sizeof(ushort));
        if (key.Length >= ushort.MaxValue)
        {
            WriteUInt32(key.Length);
        }

        _buffer.Write(key);
    }

    private void WriteByte(byte value)
    {
        _buffer.GetSpan(1)[0] = value;
        _buffer.Advance(1);
    }

    private void WriteUInt32(long value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_buffer.GetSpan(sizeof(uint)), checked((uint)value));
        _buffer.Advance(sizeof(uint));
    }

    private void WriteInt64(long value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_buffer.GetSpan(sizeof(long)), value);
        _buffer.Advance(sizeof(long));
    }
}
