using System.Globalization;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Maps the origins (writer ids) in the stamps of row versions to the names of sites. The upper half of an origin is a
/// hash of its site's name.
/// </summary>
public sealed class SiteNames
{
    private readonly List<string> _names = [];
    private string? _localName;

    private SiteNames() { }

    /// <summary>The upper half of each origin of a site.</summary>
    public static ulong HashOf(string site) => XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(site));

    /// <summary>Whether two origins are of sites with the same name.</summary>
    public static bool AreOfOneSite(ulong one, ulong other) => NameHashIn(one) == NameHashIn(other);

    /// <summary>
    /// The origin with which a site writes one table. Mixing in the random id that it drew when it started to share the
    /// table (<paramref name="baseOrigin"/>) gives it a new one each time. The upper half stays.
    /// </summary>
    public static ulong OriginInSharing(ulong origin, ulong baseOrigin) => origin ^ (uint)baseOrigin;

    /// <summary>Reads the sites that may have written a table.</summary>
    public static SiteNames Read(IRowReader rows, string table)
    {
        var found = new SiteNames();
        var revision = rows.Position.Revision;
        foreach (var row in rows.Range(SystemTables.Sites, KeyRange.All, revision))
        {
            // This site's name is in the value of its row. The other sites' names are the keys of their rows.
            var isLocal = row.Key.Span.SequenceEqual(SharedRows.LocalSiteKey);
            using var localRow = isLocal ? JsonDocument.Parse(row.Value) : null;
            var localName = localRow?.RootElement.GetProperty("name").GetString();
            found._localName ??= localName;
            found._names.Add(localName ?? Encoding.UTF8.GetString(row.Key.Span));
        }

        // The table may also name sites that are not linked.
        if (rows.Get(SystemTables.Tables, Encoding.UTF8.GetBytes(table), revision) is { } defined)
        {
            using var definition = JsonDocument.Parse(defined.Value);
            if (definition.RootElement.TryGetProperty("sites", out var sites))
            {
                found._names.AddRange(sites.EnumerateArray().Select(static site => site.GetString()!));
            }
        }

        return found;
    }

    public bool IsLocal(ulong origin) => _localName is not null && NameHashIn(origin) == HashOf(_localName);

    /// <summary>A site's name; the origin in hexadecimal if the site is no longer known.</summary>
    public string Of(ulong origin) =>
        _names.Find(name => NameHashIn(origin) == HashOf(name))
        ?? origin.ToString("x16", NumberFormatInfo.InvariantInfo);

    /// <summary>Reads an origin from the hexadecimal form that it has in JSON.</summary>
    internal static ulong ParseOrigin(string hex) =>
        ulong.Parse(hex, NumberStyles.AllowHexSpecifier, NumberFormatInfo.InvariantInfo);

    private static ulong NameHashIn(ulong origin) => origin >> 32;
}
