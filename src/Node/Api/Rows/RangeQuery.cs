using System.Collections.Immutable;
using System.Globalization;
using System.IO.Hashing;
using System.Text;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A request for a range of rows: which rows it selects, and how they are returned.</summary>
internal sealed record RangeQuery
{
    public static RangeQuery Default { get; } = new();

    public string Table { get; init; } = TableNames.KeyValue;

    public ImmutableArray<Where> Filters { get; init; } = [];

    /// <summary>The index whose order the rows have; null for the order of their keys.</summary>
    public string? Index { get; init; }

    /// <summary>The column that the rows are sorted by; null for none. It excludes <see cref="Index"/>.</summary>
    public string? Sort { get; init; }

    /// <summary>The columns to return; empty for whole rows.</summary>
    public ImmutableArray<string> Columns { get; init; } = [];

    /// <summary>The complete range of keys, over all pages.</summary>
    public KeyRange Range { get; init; }

    /// <summary>The level whose folders replace their rows; null to list every row.</summary>
    public KeyLevel? Level { get; init; }

    /// <summary>The maximum number of rows in the response; null for all.</summary>
    public int? Limit { get; init; }

    /// <summary>Where the page before this one ended; null for the first page.</summary>
    public PageToken? After { get; init; }

    public bool KeysOnly { get; init; }

    public bool CountOnly { get; init; }

    public bool Descending { get; init; }

    /// <summary>The requested revision; null for the newest.</summary>
    public long? Revision { get; init; }

    /// <summary>The cluster's history, to which page tokens are tied.</summary>
    public History History { get; init; }

    /// <summary>
    /// The hash that a page token is bound to. Queries with the same hash return the same rows in the same order and
    /// form. The lengths in it keep adjacent texts from running together.
    /// </summary>
    public ulong Hash
    {
        get
        {
            var text = new StringBuilder(128);
            var culture = CultureInfo.InvariantCulture;
            if (Table != TableNames.KeyValue)
            {
                text.Append(culture, $"{Table}{(Index is null ? "" : ":")}{Index}/{Filters.Length}/");
            }

            foreach (var (column, comparison, operand) in Filters)
            {
                text.Append(culture, $"{column.Length}/{operand.Length}/{comparison}/{column}{operand}");
            }

            if (Sort is not null)
            {
                text.Append(culture, $"sort{Sort.Length}/{Sort}");
            }

            foreach (var column in Columns)
            {
                text.Append(culture, $"column{column.Length}/{column}");
            }

            if (Level is { } level)
            {
                text.Append(culture, $"{level.PrefixLength}:{Convert.ToHexString(level.Separator.Span)}/");
            }

            text.Append(culture, $"{History.ClusterId:x16}/{History.Epoch}/{KeysOnly}/{Descending}/{Revision}/");
            text.Append(culture, $"{Range.Start.Length}/");
            return XxHash3.HashToUInt64([
                .. Encoding.UTF8.GetBytes(text.ToString()),
                .. Range.Start.Span,
                .. Range.End.Span,
            ]);
        }
    }

    /// <summary>The keys from <see cref="After"/> on.</summary>
    public KeyRange Rest => After is { } page ? Continue(page.Key) : Range;

    /// <summary>
    /// The keys after <paramref name="key"/> and its folder, in the query's order. Only <see cref="Range"/> was
    /// authorized, and the key may come from a client, so the result never leaves that range.
    /// </summary>
    public KeyRange Continue(ReadOnlyMemory<byte> key)
    {
        if (Level?.After(key, Range, Descending) is { } afterFolder)
        {
            return afterFolder;
        }

        // A key followed by a zero byte is the lowest key after it.
        return Descending
            ? Range with
            {
                End = Range.Clamp(key),
            }
            : Range with
            {
                Start = Range.Clamp((byte[])[.. key.Span, 0]),
            };
    }

    /// <summary>Rejects a name in <see cref="Sort"/> or <see cref="Columns"/> that the table does not have.</summary>
    public Problem? CheckColumns(TableDefinition definition)
    {
        var problem = Sort switch
        {
            null => null,
            // A table without columns accepts any name, and would return its rows in the order of the keys.
            ['-', ..] when definition.Find(Sort) is null => Problem.Malformed(
                "sort",
                "sort takes a column's name without a minus sign; for descending order, add order=desc"
            ),
            _ => Check("sort", Sort),
        };
        foreach (var column in Columns)
        {
            problem ??= Check("columns", column);
        }

        return problem;

        Problem? Check(string field, string name) =>
            RowField.Locate(name, definition) is null && definition.UnknownColumn(name) is var fault
                ? Problem.Malformed(field, $"{field}: {fault.Path} {fault.Detail}")
                : null;
    }

    /// <summary>
    /// Whether a token can come from this query: it has the query's hash, and its key is in the range. A token has only
    /// the beginning of a very long key, and that beginning may sort before the range's start. With an index, the token
    /// may have an entry's key instead.
    /// </summary>
    public bool Accepts(PageToken page) =>
        page.Query == Hash
        && (
            Index is not null
            || Range.Contains(page.Key.Span)
            || (page.IsShortened && Range.Start.Span.StartsWith(page.Key.Span))
        );
}
