using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>A <see cref="RangeQuery"/> as path and query.</summary>
internal static class RangeTarget
{
    /// <summary>The maximum number of rows that a node returns in one page.</summary>
    private const long MaxPageLength = 100_000;

    /// <summary>
    /// The target for one page of rows. <paramref name="after"/> continues a listing; null starts it.
    /// </summary>
    internal static string Page(string path, RangeQuery query, string? after, long? revision)
    {
        var target = Rows(path, query, revision);
        // PageSize limits one page, and Limit the whole listing. With neither, the node chooses the size.
        var limit = (query.PageSize, query.Limit) switch
        {
            ({ } size, { } max) => Math.Min(size, max),
            ({ } size, null) => size,
            (null, { } max) => Math.Min(max, MaxPageLength),
            (null, null) => (long?)null,
        };
        Add(target, "limit", limit);
        Add(target, "keys", query.KeysOnly);
        Add(target, "sort", query.Sort);
        if (!query.Columns.IsDefaultOrEmpty)
        {
            // As JSON, a name may have commas.
            var names = query.Columns.Select(static name => (JsonNode?)name).ToArray();
            Add(target, "columns", new JsonArray(names).ToJsonString());
        }

        Add(target, "after", after);
        return target.ToString();
    }

    internal static string Count(string path, RangeQuery query, long? revision)
    {
        var target = Rows(path, query, revision);
        Add(target, "count", value: true);
        return target.ToString();
    }

    private static StringBuilder Rows(string path, RangeQuery query, long? revision)
    {
        var target = new StringBuilder(path);
        Add(target, "prefix", query.Prefix);
        Add(target, "start", query.Start);
        Add(target, "end", query.End);
        Add(target, "separator", query.Separator);
        Add(target, "index", query.Index);
        foreach (var filter in query.Where.IsDefault ? [] : query.Where)
        {
            Add(target, "where", filter.ToString());
        }

        Add(target, "rev", revision);
        if (query.Descending)
        {
            Add(target, "order", "desc");
        }

        return target;
    }

    private static void Add(StringBuilder target, string name, bool value)
    {
        if (value)
        {
            Add(target, name, "true");
        }
    }

    private static void Add(StringBuilder target, string name, long? value) =>
        Add(target, name, value?.ToString(CultureInfo.InvariantCulture));

    private static void Add(StringBuilder target, string name, string? value)
    {
        if (value is not null)
        {
            _ = target
                .Append(target.ToString().Contains('?', StringComparison.Ordinal) ? '&' : '?')
                .Append(name)
                .Append('=')
                .Append(KeyText.Escape(value));
        }
    }
}
