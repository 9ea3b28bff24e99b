namespace RaftCluster.StateMachine;

/// <summary>Identifies a row by the bytes of its table's name and its key.</summary>
internal readonly record struct RowId(byte[] Table, byte[] Key)
{
    /// <summary>
    /// The order in which rows are stored: by the length of their table's name, its bytes, and the key's.
    /// </summary>
    public static IComparer<RowId> Order { get; } = Comparer<RowId>.Create(Compare);

    /// <summary>Compares the bytes, where the record's own equality compares references.</summary>
    public static IEqualityComparer<RowId> Equality { get; } =
        EqualityComparer<RowId>.Create(
            static (left, right) => Compare(left, right) == 0,
            static row => KeysByBytes.Instance.GetHashCode(row.Key) ^ KeysByBytes.Instance.GetHashCode(row.Table)
        );

    private static int Compare(RowId left, RowId right)
    {
        var order = left.Table.Length.CompareTo(right.Table.Length);
        order = order != 0 ? order : left.Table.AsSpan().SequenceCompareTo(right.Table);
        return order != 0 ? order : left.Key.AsSpan().SequenceCompareTo(right.Key);
    }
}
