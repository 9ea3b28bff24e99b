namespace RaftCluster.Client;

/// <summary>One change in the history of a row.</summary>
/// <param name="Revision">The revision that made it.</param>
/// <param name="At">
/// When the leader accepted it; null if it is older than <see cref="HistoryPage.OldestRevision"/>.
/// </param>
/// <param name="Kind">Whether it inserted, updated or deleted the row.</param>
/// <param name="Value">What it wrote, with the columns that the table had then; null for a delete.</param>
public sealed record HistoryItem(long Revision, DateTimeOffset? At, ChangeKind Kind, RowValue? Value)
{
    /// <summary>The number of writes since the row was created; null for a delete.</summary>
    public long? Version { get; init; }

    /// <summary>The lease that this version was attached to; null for none, and for a delete.</summary>
    public long? Lease { get; init; }

    /// <summary>Whether the row was deleted because its TTL or its lease ran out.</summary>
    public bool Expired { get; init; }
}

/// <summary>One page of the history of a row.</summary>
/// <param name="Revision">The revision up to which it was read.</param>
/// <param name="Items">The changes, newest first.</param>
/// <param name="Next">The <see cref="ReadOptions.Revision"/> for the next page; null after the last page.</param>
/// <param name="OldestRevision">The history before this revision was compacted.</param>
/// <param name="Source">The node that responded.</param>
public sealed record HistoryPage(
    long Revision,
    IReadOnlyList<HistoryItem> Items,
    long? Next,
    long OldestRevision,
    Source Source
);
