namespace RaftCluster.StateMachine;

/// <summary>What the keys of a transaction ask of each node's memory.</summary>
/// <param name="ToRemove">
/// About the memory for keys that it does not name itself: those of its ranges, and those of a lease that it puts rows
/// on, because the end of a lease can't be refused. Counting stops at the caller's limit, so a value above that limit
/// is a lower bound.
/// </param>
/// <param name="OfLongKeys">The bytes of the keys that it may write, and that are too long for a table.</param>
public readonly record struct KeyMemory(long ToRemove, long OfLongKeys);
