using System.Security.Cryptography;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>The public keys that a file is encrypted to. The private key of any one of them opens it.</summary>
internal sealed class AgeRecipients
{
    public const int MaxKeys = 16;

    private AgeRecipients(byte[][] keys)
    {
        Keys = keys;
        Fingerprint = Convert.ToHexStringLower(SHA256.HashData([.. keys.SelectMany(key => key)]), 0, 8);
    }

    /// <summary>The X25519 public keys, sorted and without duplicates.</summary>
    public IReadOnlyList<byte[]> Keys { get; }

    /// <summary>Identifies the set of keys. Their order and the comments don't change it.</summary>
    public string Fingerprint { get; }

    /// <summary>Reads a file with one key (<c>age1…</c>) a line.</summary>
    /// <exception cref="AgeKeyFileException">The file can't be read or is invalid.</exception>
    public static AgeRecipients Read(string path) => Parse(AgeKeyFile.Read(path), path);

    /// <summary>Parses a file's text. <paramref name="name"/> is for error messages.</summary>
    /// <exception cref="AgeKeyFileException">A line is no public key, or there are none or too many.</exception>
    public static AgeRecipients Parse(string text, string name)
    {
        var keys = new SortedDictionary<string, byte[]>(StringComparer.Ordinal);
        foreach (var (number, line) in AgeKeyFile.Lines(text))
        {
            if (AgeKeyFile.Decode(line, AgeKeyFile.PublicPrefix) is not { } key || !AgeCrypto.IsUsable(key))
            {
                throw new AgeKeyFileException($"{name}, line {number}: {Explain(line)}");
            }

            keys[Convert.ToHexString(key)] = key;
            if (keys.Count > MaxKeys)
            {
                throw new AgeKeyFileException($"{name}, line {number}: a file may have at most {MaxKeys} keys");
            }
        }

        return keys.Count > 0
            ? new AgeRecipients([.. keys.Values])
            : throw new AgeKeyFileException($"{name} has no public key; `age-keygen -y KEY_FILE` prints one");
    }

    private static string Explain(string line)
    {
        if (line.Contains(AgeKeyFile.PrivatePrefix, StringComparison.OrdinalIgnoreCase))
        {
            return "this is a private key; keep it off the nodes, and give them what `age-keygen -y KEY_FILE` prints";
        }

        return AgeKeyFile.UnsupportedKind(line) is { } kind
            ? $"this is {kind}; only X25519 keys (age1…) are supported"
            : "this is not a valid public key; a key starts with age1 and has 62 characters, so look for a typo";
    }
}
