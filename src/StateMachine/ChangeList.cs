using System.Buffers.Binary;
using System.IO.Hashing;

namespace RaftCluster.StateMachine;

/// <summary>
/// Builds the change log record of one transaction, and computes the new state hash along the way. One thread reuses
/// it for every transaction.
/// <code>
/// record = format:u8 (1), term:i64, index:i64, time:i64, count:u32, change × count
/// change = operation:u8, table length:u8, table, key length:u16, key, previous revision:i64 (0 for none)
///        | 4 (in format 2), table length:u8, table, start length:u16, start, end length:u16, end, rows:i64, bytes:i64
/// For a key or bound of more than 65,534 bytes, the length is 65,535 and the real length:u32 follows.
/// hash   = XxHash128 of: hash before:16 bytes (big-endian), revision:i64, time:i64,
///          and each change; a write is followed by content type length:u8, content type, value length:u32, value,
///          and, if the row is on a lease, by 0xF0, lease:i64
/// </code>
/// All other numbers are little-endian. The hash leaves out term and index, because they describe the log entry and
/// not the rows. For the same reason it takes an expiry as a delete.
/// </summary>
internal sealed class ChangeList
{
    public const byte Format = 1;

    /// <summary>The format of records that remove a whole range, or that have no change.</summary>
    public const byte FormatWithRangeRemovals = 2;

    /// <summary>The length of format, term, index, time and count.</summary>
    public const int HeaderLength = 1 + 8 + 8 + 8 + 4;

    private const byte OnLease = 0xF0;
    private const int MaxRetainedCapacity = 1 << 20;

    private readonly XxHash128 _hash = new();
    private byte[] _record = new byte[1024];
    private int _length;
    private uint _count;

    /// <summary>The record, once it is complete.</summary>
    public ReadOnlySpan<byte> Record => _record.AsSpan(0, _length);

    /// <summary>Starts the record and the hash of a new transaction.</summary>
    public void Begin(Hash128 hashBefore, long revision, long term, long index, long time)
    {
        // Don't keep the buffer of a very large transaction for ever.
        if (_record.Length > MaxRetainedCapacity)
        {
            _record = new byte[1024];
        }

        _length = 0;
        _count = 0;
        var header = new SpanWriter(Reserve(HeaderLength));
        header.U8(Format);
        header.I64(term);
        header.I64(index);
        header.I64(time);
        header.U32(0); // The count, which Complete fills in.

        Span<byte> seed = stackalloc byte[16 + 8 + 8];
        hashBefore.Write(seed);
        BinaryPrimitives.WriteInt64LittleEndian(seed[16..], revision);
        BinaryPrimitives.WriteInt64LittleEndian(seed[24..], time);
        _hash.Reset();
        _hash.Append(seed);
    }

    /// <summary>Records an insert or an update. The content goes only into the hash, not into the record.</summary>
    public void AddWrite(
        in RowMetadata before,
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> contentType,
        ReadOnlySpan<byte> value,
        long lease
    )
    {
        Add(before.Exists ? ChangeOperation.Update : ChangeOperation.Insert, table, key, before.Revision);
        Span<byte> lengths = stackalloc byte[1 + 4];
        lengths[0] = (byte)contentType.Length;
        _hash.Append(lengths[..1]);
        _hash.Append(contentType);
        BinaryPrimitives.WriteUInt32LittleEndian(lengths[1..], (uint)value.Length);
        _hash.Append(lengths[1..]);
        _hash.Append(value);
        if (lease > 0)
        {
            // No change operation has this number, so the lease can't be mistaken for the next change.
            Span<byte> onLease = stackalloc byte[1 + 8];
            onLease[0] = OnLease;
            BinaryPrimitives.WriteInt64LittleEndian(onLease[1..], lease);
            _hash.Append(onLease);
        }
    }

    public void AddDelete(
        in RowMetadata before,
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> key,
        bool isExpiry = false
    )
    {
        var start = _length;
        Add(ChangeOperation.Delete, table, key, before.Revision);
        if (isExpiry)
        {
            _record[start] = (byte)ChangeOperation.Expire;
        }
    }

    /// <summary>Records that all rows of a range were removed at once.</summary>
    public void AddClear(ReadOnlySpan<byte> table, KeyRange range, TableSize size)
    {
        var change = Reserve(
            1
                + 1
                + table.Length
                + SpanWriter.LengthOfKey(range.Start.Length)
                + SpanWriter.LengthOfKey(range.End.Length)
                + 8
                + 8
        );
        var writer = new SpanWriter(change);
        writer.U8((byte)ChangeOperation.Clear);
        writer.U8((byte)table.Length);
        writer.Bytes(table);
        writer.Key(range.Start.Span);
        writer.Key(range.End.Span);
        writer.I64(size.Rows);
        writer.I64(size.Bytes);
        writer.AssertFull();
        _hash.Append(change);
        _count++;
        _record[0] = FormatWithRangeRemovals;
    }

    public bool IsEmpty => _count == 0;

    /// <summary>
    /// Marks a revision that may change no row, because it only raises the revision number. Only the second format
    /// allows a record without changes.
    /// </summary>
    public void MarkRaised() => _record[0] = FormatWithRangeRemovals;

    /// <summary>Ends the transaction.</summary>
    public Hash128 Complete()
    {
        Invariant.Holds(_count > 0 || _record[0] == FormatWithRangeRemovals, "a revision must contain a change");
        BinaryPrimitives.WriteUInt32LittleEndian(_record.AsSpan(HeaderLength - 4), _count);
        Span<byte> hash = stackalloc byte[Hash128.Length];
        _hash.GetCurrentHash(hash);
        return Hash128.Read(hash);
    }

    private void Add(ChangeOperation operation, ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, long previous)
    {
        var change = Reserve(1 + 1 + table.Length + SpanWriter.LengthOfKey(key.Length) + 8);
        var writer = new SpanWriter(change);
        writer.U8((byte)operation);
        writer.U8((byte)table.Length);
        writer.Bytes(table);
        writer.Key(key);
        writer.I64(previous);
        writer.AssertFull();
        _hash.Append(change);
        _count++;
    }

    private Span<byte> Reserve(int length)
    {
        var end = checked(_length + length);
        if (end > _record.Length)
        {
            Array.Resize(ref _record, (int)Math.Min(Array.MaxLength, Math.Max(end, 2L * _record.Length)));
        }

        var reserved = _record.AsSpan(_length, length);
        _length = end;
        return reserved;
    }
}
