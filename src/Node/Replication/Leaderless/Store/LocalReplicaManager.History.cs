using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class opens this node's replica, and knows for which tables it may have lost rows. This part drops the tables
/// that a recovery has lost. A recovery starts a new history of the cluster, which reuses the revisions after the fork,
/// the last one that both histories share. A table's id is the revision that created it, so the ids are reused too.
/// With the fork 100, for example, the folder keeps table 80 and drops table 110.
/// <para>
/// <c>_servedTables</c> lists, outside the folder, the tables for which this node may have acknowledged writes. A
/// listed table that the folder lacks counts as lost, and serves no reads until the other replicas have refilled it.
/// </para>
/// </content>
internal sealed partial class LocalReplicaManager
{
    /// <summary>
    /// Whether a version before 0.4.0 may have run the open folder on this node since the last recovery. Such a version
    /// kept the former history's id in the folder, so that id proves nothing about its tables.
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
    /// Notes outside the folder that this node has served the folder's tables in a history. <c>Gossip</c> calls this
    /// once the folder has stored that history's id. A release before 0.4.0 writes no such note, which is how the next
    /// opening recognizes a folder that one has run.
    /// </summary>
    public void RecordHistory(ulong history)
    {
        _servedTables.Add(Open().Tables.States.Keys);
        _servedTables.AddHistory(history);
    }

    /// <summary>Stores the cluster's lineage (its former histories, with their forks) next to the folder.</summary>
    public void SaveLineage(ReplicaLineage lineage)
    {
        try
        {
            lineage.Save(options.Data);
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
    /// A dropped id also leaves the list of served tables, unless the cluster has a table of its own with that id. For
    /// example, the fork is 100, and the folder drops its tables 110 and 120. The cluster has no table 110, so that id
    /// leaves the list, and a later table with it starts as new. But the cluster has its own table 120, so that id
    /// stays listed, and the other replicas refill it.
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
        // List them before their rows go, so that they count as lost even after a crash in between.
        _servedTables.Add(afterFork.Intersect(idsToRefill));
        foreach (var table in afterFork)
        {
            SaveRowsToFile(replica, table);
            await replica.ChangeTablesAsync(stored => stored.Without(table));
        }

        _servedTables.Remove(table => table > fork && !idsToRefill.Contains(table));

        // If this node has lost an earlier disk, the tables that the disk may have had must stay listed, so that they
        // are refilled. The line above may have removed some of them, and this lists them again.
        RecordLostTables();
    }

    /// <summary>
    /// Saves a table's rows and drops it, for <c>LostTables</c>. That has found that the cluster has not even reached
    /// the table's revision. So the cluster has no table with this id, and the id leaves the list of served tables.
    /// </summary>
    public async Task DropLostAsync(long table)
    {
        var replica = Open();
        SaveRowsToFile(replica, table);
        await replica.ChangeTablesAsync(stored => stored.Without(table));
        _servedTables.Remove(listed => listed == table);
    }

    /// <summary>
    /// The ids that stay on the list of served tables even if the folder drops them: those of the cluster's own tables
    /// that all voters store. For example, this node acknowledges writes to the cluster's table 120. Then its folder is
    /// replaced by one from the former history. Those writes are now missing here, so the others must refill 120.
    /// </summary>
    private List<long> IdsToRefill(bool isForkCertain)
    {
        // Without other voters, no node could refill a table. So if the fork is certain, none stays listed.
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
                $"this cluster does not have the table without a leader that a former one made at revision {table}"
            );
        }
        catch (IOException failed)
        {
            FailAsRolledBack($"has tables of a former cluster, whose rows can't be saved: {failed.Message}");
        }
    }
}
