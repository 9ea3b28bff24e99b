namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>The private keys that are tried on an encrypted file.</summary>
internal sealed class AgeIdentities
{
    private readonly (byte[] Private, byte[] Public)[] _keys;

    private AgeIdentities(IEnumerable<byte[]> keys) => _keys = [.. keys.Select(key => (key, AgeCrypto.PublicKey(key)))];

    /// <summary>No keys: only clear files can be read.</summary>
    public static AgeIdentities None { get; } = new([]);

    public int Count => _keys.Length;

    /// <summary>Reads files as <c>age-keygen</c> writes them. Each may have several keys.</summary>
    /// <exception cref="AgeKeyFileException">A file can't be read or is invalid.</exception>
    public static AgeIdentities Read(IEnumerable<string> paths) =>
        new(paths.SelectMany(path => ParseKeys(AgeKeyFile.Read(path), path)));

    /// <summary>Parses one file's text. <paramref name="name"/> is for error messages.</summary>
    /// <exception cref="AgeKeyFileException">A line is no private key, or there is none.</exception>
    public static AgeIdentities Parse(string text, string name) => new(ParseKeys(text, name));

    /// <summary>Decrypts the file key of a stanza. Returns null if the stanza is for none of these keys.</summary>
    public byte[]? Unwrap(byte[] share, byte[] wrappedKey) =>
        _keys
            .Select(key => AgeCrypto.Unwrap(share, wrappedKey, key.Private, key.Public))
            .FirstOrDefault(fileKey => fileKey is not null);

    private static List<byte[]> ParseKeys(string text, string name)
    {
        var keys = AgeKeyFile
            .Lines(text)
            .Select(line =>
                AgeKeyFile.Decode(line.Text, AgeKeyFile.PrivatePrefix)
                ?? throw new AgeKeyFileException($"{name}, line {line.Number}: {Explain(line.Text)}")
            )
            .ToList();
        return keys.Count > 0 ? keys : throw new AgeKeyFileException($"{name} has no private key");
    }

    private static string Explain(string line)
    {
        if (AgeKeyFile.Decode(line, AgeKeyFile.PublicPrefix) is not null)
        {
            return "this is a public key; decrypting needs the file that `age-keygen` wrote";
        }

        return AgeKeyFile.UnsupportedKind(line) is { } kind
            ? $"this is {kind}; only X25519 keys (AGE-SECRET-KEY-1…) are supported"
            : "this is not a valid private key; a key starts with AGE-SECRET-KEY-1 and has 74 characters";
    }
}
