using System.Buffers.Binary;
using System.IO.Hashing;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The first sector of a segment file, which records the state of the log when the segment was created. It is on disk
/// before the file gets its name, so a named segment without a readable header means damage, never a crash.
/// </summary>
/// <param name="Sequence">The segment's number, as in its file name: one more than its predecessor's.</param>
/// <param name="Salt">
/// A random number that is mixed into every checksum of the segment, so that old data in a recycled file never matches.
/// </param>
/// <param name="BaseIndex">The last index of the log when the segment began.</param>
/// <param name="BaseTerm">The term of that entry; 0 when <paramref name="BaseIndex"/> is 0.</param>
/// <param name="PreviousEnd">
/// Where the preceding segment's records end; what follows there is void. 0 for the first segment.
/// </param>
/// <param name="PreviousSalt">The preceding segment's salt; 0 for the first segment.</param>
/// <param name="IsReset">
/// Whether the log was reset here, to continue after <paramref name="BaseIndex"/>. Earlier segments are then void.
/// </param>
internal readonly record struct SegmentHeader(
    long Sequence,
    ulong Salt,
    long BaseIndex,
    long BaseTerm,
    long PreviousEnd,
    ulong PreviousSalt,
    bool IsReset = false
)
{
    /// <summary>Where the records begin: one page, so that no record shares a page with the header.</summary>
    public const int RecordsBegin = 4096;

    /// <summary>The size of the header. The rest, up to <see cref="RecordsBegin"/>, is unused.</summary>
    public const int Bytes = 72;

    // A reset is stored as another format version, not as a flag. A program that knows only version 1 then rejects the
    // segment, instead of mistaking the void segments before it for the log.
    private const int Version = 1;
    private const int VersionWithReset = 2;

    private static ReadOnlySpan<byte> Magic => "RAFTLOG\n"u8;

    /// <summary>
    /// Writes the header. Its fields, by offset:
    /// <code>
    /// 0 magic, 8 format version, 12 RecordsBegin, 16 Sequence, 24 Salt, 32 BaseIndex, 40 BaseTerm, 48 PreviousEnd,
    /// 56 PreviousSalt, 64 checksum of the 64 bytes before it
    /// </code>
    /// </summary>
    public void Write(Span<byte> target)
    {
        target[..Bytes].Clear();
        Magic.CopyTo(target);
        BinaryPrimitives.WriteInt32LittleEndian(target[8..], IsReset ? VersionWithReset : Version);
        BinaryPrimitives.WriteInt32LittleEndian(target[12..], RecordsBegin);
        BinaryPrimitives.WriteInt64LittleEndian(target[16..], Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(target[24..], Salt);
        BinaryPrimitives.WriteInt64LittleEndian(target[32..], BaseIndex);
        BinaryPrimitives.WriteInt64LittleEndian(target[40..], BaseTerm);
        BinaryPrimitives.WriteInt64LittleEndian(target[48..], PreviousEnd);
        BinaryPrimitives.WriteUInt64LittleEndian(target[56..], PreviousSalt);
        BinaryPrimitives.WriteUInt64LittleEndian(target[64..], XxHash3.HashToUInt64(target[..64]));
    }

    /// <summary>
    /// The format version, if the header is intact but newer than this program can read; otherwise null. It tells a
    /// newer release's file from a damaged one.
    /// </summary>
    /// <param name="source">The file's beginning.</param>
    public static int? NewerVersion(ReadOnlySpan<byte> source)
    {
        var isIntact =
            source.Length >= Bytes
            && source[..8].SequenceEqual(Magic)
            && XxHash3.HashToUInt64(source[..64]) == BinaryPrimitives.ReadUInt64LittleEndian(source[64..]);
        if (!isIntact)
        {
            return null;
        }

        var version = BinaryPrimitives.ReadInt32LittleEndian(source[8..]);
        return version > VersionWithReset ? version : null;
    }

    /// <summary>Reads a header.</summary>
    /// <param name="source">The file's beginning, at least <see cref="Bytes"/> when the file has them.</param>
    /// <returns>The error, or null.</returns>
    public static string? TryRead(ReadOnlySpan<byte> source, out SegmentHeader header)
    {
        header = default;
        if (source.Length < Bytes)
        {
            return "the file is too short for a header";
        }

        if (!source[..8].SequenceEqual(Magic))
        {
            return "it does not begin as a log segment does";
        }

        if (XxHash3.HashToUInt64(source[..64]) != BinaryPrimitives.ReadUInt64LittleEndian(source[64..]))
        {
            return "the header's checksum does not match";
        }

        var version = BinaryPrimitives.ReadInt32LittleEndian(source[8..]);
        if (
            version is not (Version or VersionWithReset)
            || BinaryPrimitives.ReadInt32LittleEndian(source[12..]) != RecordsBegin
        )
        {
            return $"it has format version {version}, and this program reads versions {Version} and {VersionWithReset}";
        }

        header = new SegmentHeader(
            BinaryPrimitives.ReadInt64LittleEndian(source[16..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[24..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[32..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[40..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[48..]),
            BinaryPrimitives.ReadUInt64LittleEndian(source[56..]),
            IsReset: version == VersionWithReset
        );
        return null;
    }
}
