namespace RaftCluster.StateMachine;

/// <summary>
/// A transaction for a large range delete. It removes all rows of the range in one revision, at a cost that does not
/// depend on their number. The rows are moved to the history in small steps afterwards, invisibly to readers.
/// </summary>
/// <param name="First">
/// The rest of the request, which runs before the removal, in the same revision. Its conditions must hold, and it
/// writes no rows of the range.
/// </param>
/// <param name="Table">The table's name; no system table.</param>
/// <param name="Known">
/// The range's rows and bytes at an earlier revision. They are counted before the entry is proposed, so that applying
/// it need not count the whole range while other entries wait.
/// </param>
public sealed record Clearing(Transaction First, string Table, KeyRange Range, KnownSize Known)
{
    /// <summary>Whether <see cref="First"/> deletes a table's definition.</summary>
    internal bool DropsTable =>
        First.Then.Any(static operation => operation is Operation.Delete { Table: SystemTables.Tables });
}
