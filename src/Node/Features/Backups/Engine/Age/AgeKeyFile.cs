using System.Security.Cryptography;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>What files of public and of private keys have in common: one key a line, and <c>#</c> comments.</summary>
internal static class AgeKeyFile
{
    /// <summary>The Bech32 prefix of a public key.</summary>
    public const string PublicPrefix = "age";

    /// <summary>The Bech32 prefix of a private key, which age writes in upper case.</summary>
    public const string PrivatePrefix = "age-secret-key-";

    /// <summary>Reads a file in any encoding that editors save.</summary>
    /// <exception cref="AgeKeyFileException">The file can't be read, or this system lacks age's cipher.</exception>
    public static string Read(string path)
    {
        try
        {
            var text = TextFile.Read(path);
            return ChaCha20Poly1305.IsSupported
                ? text
                : throw new AgeKeyFileException($"{path} can't be used: this system has no ChaCha20-Poly1305");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The system's message repeats the path, and people paste a key where its file's name belongs.
            throw new AgeKeyFileException(
                path.Contains(PrivatePrefix + "1", StringComparison.OrdinalIgnoreCase)
                    ? "a private key was given where the name of a file is expected"
                    : $"{path} can't be read: {error.Message}"
            );
        }
    }

    /// <summary>Lists the lines that are neither empty nor comments. The first line has the number 1.</summary>
    public static IEnumerable<(int Number, string Text)> Lines(string text) =>
        text.ReplaceLineEndings("\n")
            .Split('\n')
            .Select((line, index) => (Number: index + 1, Text: line.Split('#')[0].Trim()))
            .Where(line => line.Text.Length > 0);

    /// <summary>Decodes a key with the given prefix, or returns null.</summary>
    public static byte[]? Decode(string line, string prefix) =>
        Bech32.Decode(line, prefix) is { Length: AgeCrypto.KeyBytes } key ? key : null;

    /// <summary>Names a kind of key that the program age knows and the node does not, or returns null.</summary>
    public static string? UnsupportedKind(string line)
    {
        bool Has(string part) => line.Contains(part, StringComparison.OrdinalIgnoreCase);
        bool Starts(string prefix) => line.StartsWith(prefix, StringComparison.OrdinalIgnoreCase);

        if (Starts("ssh-") || Starts("ecdsa-") || Starts("sk-") || Has("PRIVATE KEY-----"))
        {
            return "an SSH key";
        }

        if (Starts("age1pq1") || Starts("AGE-SECRET-KEY-PQ-"))
        {
            return "a post-quantum key";
        }

        if (Starts("age-encryption.org/") || Starts("-----BEGIN AGE"))
        {
            return "an encrypted file";
        }

        // A plugin's recipient is age1NAME1DATA. One mistyped 1 in an ordinary key looks similar, but has no checksum.
        var separator = line.LastIndexOf('1');
        var isPluginRecipient =
            Starts("age1") && separator > 3 && Bech32.Decode(line, line[..separator].ToLowerInvariant()) is not null;
        return isPluginRecipient || Starts("AGE-PLUGIN-") ? "an age plugin key" : null;
    }
}
