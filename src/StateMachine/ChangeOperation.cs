namespace RaftCluster.StateMachine;

/// <summary>What a transaction did to one row, as it is numbered in the change log.</summary>
public enum ChangeOperation : byte
{
    Insert = 1,

    /// <summary>The row was written in place of an earlier version.</summary>
    Update = 2,

    Delete = 3,

    /// <summary>
    /// All rows of a range were removed at once. A reader of the change log sees a <see cref="Delete"/> for each row,
    /// unless <see cref="IChangeIterator.ShowsRanges"/> is set.
    /// </summary>
    Clear = 4,

    /// <summary>
    /// The row was deleted because its TTL or its lease ran out. A reader of the change log sees a
    /// <see cref="Delete"/>, except in <see cref="IChangeIterator.ExactKind"/>.
    /// </summary>
    Expire = 5,
}
