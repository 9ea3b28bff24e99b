namespace RaftCluster.StateMachine;

/// <summary>The size of a table or a range.</summary>
/// <param name="Bytes">The bytes of their keys and values, as stored.</param>
public readonly record struct TableSize(long Rows, long Bytes)
{
    public static TableSize operator +(TableSize one, TableSize other) =>
        new(one.Rows + other.Rows, one.Bytes + other.Bytes);

    public static TableSize operator -(TableSize one, TableSize other) =>
        new(one.Rows - other.Rows, one.Bytes - other.Bytes);
}

/// <summary>The size of a range at an earlier revision.</summary>
public readonly record struct KnownSize(long Revision, TableSize Size);
