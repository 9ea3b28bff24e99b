namespace RaftCluster.Node.Api;

/// <summary>What the rows of this node say about a write.</summary>
/// <param name="Plan">What it would propose.</param>
/// <param name="Full">Why the node can't take that; null when it can.</param>
/// <param name="IsLarge">Whether it removes so many keys that it must not share a log entry with its like.</param>
internal readonly record struct Examined(Plan Plan, Problem? Full, bool IsLarge);
