namespace RaftCluster.StateMachine;

/// <summary>A row that a transaction changed.</summary>
internal sealed class OverlayRow(RowId id, in RowMetadata before)
{
    public static IComparer<OverlayRow> Order { get; } =
        Comparer<OverlayRow>.Create(static (left, right) => RowId.Order.Compare(left.Id, right.Id));

    public RowId Id { get; } = id;

    public RowMetadata Before { get; } = before;

    /// <summary>The length of its key and stored value, if it was on a lease and was first touched by a delete.</summary>
    public int? BytesBefore { get; set; }

    /// <summary>Whether the store will only hide the removed row, and move it to the history later.</summary>
    public bool IsHidden { get; set; }

    /// <summary>For a removed row: whether its TTL or its lease ran out.</summary>
    public bool HasExpired { get; set; }

    /// <summary>The row's current metadata; none if the row was removed.</summary>
    public RowMetadata Metadata { get; set; } = before;

    public string? ContentType { get; set; }

    public ReadOnlyMemory<byte> Value { get; set; }

    /// <summary>What the transaction's patches have set by name; null for nothing.</summary>
    public List<(string Column, string? Entry)>? Named { get; set; }

    /// <summary>Whether the row has a net change. A row that was created and removed again has none.</summary>
    public bool IsChanged => Before.Exists || Metadata.Exists;

    public Row? ToRow(bool withValue = true) =>
        !Metadata.Exists
            ? null
            : new Row(
                Id.Key,
                withValue ? Value : default,
                ContentType,
                Metadata.Revision,
                Metadata.Created,
                Metadata.Version,
                Metadata.Lease
            );
}
