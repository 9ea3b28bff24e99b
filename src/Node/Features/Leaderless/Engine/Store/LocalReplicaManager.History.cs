using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class opens this node's replica, and knows for which tables it may have lost rows. This part drops the tables
/// that a recovery has lost. A recovery starts a new history of the cluster, which reuses the revisions after the fork,
/// the last one that both histories share. A table's id is the revision that created it, so the ids are reused too.
/// With the fork 100, for example, the folder keeps table 80. It drops table 110, whose rows would otherwise appear in
/// a new table with that id. <c>FolderGuard</c> finds the fork, and then calls <see cref="DropAfterAsync"/>.
/// <para>
/// "The list" below is <c>_servedTables</c>, a file outside the folder with the tables for which this node may have
/// acknowledged writes. A listed table that the folder lacks counts as lost, and serves no reads until the other
/// replicas have refilled it.
/// </para>
/// </content>
internal sealed partial class LocalReplicaManager
{
    /// <summary>Stores the cluster's ancestry (its former histories, with their forks) next to the folder.</summary>
    public void SaveAncestry(Ancestry ancestry)
    {
        try
        {
            ancestry.Save(options.Data);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            Fail(new StorageException(options.Data, StorageFault.Disk, failed.Message, failed));
        }
    }

    /// <summary>
    /// Drops the tables that a former history created after the fork, because new tables will reuse their ids. This
    /// may be the last replica of their rows, so those are saved to files first.
    /// </summary>
    /// <remarks>
    /// For example, the fork is 100, and the folder drops its tables 110 and 120.
    /// <list type="bullet">
    /// <item>The cluster has no table 110. That id leaves the list, so that a later table with it starts as new.</item>
    /// <item>The cluster has its own table 120. This node may have acknowledged writes to that before its folder was
    /// replaced by this old one. So that id stays listed, and the other replicas refill the table.</item>
    /// </list>
    /// </remarks>
    /// <param name="fork">The last revision that the folder shares with the cluster.</param>
    /// <param name="isForkCertain">
    /// Whether the fork is known exactly. If it is not, a dropped table may really be the cluster's table of the same
    /// id, whose replica then counts for no read until it is refilled.
    /// </param>
    public async Task DropAfterAsync(long fork, bool isForkCertain)
    {
        var replica = Open();
        var afterFork = replica.Tables.States.Keys.Where(table => table > fork).ToList();
        var idsToRefill = IdsToRefill(isForkCertain);

        // List the ids to refill before their rows go, so that they count as lost even after a crash in between.
        _servedTables.Add(afterFork.Intersect(idsToRefill));
        foreach (var table in afterFork)
        {
            SaveRowsToFile(replica, table);
            await replica.ChangeTablesAsync(stored => stored.Without(table));
        }

        // Free the other ids for new tables.
        _servedTables.Remove(table => table > fork && !idsToRefill.Contains(table));

        // The removal may also have hit tables that this node has lost with an earlier disk. List those again.
        RecordLostTables();
    }

    /// <summary>
    /// Saves the rows of one table, drops it, and frees its id. <c>LostTables</c> calls this if the cluster has not
    /// even reached the revision that created the table, and so can't have a table with this id.
    /// </summary>
    public async Task DropLostAsync(long table)
    {
        var replica = Open();
        SaveRowsToFile(replica, table);
        await replica.ChangeTablesAsync(stored => stored.Without(table));
        _servedTables.Remove(listed => listed == table);
    }

    /// <summary>
    /// The ids that stay on the list even if the folder drops them, so that they count as lost and are refilled. They
    /// are those of the cluster's current tables that all voters store.
    /// </summary>
    private List<long> IdsToRefill(bool isForkCertain)
    {
        // A single voter has no node to refill a table from, so a listed table would serve no reads. That is accepted
        // only if the fork is uncertain, because the dropped rows may then have been the cluster's.
        if (isForkCertain && !nodes.Current.Others.Any())
        {
            return [];
        }

        return [.. definitions.FullyReplicated.Select(table => table.Created)];
    }

    /// <summary>
    /// Saves a table's rows to a file. If that fails, the node ends, and sets the complete folder aside at its next
    /// start.
    /// </summary>
    private void SaveRowsToFile(LocalReplica replica, long table)
    {
        try
        {
            Lost.Save(
                replica,
                table,
                LostRows.RangesOf(table),
                "this cluster does not have the leaderless table that an earlier incarnation of the cluster created "
                    + $"at revision {table}"
            );
        }
        catch (IOException failed)
        {
            FailAsRolledBack($"has tables of a former cluster, whose rows can't be saved: {failed.Message}");
        }
    }
}
