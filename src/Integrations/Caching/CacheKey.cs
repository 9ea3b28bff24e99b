using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// Derives the row keys of a cache entry. All start with the instance name, so a token limited to that prefix covers
/// them. The keys that this type generates continue with a tilde, as in <c>app:~key/HASH</c>. A caller's key that
/// starts with a tilde is hashed too, so that it can't collide with them.
/// </summary>
internal readonly record struct CacheKey(string Instance, string Key)
{
    /// <summary>The maximum length of a row key, in bytes of UTF-8.</summary>
    private const int MaxLength = 1024;

    /// <summary>
    /// The maximum length of an instance name in characters, which leaves space for a hash and a chunk's id.
    /// </summary>
    private const int MaxInstanceLength = 256;

    /// <summary>The entry's row key: the key itself, or its hash if it is not a valid table key.</summary>
    internal string Row => Key is not ['~', ..] && IsPlain(FullKey) ? FullKey : $"{InstancePrefix}~key/{Hash(FullKey)}";

    /// <summary>The key prefix of the chunks of the entry's large values.</summary>
    internal string ChunkPrefix => $"{InstancePrefix}~part/{Hash(FullKey)}/";

    private string FullKey { get; } = Instance + Key;

    /// <summary>The start of generated keys: the instance name, or nothing if a row key can't start with it.</summary>
    private string InstancePrefix => Instance.Length <= MaxInstanceLength && IsPlain(Instance) ? Instance : "";

    /// <summary>
    /// Whether a text can be a row key as it is: it is not empty or too long, does not start with a tilde, and has no
    /// control characters or surrogates.
    /// </summary>
    private static bool IsPlain(string key) =>
        key is [not '~', ..]
        && !key.AsSpan().ContainsAnyInRange('\0', '\u001f')
        && !key.AsSpan().ContainsAnyInRange('\ud800', '\udfff')
        && Encoding.UTF8.GetByteCount(key) <= MaxLength;

    /// <summary>
    /// Hashes the UTF-16 bytes, because UTF-8 would map all unpaired surrogates to the same character.
    /// </summary>
    private static string Hash(string key) =>
        Convert.ToHexStringLower(SHA256.HashData(MemoryMarshal.AsBytes(key.AsSpan())));
}
