using System.Buffers.Binary;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Lists outcomes in the order of their eviction. Receipts have their own index and totals, so that a busy site can't
/// evict the keys of a quiet one. Numbers are big-endian.
/// <code>
/// prefix, time:u64, key                                   for <see cref="StoredOutcome.PlainFormat"/>
/// prefix, time:u64, 0xFF, revision:u64, format:u8, key    for the other formats
/// </code>
/// The time alone can't locate a revision's outcome, because it stands still after a clock was ahead.
/// </summary>
internal sealed class OutcomeIndex(byte prefix, byte[] totalsKey)
{
    /// <summary>Keys are UTF-8, so none has this byte.</summary>
    private const byte HasRevision = 0xFF;
    private const int TimeEnd = 1 + sizeof(long);
    private const int FormatOffset = TimeEnd + 1 + sizeof(long);

    public static OutcomeIndex Own { get; } = new(2, MetaRecords.OutcomeTotalsKey.ToArray());

    public static OutcomeIndex Receipts { get; } = new(3, MetaRecords.ReceiptTotalsKey.ToArray());

    public byte[] TotalsKey => totalsKey;

    public byte[] Start { get; } = [prefix];

    /// <summary>The exclusive end.</summary>
    public byte[] End { get; } = [(byte)(prefix + 1)];

    public static OutcomeRecordInfo InfoOf(ReadOnlySpan<byte> indexKey, int length)
    {
        var time = BinaryPrimitives.ReadInt64BigEndian(indexKey[1..]);
        if (indexKey[TimeEnd..] is not [HasRevision, ..])
        {
            return new(time, indexKey[TimeEnd..].ToArray(), length, StoredOutcome.PlainFormat, Revision: 0);
        }

        var revision = BinaryPrimitives.ReadInt64BigEndian(indexKey[(TimeEnd + 1)..]);
        return new(time, indexKey[(FormatOffset + 1)..].ToArray(), length, indexKey[FormatOffset], revision);
    }

    public byte[] KeyOf(in OutcomeRecordInfo record) => KeyOf(record.Time, record.Key, record.Format, record.Revision);

    public byte[] KeyOf(long time, ReadOnlySpan<byte> key, byte format = StoredOutcome.PlainFormat, long revision = 0)
    {
        var keyOffset = format == StoredOutcome.PlainFormat ? TimeEnd : FormatOffset + 1;
        var indexKey = new byte[keyOffset + key.Length];
        indexKey[0] = Start[0];
        BinaryPrimitives.WriteInt64BigEndian(indexKey.AsSpan(1), time);
        if (format != StoredOutcome.PlainFormat)
        {
            indexKey[TimeEnd] = HasRevision;
            BinaryPrimitives.WriteInt64BigEndian(indexKey.AsSpan(TimeEnd + 1), revision);
            indexKey[FormatOffset] = format;
        }

        key.CopyTo(indexKey.AsSpan(keyOffset));
        return indexKey;
    }
}
