using System.Collections.Immutable;

namespace RaftCluster.Client;

/// <summary>Which rows to list: those with a prefix, those from a start up to an end, or all.</summary>
public sealed record RangeQuery
{
    /// <summary>Only keys that start with this prefix. <see cref="Start"/> and <see cref="End"/> narrow it.</summary>
    public string? Prefix { get; init; }

    /// <summary>The first key, inclusive.</summary>
    public string? Start { get; init; }

    /// <summary>The last key, exclusive.</summary>
    public string? End { get; init; }

    /// <summary>
    /// Lists one level of keys. The keys that have this separator after the prefix come as folders, each once: see
    /// <see cref="Row.IsFolder"/>. It can't be combined with filters, an index, sorting or a count.
    /// </summary>
    public string? Separator { get; init; }

    /// <summary>
    /// The index in whose order the rows come; null for the order of the keys. Filters that are equal on its leading
    /// columns, and a range on the next one, limit what the node reads.
    /// </summary>
    public string? Index { get; init; }

    /// <summary>
    /// The column to sort by, in place of <see cref="Index"/>; null for none. Null values come first, and equal values
    /// are in the order of their keys. Without an index that fits, the node reads every row of the range for each page.
    /// </summary>
    public string? Sort { get; init; }

    /// <summary>
    /// The columns to return; empty for whole rows. A typed table rejects this, so that a part of a row is not written
    /// back as the whole: list its <see cref="TableClient{T}.Rows"/>, and read them as a type of their own.
    /// </summary>
    public ImmutableArray<string> Columns { get; init; } = [];

    /// <summary>Filters that a row must all match. Without an index, the node reads every row of the range.</summary>
    public ImmutableArray<Filter> Where { get; init; } = [];

    /// <summary>Leaves the values out.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to list in descending order.</summary>
    public bool Descending { get; init; }

    /// <summary>
    /// The number of rows per request. This hint never limits the total. Null adapts it to about 1 MiB per page.
    /// </summary>
    public int? PageSize { get; init; }

    /// <summary>The maximum total number of rows; null for no limit.</summary>
    public long? Limit { get; init; }

    /// <summary>Creates a query for all keys with a prefix.</summary>
    /// <param name="prefix">The key prefix; empty for all rows.</param>
    public static RangeQuery ForPrefix(string prefix) => new() { Prefix = prefix };
}

/// <summary>One page of rows. All pages of a listing show the same revision.</summary>
/// <param name="Revision">The revision they show.</param>
/// <param name="Rows">The rows, in the order of their keys or of the index.</param>
/// <param name="Next">The continuation token for the next page; null after the last page.</param>
/// <param name="Source">The node that responded.</param>
public sealed record RangePage(long Revision, IReadOnlyList<Row> Rows, string? Next, Source Source)
{
    /// <summary>How many rows the node read to find these; null if it did not say.</summary>
    public long? Scanned { get; init; }
}

/// <summary>One page of rows that were read as <typeparamref name="T"/>.</summary>
/// <param name="Revision">The revision they show, as all pages of their listing do.</param>
/// <param name="Rows">The rows, in the order of their keys or of the index.</param>
/// <param name="Next">The continuation token for the next page; null after the last page.</param>
/// <param name="Source">The node that responded.</param>
public sealed record RangePage<T>(long Revision, IReadOnlyList<Row<T>> Rows, string? Next, Source Source)
{
    /// <inheritdoc cref="RangePage.Scanned"/>
    public long? Scanned { get; init; }
}
