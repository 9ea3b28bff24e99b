using System.IO.Hashing;
using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// Converts table names and content types from UTF-8 to strings, through a small cache. Few names are in use, so most
/// calls allocate nothing.
/// </summary>
internal static class Names
{
    private static readonly CachedName?[] Recent = new CachedName?[64];

    /// <summary>The name; null for an empty one.</summary>
    public static string? OrNull(ReadOnlySpan<byte> utf8) => utf8.IsEmpty ? null : Of(utf8);

    public static string Of(ReadOnlySpan<byte> utf8)
    {
        // A slot is replaced atomically, so a race at worst creates the same string twice.
        ref var slot = ref Recent[XxHash3.HashToUInt64(utf8) % (ulong)Recent.Length];
        var cached = Volatile.Read(ref slot);
        if (cached is null || !utf8.SequenceEqual(cached.Utf8))
        {
            cached = new CachedName(utf8.ToArray(), Encoding.UTF8.GetString(utf8));
            Volatile.Write(ref slot, cached);
        }

        return cached.Name;
    }

    private sealed record CachedName(byte[] Utf8, string Name);
}
