namespace RaftCluster.StateMachine;

/// <summary>
/// Removes every row of a range in one revision, however many there are: applying it costs nothing for each. The rows go in small steps
/// afterwards, and no reader notices.
/// </summary>
/// <param name="First">What must be true, and what is done besides in the same revision; none of it writes rows of the range.</param>
/// <param name="Table">The table's name; no system table.</param>
/// <param name="Range">The keys.</param>
/// <param name="Known">How much the range held, so that it need not be counted while others wait.</param>
public sealed record Clearing(Transaction First, string Table, KeyRange Range, KnownSize Known);
