using System.IO.Hashing;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Saves bandwidth between sites for a large row that is merged by columns. Such a row has a branch (a complete set of
/// columns) for each concurrent write. A delta encodes the row's new <see cref="SharedRecord"/> as its difference from
/// a base: one branch of the previous record. The receiver rebuilds the record byte for byte, so a delta can't change
/// what a merge does.
/// <code>
/// delta = key length:u16, key, base hash:u64, record hash:u64, record length:u32, steps (see <see cref="ByteDelta"/>)
/// </code>
/// </summary>
/// <remarks>
/// The base is a branch, because that has the same bytes at all sites. Whole records differ after concurrent writes.
/// Example: A and B each add an element, and B's record has the branches a1 and b1 by now. A has not received b1, and
/// sends its next write as the difference from a1. B finds a1 by its hash.
/// </remarks>
public sealed class RecordDelta
{
    /// <summary>A shorter branch is no base, because a delta would save less than it costs to find the base.</summary>
    public const int MinBaseLength = 4 << 10;

    /// <summary>A longer record is sent whole, so that a short delta can't make its receiver allocate more.</summary>
    private const int MaxRecordLength = 64 << 20;

    private readonly ulong _baseHash;
    private readonly ulong _recordHash;
    private readonly int _recordLength;
    private readonly ReadOnlyMemory<byte> _steps;

    /// <summary>Decodes a delta.</summary>
    /// <exception cref="ExpectationException">It is malformed.</exception>
    public RecordDelta(ReadOnlyMemory<byte> delta)
    {
        var reader = new SpanReader(delta.Span, "delta of a record");
        Key = reader.Slice(reader.U16("key length"), "key").ToArray();
        _baseHash = (ulong)reader.I64("base hash");
        _recordHash = (ulong)reader.I64("record hash");
        var length = reader.U32("record length");
        reader.Require(length <= MaxRecordLength, "the record is too long");
        _recordLength = (int)length;
        _steps = delta[reader.Offset..];
    }

    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>Encodes a record as a delta.</summary>
    /// <param name="record">The record, as it would be sent.</param>
    /// <returns>Null if there is no base, or the delta would not save half of the bytes.</returns>
    public static byte[]? Encode(ReadOnlyMemory<byte> record, ReadOnlyMemory<byte> previous)
    {
        var candidates = BranchesOf(previous).FindAll(static branch => branch.Bytes.Length >= MinBaseLength);
        if (candidates.Count == 0 || record.Length > MaxRecordLength)
        {
            return null;
        }

        // The receiver most likely still has a branch that stays in the record, and otherwise the latest one.
        var staying = BranchesOf(record).ConvertAll(static branch => branch.Stamp);
        var source = candidates.MaxBy(branch => (staying.Contains(branch.Stamp), branch.Stamp)).Bytes.Span;
        var writer = new ByteWriter();
        writer.ShortBytes(
            SharedRecord.KeyOf(record).Span,
            FieldLimits.MaximumKeyLength,
            "a key must be within its limits"
        );
        writer.I64((long)XxHash3.HashToUInt64(source));
        writer.I64((long)XxHash3.HashToUInt64(record.Span));
        writer.U32((uint)record.Length);
        return ByteDelta.TryWrite(writer, source, record.Span, maxLength: record.Length / 2) ? writer.End() : null;
    }

    /// <summary>Rebuilds the record with the help of an earlier record of the row.</summary>
    /// <returns>Null if that one does not have the base.</returns>
    /// <exception cref="ExpectationException">The delta or the earlier record is malformed.</exception>
    public byte[]? TryApplyTo(ReadOnlyMemory<byte> earlier)
    {
        foreach (var (_, branch) in BranchesOf(earlier))
        {
            if (XxHash3.HashToUInt64(branch.Span) == _baseHash)
            {
                var record = ByteDelta.Apply(branch.Span, _steps.Span, _recordLength);
                return XxHash3.HashToUInt64(record) == _recordHash ? record : null;
            }
        }

        return null;
    }

    private static List<(Stamp Stamp, ReadOnlyMemory<byte> Bytes)> BranchesOf(ReadOnlyMemory<byte> record)
    {
        _ = SharedRecord.ReadWithoutVersions(record, out var versions);
        return ReplicaRecord.BranchesOf(versions);
    }
}
