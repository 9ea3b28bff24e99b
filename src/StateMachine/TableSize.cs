namespace RaftCluster.StateMachine;

/// <summary>How much a table holds.</summary>
/// <param name="Rows">How many rows.</param>
/// <param name="Bytes">The bytes of their keys and values, as they are kept.</param>
public readonly record struct TableSize(long Rows, long Bytes)
{
    /// <summary>Adds.</summary>
    public static TableSize operator +(TableSize one, TableSize other) => new(one.Rows + other.Rows, one.Bytes + other.Bytes);
}

/// <summary>How much a range held.</summary>
/// <param name="Revision">At this revision.</param>
/// <param name="Size">So much.</param>
public readonly record struct KnownSize(long Revision, TableSize Size);
