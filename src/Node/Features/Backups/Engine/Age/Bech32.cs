namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>Decodes Bech32 (BIP 173), the text form of age's keys.</summary>
internal static class Bech32
{
    private const string Alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    private const int ChecksumLength = 6;

    private static ReadOnlySpan<uint> Generator => [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];

    /// <summary>Decodes text that is all in lower case or all in upper case.</summary>
    /// <param name="text">The prefix, the separator <c>1</c>, the data and the checksum.</param>
    /// <param name="prefix">The expected prefix, in lower case.</param>
    /// <returns>Null if the prefix, a character, the padding or the checksum is wrong.</returns>
    public static byte[]? Decode(string text, string prefix)
    {
        var mixedCase = text.Any(char.IsAsciiLetterLower) && text.Any(char.IsAsciiLetterUpper);
        var lower = text.ToLowerInvariant();
        if (mixedCase || !text.All(char.IsAscii) || !lower.StartsWith(prefix + "1", StringComparison.Ordinal))
        {
            return null;
        }

        int[] values = [.. lower.Skip(prefix.Length + 1).Select(c => Alphabet.IndexOf(c, StringComparison.Ordinal))];
        if (values.Length < ChecksumLength || values.Contains(-1))
        {
            return null;
        }

        int[] checkedValues = [.. prefix.Select(c => c >> 5), 0, .. prefix.Select(c => c & 31), .. values];
        return Checksum(checkedValues) == 1 ? ToBytes(values.AsSpan(..^ChecksumLength)) : null;
    }

    private static uint Checksum(int[] values)
    {
        var sum = 1u;
        foreach (var value in values)
        {
            var top = sum >> 25;
            sum = ((sum & 0x1ffffff) << 5) ^ (uint)value;
            for (var bit = 0; bit < Generator.Length; bit++)
            {
                sum ^= ((top >> bit) & 1) * Generator[bit];
            }
        }

        return sum;
    }

    /// <summary>Regroups values of five bits into bytes. At most four bits may be left, and they must be 0.</summary>
    private static byte[]? ToBytes(ReadOnlySpan<int> values)
    {
        var bytes = new List<byte>();
        var pending = 0;
        var bits = 0;
        foreach (var value in values)
        {
            pending = (pending << 5) | value;
            bits += 5;
            if (bits >= 8)
            {
                bits -= 8;
                bytes.Add((byte)(pending >> bits));
                pending &= (1 << bits) - 1;
            }
        }

        return bits < 5 && pending == 0 ? [.. bytes] : null;
    }
}
