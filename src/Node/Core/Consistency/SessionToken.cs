using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// The newest position that a client has seen, sent as <c>Raft-Session</c>. It is opaque to clients, so that it can
/// change. It is 36 characters of base64url over
/// <code>
/// format:u8 (1), cluster id:u64, epoch:u32, revision:i64, check:48 bits
/// </code>
/// all big-endian; the check is the upper part of XxHash3 over what stands before it. It notices damage, not malice.
/// The .NET client alone looks inside: it tells two histories apart by the first 12 or 17 characters.
/// </summary>
/// <param name="ClusterId">The cluster whose history is meant.</param>
/// <param name="Epoch">
/// Which history of that cluster: a restored backup starts another. See <see cref="SessionHistory"/>.
/// </param>
/// <param name="Revision">The last revision that was seen; 0 for none.</param>
public readonly record struct SessionToken(ulong ClusterId, int Epoch, long Revision)
{
    /// <summary>The history that the token belongs to.</summary>
    public History History => new(ClusterId, Epoch);

    private const byte Format = 1;
    private const int ChecksumOffset = 1 + 8 + 4 + 8;
    private const int Length = ChecksumOffset + 6;

    /// <summary>The length of a token, in characters.</summary>
    public const int TextLength = Length / 3 * 4;

    /// <summary>
    /// Parses a token. It accepts only the exact text that <see cref="ToString"/> writes, with a valid checksum.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<char> text, out SessionToken token)
    {
        token = default;
        Span<byte> bytes = stackalloc byte[Length];

        // The decoder would skip white space and padding, so those are rejected first.
        if (
            text.Length != TextLength
            || text.ContainsAny(" \t\r\n=")
            || !Base64Url.IsValid(text)
            || !Base64Url.TryDecodeFromChars(text, bytes, out var written)
            || written != Length
            || bytes[0] != Format
        )
        {
            return false;
        }

        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(bytes[..ChecksumOffset], check);
        var epoch = BinaryPrimitives.ReadInt32BigEndian(bytes[9..]);
        var revision = BinaryPrimitives.ReadInt64BigEndian(bytes[13..]);
        if (!check[..6].SequenceEqual(bytes[ChecksumOffset..]) || epoch < 1 || revision < 0)
        {
            return false;
        }

        token = new SessionToken(BinaryPrimitives.ReadUInt64BigEndian(bytes[1..]), epoch, revision);
        return true;
    }

    /// <inheritdoc/>
    public override string ToString()
    {
        Span<byte> bytes = stackalloc byte[Length];
        bytes[0] = Format;
        BinaryPrimitives.WriteUInt64BigEndian(bytes[1..], ClusterId);
        BinaryPrimitives.WriteInt32BigEndian(bytes[9..], Epoch);
        BinaryPrimitives.WriteInt64BigEndian(bytes[13..], Revision);
        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(bytes[..ChecksumOffset], check);
        check[..6].CopyTo(bytes[ChecksumOffset..]);
        return Base64Url.EncodeToString(bytes);
    }
}
