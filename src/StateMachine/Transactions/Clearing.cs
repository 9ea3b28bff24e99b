namespace RaftCluster.StateMachine;

/// <summary>
/// A transaction that removes all rows of a range in one revision, at a cost that does not depend on their number. The
/// rows are moved to the history in small steps afterwards, invisibly to readers.
/// </summary>
/// <param name="First">
/// A transaction that runs first in the same revision, and whose conditions must hold. It writes no rows of the range.
/// </param>
/// <param name="Table">The table's name; no system table.</param>
/// <param name="Range">The keys.</param>
/// <param name="Known">
/// The range's size at an earlier revision, so that it need not be counted while other entries wait.
/// </param>
public sealed record Clearing(Transaction First, string Table, KeyRange Range, KnownSize Known);
