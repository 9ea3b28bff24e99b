namespace RaftCluster.StateMachine;

/// <summary>
/// A writer's proof that it holds a lock. It is valid while the lock's current grant has this number.
/// </summary>
/// <param name="Number">The number of the writer's grant; at least 1.</param>
public readonly record struct Fence(string Lock, long Number);
