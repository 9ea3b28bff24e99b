using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>
/// The text at the start of an age file: a version line, a stanza for each recipient, and a MAC. A stanza is a line
/// <c>-&gt; TYPE ARGUMENTS</c> and a body in Base64, which ends with its first line of fewer than 64 characters.
/// </summary>
internal static class AgeHeader
{
    private const string VersionLine = "age-encryption.org/v1";
    private const string MacMarker = "---";
    private const int BodyColumns = 64;

    /// <summary>Creates the header that gives each recipient the file key.</summary>
    public static byte[] Write(byte[] fileKey, AgeRecipients recipients)
    {
        var stanzas = recipients
            .Keys.Select(key => AgeCrypto.Wrap(fileKey, key))
            .Select(stanza => $"-> X25519 {Encode(stanza.Share)}\n{Encode(stanza.WrappedKey)}\n");
        var text = $"{VersionLine}\n{string.Concat(stanzas)}{MacMarker}";
        var mac = AgeCrypto.HeaderMac(fileKey, Encoding.ASCII.GetBytes(text));
        return Encoding.ASCII.GetBytes($"{text} {Encode(mac)}\n");
    }

    /// <summary>Parses and authenticates the header that <paramref name="start"/> starts with.</summary>
    /// <returns>The file key, and the header's length in bytes.</returns>
    /// <exception cref="AgeDamagedException">The header is malformed, incomplete or changed.</exception>
    /// <exception cref="AgeNoKeyException">No identity fits.</exception>
    public static (byte[] FileKey, int Length) Read(ReadOnlySpan<byte> start, string name, AgeIdentities identities)
    {
        var lines = new LineReader(start, name);
        if (lines.Next() != VersionLine)
        {
            throw lines.Error($"the version line is not {VersionLine}");
        }

        byte[]? fileKey = null;
        var line = lines.Next();
        do
        {
            if (ReadStanza(line, ref lines) is var (share, wrappedKey))
            {
                fileKey ??= identities.Unwrap(share, wrappedKey);
            }

            line = lines.Next();
        } while (!line.StartsWith(MacMarker, StringComparison.Ordinal));

        if (
            line.Split(' ') is not [MacMarker, var macText]
            || Decode(macText) is not { Length: AgeCrypto.KeyBytes } mac
        )
        {
            throw lines.Error("the MAC is malformed");
        }

        if (fileKey is null)
        {
            throw new AgeNoKeyException(
                identities.Count == 0
                    ? $"{name} is encrypted; name the file of its private key with --identity"
                    : $"{name} is encrypted, and no key in --identity can decrypt it"
            );
        }

        var authenticated = start[..(lines.Offset - $" {macText}\n".Length)];
        return CryptographicOperations.FixedTimeEquals(mac, AgeCrypto.HeaderMac(fileKey, authenticated))
            ? (fileKey, lines.Offset)
            : throw lines.Error("the MAC does not match");
    }

    /// <summary>Reads a stanza. Returns null for other types than X25519, which a reader must ignore.</summary>
    private static (byte[] Share, byte[] WrappedKey)? ReadStanza(string firstLine, ref LineReader lines)
    {
        var words = firstLine.Split(' ');
        if (words is not ["->", _, ..] || words.Any(word => word.Length == 0 || word.Any(c => c is < '!' or > '~')))
        {
            throw lines.Error("a stanza is expected");
        }

        var body = new List<byte>();
        string line;
        do
        {
            line = lines.Next();
            var bytes = line.Length <= BodyColumns ? Decode(line) : null;
            body.AddRange(bytes ?? throw lines.Error("a line of Base64 is expected"));
        } while (line.Length == BodyColumns);

        if (words[1] != "X25519")
        {
            return null;
        }

        return
            words.Length == 3
            && Decode(words[2]) is { Length: AgeCrypto.KeyBytes } share
            && body.Count == AgeCrypto.FileKeyBytes + AgeCrypto.TagBytes
            && AgeCrypto.IsUsable(share)
            ? (share, [.. body])
            : throw lines.Error("the X25519 stanza is malformed");
    }

    private static string Encode(byte[] bytes) => Convert.ToBase64String(bytes).TrimEnd('=');

    /// <summary>Decodes Base64 without padding. Returns null if the encoding is not canonical.</summary>
    private static byte[]? Decode(string text)
    {
        var bytes = new byte[text.Length];
        var padded = text.PadRight((text.Length + 3) / 4 * 4, '=');
        return Convert.TryFromBase64String(padded, bytes, out var length) && Encode(bytes[..length]) == text
            ? bytes[..length]
            : null;
    }

    private ref struct LineReader(ReadOnlySpan<byte> bytes, string name)
    {
        private readonly ReadOnlySpan<byte> _bytes = bytes;
        private int _number;

        public int Offset { get; private set; }

        public string Next()
        {
            _number++;
            var length = _bytes[Offset..].IndexOf((byte)'\n');
            if (length < 0)
            {
                throw Error("the line is not terminated");
            }

            var line = Encoding.Latin1.GetString(_bytes.Slice(Offset, length));
            Offset += length + 1;
            return line;
        }

        public readonly AgeDamagedException Error(string reason) =>
            new(name, $"line {_number} of its age header: {reason}");
    }
}
