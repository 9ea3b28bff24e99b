namespace RaftCluster.StateMachine;

/// <summary>Read access to rows, for evaluating conditions.</summary>
internal interface IRowLookup
{
    RowMetadata GetMetadata(string table, ReadOnlySpan<byte> key);

    /// <summary>Reads a row; null when there is none.</summary>
    Row? Find(string table, ReadOnlySpan<byte> key);

    /// <summary>Enumerates the rows of a range. The caller must not change rows meanwhile.</summary>
    IEnumerable<Row> Scan(string table, KeyRange range, bool descending = false, bool withValues = true);
}
