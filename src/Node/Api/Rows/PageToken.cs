using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The token that continues a list on its next page: <c>next</c> in a response, and <c>after</c> in a request. It pins
/// the revision, so that all pages show the same state, and is valid only for its own query.
/// </summary>
/// <remarks>
/// Its text is the base64url of these fields, with their lengths in bytes:
/// <code>
/// format 1: format (1) | revision (8) | query (8) | key                                      | checksum (6)
/// format 2: format (1) | revision (8) | query (8) | key's hash (16) | key's beginning (1000) | checksum (6)
/// </code>
/// Format 2 is for keys of more than 1,024 bytes, which do not fit into a URL. Formats 3 and 4 are the same, with the
/// timeline (8) after the query. Numbers are big-endian. The checksum is the upper part of the XxHash3 of the bytes
/// before it.
/// </remarks>
/// <param name="Revision">The revision that every page shows.</param>
/// <param name="Key">The last key of the page.</param>
/// <param name="Timeline">
/// The random id of the leader's term that made the revision, which reveals if the revision was lost in a rollback and
/// used again; 0 if the token names none.
/// </param>
internal readonly record struct PageToken(long Revision, ulong Query, ReadOnlyMemory<byte> Key, ulong Timeline = 0)
{
    private const byte Format = 1;
    private const byte FormatOfLongKeys = 2;
    private const byte AddedForTimeline = 2;
    private const int RevisionOffset = 1;
    private const int QueryOffset = RevisionOffset + sizeof(long);
    private const int TimelineOffset = QueryOffset + sizeof(ulong);
    private const int ChecksumLength = 6;
    private const int ShortenedKeyLength = 1000;
    private const int MaxLength = TimelineOffset + sizeof(ulong) + FieldLimits.MaximumKeyLength + ChecksumLength;

    /// <summary>The hash of the key, when <see cref="Key"/> is only its beginning; null otherwise.</summary>
    public Hash128? KeyHash { get; private init; }

    /// <summary>Whether <see cref="Key"/> is only the beginning of the key.</summary>
    public bool IsShortened => KeyHash is not null;

    /// <summary>
    /// Restores the complete key of a shortened token by searching the rows. Returns the token unchanged if it is not
    /// shortened, or if no row matches.
    /// </summary>
    public PageToken Complete(IRowReader rows, string table)
    {
        if (KeyHash is not { } hash)
        {
            return this;
        }

        foreach (var row in rows.Range(table, KeyRange.Prefix(Key), Revision))
        {
            if (row.Key.Length > FieldLimits.MaximumKeyLength && HashOf(row.Key.Span) == hash)
            {
                return new PageToken(Revision, Query, row.Key, Timeline);
            }
        }

        return this;
    }

    /// <summary>Reads a token strictly.</summary>
    public static bool TryParse(string text, out PageToken token)
    {
        token = default;
        Span<byte> bytes = stackalloc byte[MaxLength + 3];
        if (
            !IsStrictBase64Url(text)
            || !Base64Url.TryDecodeFromChars(text, bytes, out var length)
            || !HasLengthOfItsFormat(bytes[..length])
        )
        {
            return false;
        }

        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(bytes[..(length - ChecksumLength)], check);
        if (!check[..ChecksumLength].SequenceEqual(bytes[(length - ChecksumLength)..length]))
        {
            return false;
        }

        var isShortened = bytes[0] is FormatOfLongKeys or FormatOfLongKeys + AddedForTimeline;
        var header = HeaderLengthOf(bytes[0]);
        token = new PageToken(
            BinaryPrimitives.ReadInt64BigEndian(bytes[RevisionOffset..]),
            BinaryPrimitives.ReadUInt64BigEndian(bytes[QueryOffset..]),
            bytes[(isShortened ? header + Hash128.Length : header)..(length - ChecksumLength)].ToArray(),
            header > TimelineOffset ? BinaryPrimitives.ReadUInt64BigEndian(bytes[TimelineOffset..]) : 0
        )
        {
            KeyHash = isShortened ? Hash128.Read(bytes[header..]) : null,
        };
        // Only the canonical text of a token is valid.
        return token.Revision >= 0 && token.ToString() == text;
    }

    /// <summary>The decoder by itself would accept white space and padding.</summary>
    private static bool IsStrictBase64Url(string text) =>
        text.Length <= Base64Url.GetEncodedLength(MaxLength)
        && !text.AsSpan().ContainsAny(" \t\r\n=")
        && Base64Url.IsValid(text);

    /// <summary>Whether the format is known, and the token has a key. A shortened key has a fixed length.</summary>
    private static bool HasLengthOfItsFormat(ReadOnlySpan<byte> token) =>
        token switch
        {
            [Format or Format + AddedForTimeline, ..] => token.Length > HeaderLengthOf(token[0]) + ChecksumLength,
            [FormatOfLongKeys or FormatOfLongKeys + AddedForTimeline, ..] => token.Length
                == HeaderLengthOf(token[0]) + Hash128.Length + ShortenedKeyLength + ChecksumLength,
            _ => false,
        };

    private static int HeaderLengthOf(byte format) => TimelineOffset + (format > FormatOfLongKeys ? sizeof(ulong) : 0);

    private static Hash128 HashOf(ReadOnlySpan<byte> key)
    {
        Span<byte> hash = stackalloc byte[Hash128.Length];
        XxHash128.Hash(key, hash);
        return Hash128.Read(hash);
    }

    public override string ToString()
    {
        var isLong = IsShortened || Key.Length > FieldLimits.MaximumKeyLength;
        var key = isLong ? Key[..ShortenedKeyLength] : Key;
        var format = (byte)((isLong ? FormatOfLongKeys : Format) + (Timeline == 0 ? 0 : AddedForTimeline));
        var header = HeaderLengthOf(format);
        Span<byte> bytes = stackalloc byte[header + (isLong ? Hash128.Length : 0) + key.Length + ChecksumLength];
        bytes[0] = format;
        BinaryPrimitives.WriteInt64BigEndian(bytes[RevisionOffset..], Revision);
        BinaryPrimitives.WriteUInt64BigEndian(bytes[QueryOffset..], Query);
        if (Timeline != 0)
        {
            BinaryPrimitives.WriteUInt64BigEndian(bytes[TimelineOffset..], Timeline);
        }

        if (isLong)
        {
            (KeyHash ?? HashOf(Key.Span)).Write(bytes[header..]);
        }

        key.Span.CopyTo(bytes[^(key.Length + ChecksumLength)..]);
        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(bytes[..^ChecksumLength], check);
        check[..ChecksumLength].CopyTo(bytes[^ChecksumLength..]);
        return Base64Url.EncodeToString(bytes);
    }
}
