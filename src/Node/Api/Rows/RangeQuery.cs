using System.Collections.Immutable;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Which rows a request for a range means, and how it wants them.</summary>
internal sealed record RangeQuery
{
    /// <summary>The table whose rows are meant.</summary>
    public string Table { get; init; } = TableNames.KeyValue;

    /// <summary>What the rows must be like.</summary>
    public ImmutableArray<Where> Filters { get; init; } = [];

    /// <summary>All keys that are meant.</summary>
    public KeyRange Range { get; init; }

    /// <summary>The most rows in the answer; null for all.</summary>
    public int? Limit { get; init; }

    /// <summary>Where the page before this one ended; null for the first page.</summary>
    public PageToken? After { get; init; }

    /// <summary>Without the values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>The number of rows alone.</summary>
    public bool CountOnly { get; init; }

    /// <summary>From the last key to the first.</summary>
    public bool Descending { get; init; }

    /// <summary>The revision that was asked for; null for the newest.</summary>
    public long? Revision { get; init; }

    /// <summary>What a page token is bound to: two queries of one hash show the same rows in the same order and form.</summary>
    public ulong Hash { get; init; }

    /// <summary>The keys from <see cref="After"/> on.</summary>
    public KeyRange Rest => After is { } page ? Continue(page.Key) : Range;

    /// <summary>The keys behind <paramref name="key"/>, in the query's order.</summary>
    public KeyRange Continue(ReadOnlyMemory<byte> key) =>
        Descending ? Range with { End = key } : Range with { Start = (byte[])[.. key.Span, 0] };

    public bool Contains(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Range.Start.Span) >= 0
        && (Range.End.IsEmpty || key.SequenceCompareTo(Range.End.Span) < 0);
}
