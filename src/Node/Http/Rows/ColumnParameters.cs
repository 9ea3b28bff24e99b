using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>Reads <c>sort</c> and <c>columns</c>, the parameters of a list that name columns.</summary>
internal static class ColumnParameters
{
    public static Problem? ReadSort(in QueryParameters query, string table, bool hasIndex, out string? sort)
    {
        sort = query.Take("sort");
        return sort switch
        {
            null => null,
            _ when !TableNames.HasObjects(table) => NoColumns("sort"),
            "" => Problem.Malformed("sort", "sort must name a column; leave it out to sort by key"),
            _ when hasIndex => Problem.Malformed(
                "sort",
                "sort can't be combined with index, which has its own order; sort finds a fitting index by itself"
            ),
            _ => null,
        };
    }

    /// <summary>Reads names with commas between them, or a JSON array, which can hold any name.</summary>
    public static Problem? ReadColumns(
        in QueryParameters query,
        string table,
        bool keysOnly,
        out ImmutableArray<string> columns
    )
    {
        columns = [];
        if (query.Take("columns") is not { } text)
        {
            return null;
        }

        if (!TableNames.HasObjects(table))
        {
            return NoColumns("columns");
        }

        columns = text.StartsWith('[') ? NamesInJson(text) : [.. text.Split(',', StringSplitOptions.TrimEntries)];
        if (columns.IsEmpty || columns.Contains(""))
        {
            return Problem.Malformed(
                "columns",
                $"columns must be names with commas between them, or a JSON array of names, not '{text}'"
            );
        }

        return keysOnly
            ? Problem.Malformed("columns", "columns can't be combined with keys=true, which returns no values")
            : null;
    }

    /// <summary>Empty if the text is not an array of strings.</summary>
    private static ImmutableArray<string> NamesInJson(string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        if (StrictJson.Check(bytes) is not null)
        {
            return [];
        }

        using var json = JsonDocument.Parse(bytes, StrictJson.Options);
        var names = json.RootElement.EnumerateArray().ToList();
        return names.TrueForAll(static name => name.ValueKind == JsonValueKind.String)
            ? [.. names.Select(static name => name.GetString()!)]
            : [];
    }

    private static Problem NoColumns(string field) =>
        Problem.Malformed(field, $"{field} applies only to tables of JSON rows: the values of kv have no columns");
}
