namespace RaftCluster.StateMachine;

/// <summary>The memory that the keys of a transaction need on each node.</summary>
/// <param name="ToRemove">
/// The approximate memory for keys that the transaction does not list: those in its ranges, and those of a lease that
/// it puts rows on, because the end of a lease can't be rejected. Counting stops at the caller's limit, so a value
/// above that limit is a lower bound.
/// </param>
/// <param name="OfLongKeys">The bytes of the keys that it may write, and that are too long for a table.</param>
public readonly record struct KeyMemory(long ToRemove, long OfLongKeys);
