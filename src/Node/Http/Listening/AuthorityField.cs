using System.Text;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Finds a literal <c>:authority</c> in an HTTP/2 header block. It is a minimal HPACK decoder (RFC 7541) for
/// <see cref="AuthorityReader"/>, which removes the <c>http://</c> that some etcd clients put into that field.
/// </summary>
internal static class AuthorityField
{
    /// <summary>The index of <c>:authority</c> in HPACK's static table.</summary>
    private const int AuthorityIndex = 1;

    /// <summary>
    /// The longest Huffman code that is decoded, in bits. No character of an address has a longer one.
    /// </summary>
    private const int MaxCodeLength = 13;

    /// <summary>
    /// The characters of the Huffman codes, in the order of their codes: 10 of five bits, 26 of six, 32 of seven, 6 of
    /// eight, 5 of ten, 3 of eleven, 2 of twelve, and 6 of thirteen.
    /// </summary>
    private const string Symbols =
        "012aceiost %-./3456789=A_bdfghlmnpru:BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz&*,;XZ!\"()?'+|#>\0$@[]~";

    /// <summary>Finds the field in a header block.</summary>
    /// <returns>
    /// The position of its value including the length prefix, and the value; null when it is missing, or has characters
    /// that no address has.
    /// </returns>
    public static (Range At, string Value)? Find(ReadOnlySpan<byte> block)
    {
        for (var at = 0; at < block.Length; )
        {
            // The top bits of an entry's first byte give its kind. The remaining bits start a number, such as an index.
            var (numberBits, hasText) = block[at] switch
            {
                >= 0x80 => (7, false), // A field from a table, by its index.
                >= 0x40 => (6, true), // A literal field that is added to the table.
                >= 0x20 => (5, false), // A new size for the table.
                _ => (4, true), // A literal field that is not added.
            };
            if (!TryReadNumber(block, ref at, numberBits, out var index))
            {
                return null;
            }

            if (!hasText)
            {
                continue;
            }

            // With index 0, the field's name follows as text. Skip it.
            if (index == 0 && !TryReadText(block, ref at, out _, out _))
            {
                return null;
            }

            var begin = at;
            if (!TryReadText(block, ref at, out var isHuffman, out var text))
            {
                return null;
            }

            if (index == AuthorityIndex)
            {
                var value = isHuffman ? Decode(text) : Encoding.ASCII.GetString(text);
                return value is null ? null : (begin..at, value);
            }
        }

        return null;
    }

    // Reads an HPACK integer with a prefix of the given number of bits.
    private static bool TryReadNumber(ReadOnlySpan<byte> block, ref int at, int bits, out int number)
    {
        number = 0;
        if (at >= block.Length)
        {
            return false;
        }

        var prefixMax = (1 << bits) - 1;
        number = block[at++] & prefixMax;
        // A prefix with all bits set means that more bytes follow. The last one has its top bit clear.
        for (var shift = 0; number >= prefixMax; shift += 7)
        {
            // Three further bytes, of 7 bits each, are accepted. A longer number could overflow.
            if (at >= block.Length || shift > 14)
            {
                return false;
            }

            var next = block[at++];
            number += (next & 0x7f) << shift;
            if (next < 0x80)
            {
                break;
            }
        }

        return true;
    }

    /// <summary>
    /// Reads an HPACK string: one bit that says whether it is Huffman-coded, its length, and its bytes.
    /// </summary>
    private static bool TryReadText(
        ReadOnlySpan<byte> block,
        ref int at,
        out bool isHuffman,
        out ReadOnlySpan<byte> text
    )
    {
        isHuffman = at < block.Length && block[at] >= 0x80;
        text = default;
        if (!TryReadNumber(block, ref at, bits: 7, out var length) || length > block.Length - at)
        {
            return false;
        }

        text = block.Slice(at, length);
        at += length;
        return true;
    }

    /// <summary>
    /// Decodes Huffman-coded text bit by bit; null if it has a character that is not in <see cref="Symbols"/>.
    /// </summary>
    private static string? Decode(ReadOnlySpan<byte> coded)
    {
        var text = new StringBuilder(coded.Length * 8 / 5);
        var code = 0;
        var length = 0;
        for (var bit = 0; bit < coded.Length * 8; bit++)
        {
            code = (code << 1) | ((coded[bit >> 3] >> (7 - (bit & 7))) & 1);
            length++;
            // Codes of one length are consecutive numbers. So subtract the first code of this length, and add the index
            // of its first symbol. -1 means that the code is not complete yet.
            var symbol = length switch
            {
                5 when code < 10 => code,
                6 when code < 46 => code - 20 + 10,
                7 when code < 124 => code - 92 + 36,
                8 when code < 254 => code - 248 + 68,
                10 when code < 1021 => code - 1016 + 74,
                11 when code < 2045 => code - 2042 + 79,
                12 when code < 4092 => code - 4090 + 82,
                13 when code < 8190 => code - 8184 + 84,
                _ => -1,
            };
            if (symbol >= 0)
            {
                text.Append(Symbols[symbol]);
                code = 0;
                length = 0;
            }
            else if (length >= MaxCodeLength)
            {
                return null;
            }
        }

        return text.ToString();
    }
}
