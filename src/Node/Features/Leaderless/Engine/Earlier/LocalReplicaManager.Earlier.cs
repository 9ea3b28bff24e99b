using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class opens this node's replica of the tables without a leader. This part recognizes a folder that a release
/// before 0.4.0 has run. Each recovery starts a new history of the cluster, and a folder normally names the history in
/// which it last ran. But such a release did not update that id, so its folder may be current and still look outdated.
/// Without this check, an upgrade would drop the tables that were created after the recovery.
/// <para>
/// The evidence is in <c>_servedTables</c>, a file outside the folder. Older releases list there only the tables that
/// the node has served, while newer ones also list each history in which it has run.
/// </para>
/// </content>
internal sealed partial class LocalReplicaManager
{
    /// <summary>The tables that the folder had at its opening. <c>LostTables</c> checks them against the log.</summary>
    public IReadOnlyList<long> TablesAtStart { get; private set; } = [];

    /// <summary>
    /// Whether the folder named a former history at its opening, although an older release may have run it on this node
    /// since the last recovery. <c>FolderGuard</c> uses this when it decides which of the folder's tables remain.
    /// </summary>
    public bool WasServedByOlderRelease { get; private set; }

    /// <summary>
    /// Whether a folder is this node's own, and was not copied here: the node has served at least one of its tables,
    /// and each one that has rows. An empty table may be unlisted, after a crash just after it was added.
    /// </summary>
    public bool HasServed(LocalReplica replica) =>
        replica.Tables.States.Keys.Any(_servedTables.Has)
        && replica.Tables.States.Keys.All(table => _servedTables.Has(table) || !LostRows.HasRecords(replica, table));

    /// <summary>
    /// Lists a history, and the folder's tables, in the file. <c>Gossip</c> calls this once the folder has stored that
    /// history's id.
    /// </summary>
    public void RecordHistory(ulong history)
    {
        _servedTables.Add(Open().Tables.States.Keys);
        _servedTables.AddHistory(history);
    }

    /// <summary>
    /// Whether the file lists the folder's tables, but not the cluster's current history, as an older release leaves
    /// it.
    /// </summary>
    private bool IsServedWithoutCurrentHistory(LocalReplica replica) =>
        !_servedTables.HasHistory(nodes.HistoryId) && HasServed(replica);

    /// <summary>Releases up to 0.8.0 gather a backup's rows in a temporary file, which a crash leaves behind.</summary>
    private void DeleteInterruptedBackups()
    {
        const string prefix = LocalReplica.FolderName + ".backup-";
        Array.ForEach(
            Array.FindAll(
                Directory.GetFiles(options.Data, $"{prefix}*"),
                path => Guid.TryParseExact(Path.GetFileName(path)[prefix.Length..], "n", out _)
            ),
            DirectoryEntries.Delete
        );
    }
}
