namespace RaftCluster.StateMachine;

/// <summary>Rows, as a condition asks for them.</summary>
internal interface IRowLookup
{
    /// <summary>Where a row stands.</summary>
    RowMetadata Look(string table, ReadOnlySpan<byte> key);

    /// <summary>Reads a row; null when there is none.</summary>
    Row? Find(string table, ReadOnlySpan<byte> key);

    /// <summary>Goes through the rows of a range; nothing may be changed meanwhile.</summary>
    IEnumerable<Row> Walk(string table, KeyRange range, bool descending = false, bool withValues = true);
}
