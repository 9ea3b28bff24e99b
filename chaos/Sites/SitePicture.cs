using System.Text.Json;

namespace RaftCluster.Chaos.Sites;

/// <summary>A row, a conflicting version or a map member, as a site returns it.</summary>
/// <param name="Table">The table.</param>
/// <param name="Key">The key.</param>
/// <param name="State"><c>row</c>, <c>open</c> or <c>lost</c>; <c>mark</c> for a member of the map.</param>
/// <param name="Id">The value; 0 for a delete.</param>
/// <param name="Revision">A row's revision at that site.</param>
/// <param name="Version">How often the row was written there.</param>
internal sealed record Shown(string Table, string Key, string State, int Id, long Revision = 0, long Version = 0)
{
    /// <summary>The part that all sites must agree on.</summary>
    public override string ToString() => $"{Table}/{Key} {State} {Id}";
}

/// <summary>All rows and conflicts of a site, as a client reads them.</summary>
internal sealed record SitePicture(string Site, IReadOnlyList<Shown> Values)
{
    public static async Task<SitePicture> ReadAsync(Site site)
    {
        var values = new List<Shown>();
        foreach (var table in SiteLoad.Tables)
        {
            await foreach (var (key, row) in PagesAsync(site, $"/v1/tables/{table}/rows?limit=1000", "after"))
            {
                values.Add(
                    new Shown(
                        table,
                        key,
                        "row",
                        SiteLoad.IdOf(row),
                        row.GetProperty("revision").GetInt64(),
                        row.GetProperty("version").GetInt64()
                    )
                );
                if (row.GetProperty("value").TryGetProperty("marks", out var marks))
                {
                    values.AddRange(marks.EnumerateObject().Select(mark => new Shown(table, mark.Name, "mark", 0)));
                }
            }

            await foreach (var (key, conflict) in PagesAsync(site, $"/v1/conflicts?table={table}", "start"))
            {
                values.AddRange(
                    conflict
                        .GetProperty("versions")
                        .EnumerateArray()
                        .Select(one => new Shown(table, key, one.GetProperty("state").GetString()!, SiteLoad.IdOf(one)))
                );
            }
        }

        return new SitePicture(site.Name, values);
    }

    private static async IAsyncEnumerable<(string Key, JsonElement Item)> PagesAsync(
        Site site,
        string target,
        string parameter
    )
    {
        for (var rest = ""; rest is not null; )
        {
            var page = await site.InsistAsync("GET", target + rest);
            foreach (var item in page.GetProperty("items").EnumerateArray())
            {
                yield return (item.GetProperty("key").GetString()!, item);
            }

            rest =
                page.TryGetProperty("next", out var next) && next.GetString() is { } place
                    ? $"&{parameter}={Uri.EscapeDataString(place)}"
                    : null;
        }
    }
}
