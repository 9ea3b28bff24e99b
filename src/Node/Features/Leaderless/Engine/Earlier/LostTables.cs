using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Drops the tables without a leader that a recovery has removed from the log, but whose rows are still in this node's
/// folder. A recovery restarts the cluster from one node's data, which may lack the newest tables. <c>FolderGuard</c>
/// normally drops those. This is the fallback for a folder that ran under version 0.3.0 after the recovery: that
/// version neither dropped them, nor recorded the revision at which the cluster continued.
/// </summary>
/// <remarks>
/// A table's id is the revision that created it, and every table that the folder had at startup was once committed. So
/// if an up-to-date log has not reached that revision, the table is lost. For example, the folder has the table 110,
/// and the recovered cluster is at revision 100. If it stayed, a new table from revision 110 would show its rows.
/// </remarks>
internal sealed class LostTables(LeaderlessServices services, IStateMachine store)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    private volatile bool _isDone;

    /// <summary>
    /// Whether the folder may have such tables: the cluster was recovered or restored, and the folder has a table that
    /// the log has not reached.
    /// </summary>
    public bool IsDue => !_isDone && services.Options is { Epoch: > 1, CatchUp: not null } && TablesAheadOfLog.Any();

    private IEnumerable<long> TablesAheadOfLog =>
        services.Local.TablesAtStart.Where(table =>
            table > store.Applied.Revision && services.Local.Open().Tables.Has(table)
        );

    /// <summary>
    /// Waits until the log is up to date. Then it saves the rows of the lost tables to files and drops them, before a
    /// new table gets one of their revisions.
    /// </summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(_timeout, services.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        // False means that this node has not applied all that is committed in time. IsDue then stays true.
        if (!await services.Options.CatchUp!(limit.Token))
        {
            return;
        }

        foreach (var table in TablesAheadOfLog)
        {
            await services.Local.DropLostAsync(table);
            // The cache of partition owners may still have the dropped table's, and its id will be reused.
            services.Layouts.Reset();
        }

        _isDone = true;
    }
}
