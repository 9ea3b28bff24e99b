using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Parses the separately stored lists of <see cref="SiteRow.Copied"/>. Every replicated write reads its site's row, so
/// each site's last list is kept. An unchanged list is then the same instance, which is quick to compare. Thread-safe.
/// </summary>
internal static class CopiedLists
{
    private static readonly ConcurrentDictionary<string, Parsed> _last = new(StringComparer.Ordinal);

    public static ImmutableArray<CopiedTable> Parse(string site, ReadOnlyMemory<byte> json)
    {
        if (_last.TryGetValue(site, out var last) && last.Json.Span.SequenceEqual(json.Span))
        {
            return last.Tables;
        }

        var tables = JsonSerializer.Deserialize(json.Span, SiteJson.Default.CopiedTables);
        _last[site] = new Parsed(json, tables, LocalBasesIn(tables));
        return tables;
    }

    /// <summary>The <see cref="CopiedTable.LocalBase"/> of each table that was copied from a site.</summary>
    public static IReadOnlySet<ulong> LocalBasesOf(SiteRow site) =>
        _last.TryGetValue(site.Name, out var last) && last.Tables == site.Copied
            ? last.LocalBases
            : LocalBasesIn(site.Copied);

    private static HashSet<ulong> LocalBasesIn(ImmutableArray<CopiedTable> tables) =>
        [.. tables.Select(static copy => copy.LocalBase)];

    private sealed record Parsed(
        ReadOnlyMemory<byte> Json,
        ImmutableArray<CopiedTable> Tables,
        HashSet<ulong> LocalBases
    );
}
