using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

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

    public void Write(Span<byte> target)
    {
        var writer = new SpanWriter(target);
        writer.Bytes(Magic);
        writer.U32(IsReset ? (uint)VersionWithReset : Version);
        writer.U32(RecordsBegin);
        writer.I64(Sequence);
        writer.U64(Salt);
        writer.I64(BaseIndex);
        writer.I64(BaseTerm);
        writer.I64(PreviousEnd);
        writer.U64(PreviousSalt);
        SmallFile.WriteChecksum(target[..Bytes]);
    }

    /// <summary>
    /// The format version, if the header is intact but newer than this program can read; otherwise null. It tells a
    /// newer release's file from a damaged one.
    /// </summary>
    /// <param name="source">The file's beginning.</param>
    public static int? NewerVersion(ReadOnlySpan<byte> source)
    {
        var isIntact =
            source.Length >= Bytes && source.StartsWith(Magic) && SmallFile.HasValidChecksum(source[..Bytes]);
        if (!isIntact)
        {
            return null;
        }

        var version = (int)SpanReader.OfUntrusted(source[Magic.Length..]).U32();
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

        if (!source.StartsWith(Magic))
        {
            return "it does not begin with the signature of a log segment";
        }

        if (!SmallFile.HasValidChecksum(source[..Bytes]))
        {
            return "the header's checksum does not match";
        }

        var reader = SpanReader.OfUntrusted(source[Magic.Length..]);
        var version = (int)reader.U32();
        if (version is not (Version or VersionWithReset) || reader.U32() != RecordsBegin)
        {
            return $"it has format version {version}, but this program reads versions {Version} and {VersionWithReset}";
        }

        header = new SegmentHeader(
            Sequence: reader.I64(),
            Salt: reader.U64(),
            BaseIndex: reader.I64(),
            BaseTerm: reader.I64(),
            PreviousEnd: reader.I64(),
            PreviousSalt: reader.U64(),
            IsReset: version == VersionWithReset
        );
        return null;
    }
}
