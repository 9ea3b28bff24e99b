namespace RaftCluster.StateMachine;

/// <summary>One row, or a range of rows, that an operation or a condition reads or writes.</summary>
/// <param name="Start">The row's key, or the first key of the range.</param>
/// <param name="End">The exclusive end of the range, empty for no bound; null for one row.</param>
public readonly record struct TouchedKeys(
    string Table,
    ReadOnlyMemory<byte> Start,
    ReadOnlyMemory<byte>? End,
    bool Writes
)
{
    public static TouchedKeys Row(string table, ReadOnlyMemory<byte> key, bool writes) => new(table, key, null, writes);

    public static TouchedKeys Rows(string table, KeyRange range, bool writes) =>
        new(table, range.Start, range.End, writes);

    /// <summary>The rows that a condition tests.</summary>
    public static TouchedKeys Of(Condition condition) =>
        new(condition.Table, condition.Key, condition.End, Writes: false);
}
