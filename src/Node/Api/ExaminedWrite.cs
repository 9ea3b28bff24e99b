namespace RaftCluster.Node.Api;

/// <summary>The result of checking a write against this node's rows, before it is proposed.</summary>
/// <param name="Plan">What the write would propose.</param>
/// <param name="CapacityProblem">The error if the node has no capacity for it; otherwise null.</param>
/// <param name="IsLarge">
/// Whether it removes so many keys that it must not share a log entry with other large removals.
/// </param>
internal readonly record struct ExaminedWrite(Plan Plan, Problem? CapacityProblem, bool IsLarge);
