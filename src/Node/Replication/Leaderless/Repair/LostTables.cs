using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Finds and drops the tables that a recovery has lost, in a folder that version 0.3.0 ran afterwards. That version
/// kept such tables, and did not record at which revision the recovered cluster continued. A table's id is the revision
/// that created it, and any table that the folder had at startup was committed earlier. So if an up-to-date log has not
/// reached that revision, the table is lost.
/// </summary>
/// <remarks>
/// For example, the folder has a table from revision 110, and the recovered cluster is at revision 100. If it stayed, a
/// table that is created at revision 110 would show its rows.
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
        if (!await services.Options.CatchUp!(limit.Token).ConfigureAwait(false))
        {
            return;
        }

        foreach (var table in TablesAheadOfLog)
        {
            await services.Local.DropLostAsync(table).ConfigureAwait(false);
            services.Layouts.Reset();
        }

        _isDone = true;
    }
}
