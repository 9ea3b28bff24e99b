using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>Maps the keys of a shared table to their homes (the one site that may write each), by key prefix.</summary>
internal sealed class RowHomes
{
    /// <summary>The turn that a new prefix gets. Each move raises it.</summary>
    private const long InitialTurn = 2;

    // Longest prefixes first: the first that matches a key wins.
    private readonly (byte[] Prefix, string Site)[] _homes;
    private readonly HashSet<string> _moved;

    private RowHomes((byte[], string)[] homes, HashSet<string> moved) => (_homes, _moved) = (homes, moved);

    /// <summary>
    /// Reads the homes from a table's stored definition, such as <c>"home":{"eu/":{"site":"berlin"}}</c>; null when it
    /// has none.
    /// </summary>
    public static RowHomes? Read(JsonElement definition) =>
        definition.TryGetProperty("home", out var home)
            ? new RowHomes(
                [
                    .. home.EnumerateObject()
                        .Select(static one =>
                            (Prefix: Encoding.UTF8.GetBytes(one.Name), Site: one.Value.GetProperty("site").GetString()!)
                        )
                        .OrderByDescending(static one => one.Prefix.Length),
                ],
                [.. home.EnumerateObject().Where(static one => RecordsMove(one.Value)).Select(static one => one.Name)]
            )
            : null;

    public bool HasMoved(string prefix) => _moved.Contains(prefix);

    /// <summary>The home of a row, or the homes of all rows with a prefix.</summary>
    public IEnumerable<(string Prefix, string Site)> Of(byte[] key, bool isPrefix) =>
        _homes
            .Where(home => key.AsSpan().StartsWith(home.Prefix))
            .Take(1)
            .Concat(_homes.Where(home => isPrefix && home.Prefix.AsSpan().StartsWith(key)))
            .Select(static home => (Encoding.UTF8.GetString(home.Prefix), home.Site));

    /// <summary>The home of a row; null if no prefix matches.</summary>
    public string? SiteOf(ReadOnlySpan<byte> key)
    {
        foreach (var (prefix, site) in _homes)
        {
            if (key.StartsWith(prefix))
            {
                return site;
            }
        }

        return null;
    }

    private static bool RecordsMove(JsonElement home) =>
        home.TryGetProperty("from", out _)
        || (home.TryGetProperty("turn", out var turn) && turn.GetInt64() > InitialTurn);
}
