using System.Collections.Immutable;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

internal static class RangeParameters
{
    /// <summary>
    /// The maximum number of rows on a page. Without a limit there are no pages, and all rows are streamed.
    /// </summary>
    public const int MaxPageSize = 100_000;

    /// <summary>The parameters of a request for a range.</summary>
    public static readonly string[] Parameters =
    [
        "prefix",
        "start",
        "end",
        "separator",
        "limit",
        "after",
        "keys",
        "count",
        "order",
        "rev",
    ];

    /// <summary>The parameters of a request for a range of rows that have columns.</summary>
    public static readonly string[] ParametersOfTables = [.. Parameters, "where", "index", "sort", "columns"];

    public const int MaxFilters = 16;

    /// <summary>Reads the query.</summary>
    /// <param name="history">The cluster's history, or null to leave <see cref="Bind"/> to the caller.</param>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(in QueryParameters query, string table, History? history, out RangeQuery range)
    {
        range = RangeQuery.Default;
        var keys = false;
        var count = false;
        var descending = false;
        long? revision = null;
        int? limit = null;
        PageToken? after = null;
        KeyLevel? level = null;
        string? sort = null;
        ImmutableArray<string> columns = [];
        ImmutableArray<Where> filters = [];
        var index = TableNames.HasObjects(table) ? query.Take("index") : null;
        var problem =
            ReadRange(in query, table, out var keyRange, out var prefix)
            ?? ReadLevel(in query, table, prefix?.Length ?? 0, index is not null, out level)
            ?? query.TakeFlag("keys", out keys)
            ?? query.TakeFlag("count", out count)
            ?? ReadOrder(in query, out descending)
            ?? RowsRead.ReadRevision(in query, out revision)
            ?? ReadLimit(in query, out limit)
            ?? ReadAfter(in query, out after)
            ?? ReadFilters(in query, table, out filters)
            ?? ColumnParameters.ReadSort(in query, table, index is not null, out sort)
            ?? ColumnParameters.ReadColumns(in query, table, keys, out columns)
            ?? (index is null ? null : IndexChecks.CheckName(index))
            ?? query.RejectUnknown(TableNames.HasObjects(table) ? ParametersOfTables : Parameters);
        if (problem is not null)
        {
            return problem;
        }

        if (count && level is not null)
        {
            return RejectWithSeparator("count");
        }

        if (count && (limit is not null || after is not null))
        {
            var field = limit is not null ? "limit" : "after";
            return Problem.Malformed(
                field,
                $"{field} can't be combined with count=true, which counts all matching rows"
            );
        }

        range = new RangeQuery
        {
            Table = table,
            Filters = filters,
            Index = index,
            Sort = sort,
            Columns = columns,
            Range = keyRange,
            Level = level,
            Limit = limit,
            After = after,
            KeysOnly = keys,
            CountOnly = count,
            Descending = descending,
            Revision = revision,
        };
        return history is { } known ? Bind(ref range, known) : null;
    }

    /// <summary>Ties a query's page tokens to the cluster's history, and checks the token that it has.</summary>
    public static Problem? Bind(ref RangeQuery range, History history)
    {
        range = range with { History = history };
        return range.After is { } page && !range.Accepts(page)
            ? Problem.Malformed(
                "after",
                "after is a page token of another query: repeat the query that returned it; only limit may differ"
            )
            : null;
    }

    /// <summary>Parses the prefix, and the bounds that narrow it.</summary>
    public static Problem? ReadRange(in QueryParameters query, string table, out KeyRange range) =>
        ReadRange(in query, table, out range, out _);

    private static Problem? ReadRange(in QueryParameters query, string table, out KeyRange range, out byte[]? prefix)
    {
        range = KeyRange.All;
        byte[]? start = null;
        byte[]? end = null;
        var problem =
            query.TakeBound("prefix", out prefix, table)
            ?? query.TakeBound("start", out start, table)
            ?? query.TakeBound("end", out end, table);
        if (problem is not null)
        {
            return problem;
        }

        range = KeyRange.Prefix(prefix).Within(new KeyRange(start, end));
        return start is not null && end is { Length: > 0 } && end.AsSpan().SequenceCompareTo(start) < 0
            ? Problem.Malformed("end", "end must not be before start")
            : null;
    }

    /// <summary>Reads the separator. Call it before the parameters that it excludes are consumed.</summary>
    private static Problem? ReadLevel(
        in QueryParameters query,
        string table,
        int prefixLength,
        bool hasIndex,
        out KeyLevel? level
    )
    {
        level = null;
        if (query.TakeBytes("separator") is not { } separator)
        {
            return null;
        }

        if (separator.Length is 0 or > FieldLimits.MaximumKeyLength)
        {
            return Problem.Malformed("separator", $"separator must have 1 to {FieldLimits.MaximumKeyLength} bytes");
        }

        level = new KeyLevel(prefixLength, separator);
        return hasIndex ? RejectWithSeparator("index")
            : query.Has("where") ? RejectWithSeparator("where")
            : query.Has("sort") ? RejectWithSeparator("sort")
            : Keys.Check("separator", separator, mayBeEmpty: false, table);
    }

    private static Problem RejectWithSeparator(string name) =>
        Problem.Malformed(
            "separator",
            $"separator can't be combined with {name}: it lists folders in key order, and does not read their rows"
        );

    private static Problem? ReadOrder(in QueryParameters query, out bool descending)
    {
        var order = query.Take("order");
        descending = order == "desc";
        return order is null or "asc" or "desc"
            ? null
            : Problem.Malformed("order", $"order must be asc or desc, not '{order}'");
    }

    public static Problem? ReadLimit(in QueryParameters query, out int? limit)
    {
        limit = null;
        if (query.Take("limit") is not { } text)
        {
            return null;
        }

        limit = (int?)Numbers.Read(text, 1, MaxPageSize);
        return limit is null
            ? Problem.Malformed("limit", $"limit must be an integer from 1 to {MaxPageSize}, not '{text}'")
            : null;
    }

    private static Problem? ReadAfter(in QueryParameters query, out PageToken? after)
    {
        after = null;
        if (query.Take("after") is not { } text)
        {
            return null;
        }

        var isValid = PageToken.TryParse(text, out var token);
        after = token;
        return isValid
            ? null
            : Problem.Malformed(
                "after",
                "after is not a valid page token: use the value of 'next' from the previous response"
            );
    }

    private static Problem? ReadFilters(in QueryParameters query, string table, out ImmutableArray<Where> filters)
    {
        filters = [];
        // The rows of kv have no columns, so "where" stays unread, and is rejected as an unknown parameter.
        if (!TableNames.HasObjects(table))
        {
            return null;
        }

        var read = ImmutableArray.CreateBuilder<Where>();
        foreach (var text in query.TakeAll("where"))
        {
            if (Where.Parse(text) is not { } where)
            {
                return Problem.Malformed("where", $"where must have the form {Where.Form}, not '{text}'");
            }

            read.Add(where);
        }

        filters = read.DrainToImmutable();
        return filters.Length <= MaxFilters
            ? null
            : Problem.Malformed("where", $"where is specified more than {MaxFilters} times");
    }
}
