using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// The layout of a backup file:
/// <code>
/// backup = "RAFTBKUP", format:u32 (1 to 5), header length:u32, header (JSON), SHA-256 of everything before,
///          part × n, end
/// part   = 1, name length:u8, name, length:u64, bytes, SHA-256 of the bytes     a file of the store
///        | 2, length:u32, bytes, SHA-256 of the bytes                           a piece of an increment's changes
///        | 3, length:u32, bytes, SHA-256 of the bytes                           a piece of the leaderless tables' rows
///        | 4, length:u32, bytes, SHA-256 of the bytes                           like 2, compressed with Brotli
///        | 5, length:u32, time:i64, SHA-256 of the time                         when the last of 3 had been read
/// end    = 0, SHA-256 of everything before
/// </code>
/// Numbers are little-endian.
/// </summary>
internal static class BackupFormat
{
    /// <summary>Format 3 without some tables.</summary>
    public const int Partial = 5;

    /// <summary>The format of segments: increments that leave out the rows of tables without a leader.</summary>
    public const int OfSegments = 4;

    /// <summary>The format that streams the rows of tables without a leader in pieces (parts of kind 3).</summary>
    public const int WithLeaderlessPieces = 3;

    /// <summary>The format that has those rows as a file. It is only read.</summary>
    public const int WithLeaderlessFile = 2;

    /// <summary>The format without rows of tables without a leader.</summary>
    public const int Plain = 1;

    public const int HashBytes = 32;

    public const int FormatOffset = 8;

    public const int HeaderLengthOffset = FormatOffset + sizeof(int);

    /// <summary>The length of what precedes the header: the magic word, the format and the header's length.</summary>
    public const int FixedBytes = HeaderLengthOffset + sizeof(int);

    /// <summary>The maximum length of the header, in bytes.</summary>
    public const int MaximumHeader = 64 << 20;

    /// <summary>The maximum length of a piece. The last piece of an increment is shorter.</summary>
    public const int PieceBytes = 1 << 20;

    // The first byte of a part, or of the end, as in the layout above.
    public const byte End = 0;
    public const byte File = 1;
    public const byte Piece = 2;
    public const byte LeaderlessPiece = 3;
    public const byte CompressedPiece = 4;
    public const byte LeaderlessTime = 5;

    public const string Suffix = ".raftbackup";

    public const string SegmentSuffix = ".raftsegment";

    public const string EncryptedSuffix = ".age";

    /// <summary>The suffix of a backup that is still being written.</summary>
    public const string Unfinished = ".part";

    public static ReadOnlySpan<byte> Magic => "RAFTBKUP"u8;

    /// <summary>Reads the part <see cref="LeaderlessTime"/> from a backup's last bytes; null if it has none.</summary>
    public static DateTimeOffset? FindLeaderlessTime(ReadOnlySpan<byte> end)
    {
        const int DistanceFromEnd = sizeof(long) + HashBytes + sizeof(byte) + HashBytes;
        var time = end[^DistanceFromEnd..][..sizeof(long)];
        return end[^(DistanceFromEnd - sizeof(long))..].StartsWith(SHA256.HashData(time))
            ? UnixTime.FromMicroseconds(BinaryPrimitives.ReadInt64LittleEndian(time))
            : null;
    }
}

/// <summary>A file is damaged, is not a backup, or is an increment whose base is missing.</summary>
/// <param name="message">What is wrong, and where, in one line.</param>
/// <param name="exitCode">One of <see cref="ExitCode"/>: <see cref="ExitCode.Usage"/> when nothing is damaged.</param>
internal class BackupException(string message, int exitCode = ExitCode.Corrupt) : Exception(message)
{
    public int ExitCode => exitCode;
}
