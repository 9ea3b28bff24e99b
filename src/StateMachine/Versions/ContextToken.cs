using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;

namespace RaftCluster.StateMachine.Versions;

/// <summary>
/// What a reader was shown of a row, as text for it to send back with a write, which then replaces that and nothing else. All
/// numbers are little-endian.
/// <code>
/// token = base64url(format:u8 (1), count:u16, (origin:u64, number:i64) × count, check:u32)
/// check = the lower half of XxHash3 over all before it, seeded with XxHash3 over the row's place
/// </code>
/// The check has the place in it: what was seen of one row says nothing of another.
/// </summary>
public static class ContextToken
{
    private const byte Format = 1;
    private const int HeadLength = 1 + 2;
    private const int OriginLength = 8 + 8;
    private const int CheckLength = 4;

    /// <summary>The most origins that a token names.</summary>
    private const int MostOrigins = 1000;

    /// <summary>Makes a token.</summary>
    /// <param name="seen">What was shown.</param>
    /// <param name="place">Which row: the same bytes for the same row.</param>
    public static string Write(Seen seen, ReadOnlySpan<byte> place)
    {
        var origins = seen.Origins;
        Invariant.Holds(origins.Length <= MostOrigins, "a token names no more origins than its limit");
        var bytes = new byte[HeadLength + (OriginLength * origins.Length) + CheckLength];
        var writer = new SpanWriter(bytes);
        writer.U8(Format);
        writer.U16((ushort)origins.Length);
        foreach (var (origin, number) in origins)
        {
            writer.I64((long)origin);
            writer.I64(number);
        }

        writer.U32(CheckOf(bytes.AsSpan(..^CheckLength), place));
        writer.AssertFull();
        return Base64Url.EncodeToString(bytes);
    }

    /// <summary>Reads a token.</summary>
    /// <param name="token">What somebody sent.</param>
    /// <param name="place">Which row it is sent for.</param>
    /// <returns>What was shown; null when the token is none, or one of another row.</returns>
    public static Seen? Read(string token, ReadOnlySpan<byte> place)
    {
        var longest = HeadLength + (OriginLength * MostOrigins) + CheckLength;
        if (!Base64Url.IsValid(token, out var length) || length < HeadLength + CheckLength || length > longest)
        {
            return null;
        }

        ReadOnlySpan<byte> bytes = Base64Url.DecodeFromChars(token);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[1..]);
        if (bytes[0] != Format
            || bytes.Length != HeadLength + (OriginLength * count) + CheckLength
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes[^CheckLength..]) != CheckOf(bytes[..^CheckLength], place))
        {
            return null;
        }

        var origins = new (ulong Origin, long Number)[count];
        for (var at = 0; at < count; at++)
        {
            var origin = bytes[(HeadLength + (OriginLength * at))..];
            origins[at] = (BinaryPrimitives.ReadUInt64LittleEndian(origin), BinaryPrimitives.ReadInt64LittleEndian(origin[8..]));
        }

        // Anybody can compute the check.
        return origins.All(one => one.Number > 0) && origins.DistinctBy(one => one.Origin).Count() == count ? Seen.Of(origins) : null;
    }

    private static uint CheckOf(ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> place) =>
        (uint)XxHash3.HashToUInt64(bytes, (long)XxHash3.HashToUInt64(place));
}
