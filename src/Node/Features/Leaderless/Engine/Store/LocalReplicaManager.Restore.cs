using System.Collections.Immutable;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class opens this node's replica of the tables without a leader. This part completes a restore from a backup,
/// which leaves the rows of those tables in a file of the data folder. The first opening imports that file, or the
/// tables would start empty. A placed table is split into partitions, and its layout lists the disks that own each. The
/// restored node has the only copy, so it becomes the owner of all partitions. The backup's layouts name the old
/// cluster's disks, with which no request could reach a quorum.
/// </content>
internal sealed partial class LocalReplicaManager
{
    /// <summary>
    /// The marker file, in a restored data folder, that says the rows of placed tables were left out. It holds the time
    /// of the backup that has them (<see cref="TableLayout.AwaitedBackup"/>).
    /// </summary>
    public const string RowsLaterName = LocalReplica.FolderName + ".later";

    /// <summary>Imports the rows of a backup, if the data folder was restored from one.</summary>
    private void ImportRestored(LocalReplica replica)
    {
        var restored = Path.Combine(options.Data, ReplicasFile.Restored);
        if (!File.Exists(restored))
        {
            return;
        }

        AddAllDefinedTables(replica);
        ReplicaDump.Import(restored, replica, definitions.Placed);
        BecomeOnlyOwner(replica);

        // Last, so that a crash repeats the import.
        DirectoryEntries.Delete(restored);
        LocalDisk.Instance.SyncFolder(options.Data);
    }

    /// <summary>
    /// Adds each defined table to the replica, as complete. The definitions decide which tables exist, because the file
    /// lacks empty tables, and may have ones from after the restored revision.
    /// </summary>
    private void AddAllDefinedTables(LocalReplica replica) =>
        replica
            .ChangeTablesAsync(stored =>
                definitions.Leaderless.Aggregate(
                    stored,
                    (tables, table) => tables.With(table.Created, Completeness.Complete)
                )
            )
            .GetAwaiter()
            .GetResult();

    /// <summary>
    /// Stores layouts in which this disk owns every partition of the placed tables. A restore raises the cluster's
    /// epoch, which is part of a layout's version. So the leader finds these layouts newer than the restored ones in
    /// the log, and commits them.
    /// </summary>
    private void BecomeOnlyOwner(LocalReplica replica)
    {
        var marker = Path.Combine(options.Data, RowsLaterName);

        // With a backup's time in its layout, a table rejects requests until that backup is loaded.
        var awaitedBackup = File.Exists(marker)
            ? BitConverter.ToInt64(File.ReadAllBytes(marker))
            : TableLayout.NoBackup;
        foreach (var table in definitions.Placed)
        {
            ImmutableArray<Disk> owners = [new Disk(options.Node, replica.Origin)];
            var layout = TableLayout.First(options.Epoch, Enumerable.Repeat(owners, Partitions.CountOf(table)));
            replica
                .StoreLayoutAsync(table.Created, (layout with { AwaitedBackup = awaitedBackup }).Encode)
                .GetAwaiter()
                .GetResult();
        }
    }
}
