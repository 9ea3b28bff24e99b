using System.Collections.Immutable;

namespace RaftCluster.Client;

/// <summary>Which rows to list: those with a prefix, those from a start up to an end, or all.</summary>
public sealed record RangeQuery
{
    /// <summary>
    /// Only keys that start with this prefix. Can't be combined with <see cref="Start"/> or <see cref="End"/>.
    /// </summary>
    public string? Prefix { get; init; }

    /// <summary>The first key, inclusive.</summary>
    public string? Start { get; init; }

    /// <summary>The last key, exclusive.</summary>
    public string? End { get; init; }

    /// <summary>Filters that a row must all match. The node evaluates them.</summary>
    public ImmutableArray<Filter> Where { get; init; } = [];

    /// <summary>Leaves the values out.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to list in descending key order.</summary>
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
/// <param name="Rows">The rows, in key order.</param>
/// <param name="Next">The continuation token for the next page; null after the last page.</param>
/// <param name="Source">The node that responded.</param>
public sealed record RangePage(long Revision, IReadOnlyList<Row> Rows, string? Next, Source Source);
