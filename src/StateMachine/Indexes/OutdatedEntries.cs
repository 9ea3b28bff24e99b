using System.Collections;
using System.IO.Hashing;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// A Bloom filter of the entries that rows have given up while their index is built. The build reads rows long before
/// it adds their entries, and needs to read only these again.
/// </summary>
/// <remarks>
/// It is in memory, and differs between nodes, so it may only save a lookup whose result is certain. The applying
/// thread adds to it before a revision is visible. Another thread must take its view first, and ask afterwards.
/// </remarks>
/// <param name="since">It knows the revisions after this one.</param>
public sealed class OutdatedEntries(long since)
{
    private const int MinBits = 1 << 12;
    private const int MaxBits = 1 << 25;

    private volatile BitArray? _bits;

    /// <summary>Whether a row that had an entry at a revision certainly has it still.</summary>
    public bool IsUnchanged(ReadOnlySpan<byte> entry, long readAt) =>
        readAt >= since && (_bits is not { } bits || !bits[PlaceOf(entry, bits)]);

    /// <summary>With a bit for each row of the table, an added entry causes about one needless lookup.</summary>
    internal void Add(ReadOnlySpan<byte> entry, long tableRows)
    {
        var bits = _bits ??= new BitArray((int)Math.Clamp(tableRows, MinBits, MaxBits));
        bits[PlaceOf(entry, bits)] = true;
    }

    private static int PlaceOf(ReadOnlySpan<byte> entry, BitArray bits) =>
        (int)(XxHash3.HashToUInt64(entry) % (ulong)bits.Length);
}
