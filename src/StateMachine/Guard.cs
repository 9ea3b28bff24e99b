namespace RaftCluster.StateMachine;

/// <summary>The keys of one table that only a lock's holder may write.</summary>
/// <param name="Prefix">The prefix of the guarded keys; empty for the whole table.</param>
public readonly record struct Guard(string Table, string Prefix);
