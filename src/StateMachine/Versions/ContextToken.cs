using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;

namespace RaftCluster.StateMachine.Versions;

/// <summary>
/// Encodes a context: the version vector that a read returned, as text. The client sends it back with a write, which
/// then replaces exactly those versions. All numbers are little-endian.
/// <code>
/// token = base64url(format:u8 (1), count:u16, (origin:u64, number:i64) × count, check:u32)
/// check = the lower half of XxHash3 over all before it, seeded with XxHash3 over the row's storage key
/// </code>
/// The check includes the key, because the version vector of one row says nothing about another.
/// </summary>
public static class ContextToken
{
    private const byte Format = 1;
    private const int HeadLength = 1 + 2;
    private const int OriginLength = 8 + 8;
    private const int CheckLength = 4;

    /// <summary>The maximum number of origins in a token that a client sends.</summary>
    private const int MaxOrigins = 1000;

    /// <summary>Makes a token.</summary>
    /// <param name="seen">The version vector that was read.</param>
    /// <param name="rowId">Identifies the row: the same bytes for the same row.</param>
    public static string Write(VersionVector seen, ReadOnlySpan<byte> rowId)
    {
        var origins = seen.Origins;
        var bytes = new byte[HeadLength + (OriginLength * origins.Length) + CheckLength];
        var writer = new SpanWriter(bytes);
        writer.U8(Format);
        writer.U16((ushort)origins.Length);
        foreach (var (origin, number) in origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }

        writer.U32(CheckOf(bytes.AsSpan(..^CheckLength), rowId));
        writer.AssertFull();
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>Reads a token.</summary>
    /// <param name="rowId">Identifies the row that it was sent for.</param>
    /// <returns>The version vector; null if the token is invalid, or for another row.</returns>
    public static VersionVector? Read(string token, ReadOnlySpan<byte> rowId)
    {
        var maxLength = HeadLength + (OriginLength * MaxOrigins) + CheckLength;
        if (!Base64Url.IsValid(token, out var length) || length < HeadLength + CheckLength || length > maxLength)
        {
            return null;
        }

        ReadOnlySpan<byte> bytes = Base64Url.DecodeFromChars(token);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[1..]);
        if (
            bytes[0] != Format
            || bytes.Length != HeadLength + (OriginLength * count) + CheckLength
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[^CheckLength..]) != CheckOf(bytes[..^CheckLength], rowId)
        )
        {
            return null;
        }

        var origins = new (ulong Origin, long Number)[count];
        for (var at = 0; at < count; at++)
        {
            var origin = bytes[(HeadLength + (OriginLength * at))..];
            origins[at] = (
                BinaryPrimitives.ReadUInt64LittleEndian(origin),
                BinaryPrimitives.ReadInt64LittleEndian(origin[8..])
            );
        }

        // Any client can compute the check, so the content must be validated too.
        return origins.All(one => one.Number > 0) && origins.DistinctBy(one => one.Origin).Count() == count
            ? VersionVector.Of(origins)
            : null;
    }

    private static uint CheckOf(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> rowId) =>
        (uint)XxHash3.HashToUInt64(bytes, (long)XxHash3.HashToUInt64(rowId));
}
