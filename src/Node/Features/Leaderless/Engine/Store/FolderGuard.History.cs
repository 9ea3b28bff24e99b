namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class checks that this node's replica folder is the one that the cluster knows. A folder from before a recovery
/// or a restore serves nothing at first. This part is the last step, its adoption: it drops the tables that the cluster
/// no longer has, and then lets the folder serve.
/// <para>
/// For example, the cluster is recovered from a node that had reached revision 100. This folder has the tables 80 and
/// 110, where a table's id is the revision that created it. The recovered cluster will use revision 110 again, perhaps
/// for another table. That table would show the old one's rows, so the folder drops table 110, and keeps table 80.
/// </para>
/// A history is the cluster's log between two recoveries, and <c>nodes.HistoryId</c> is the current one's id. The fork
/// is the last revision that the folder's history shares with the current one: 100 above. FolderGuard.Fork.cs finds it.
/// <c>local</c> opens the folder, and <c>gossip.FormerHistory</c> is the folder's metadata while it awaits adoption.
/// </content>
internal sealed partial class FolderGuard
{
    /// <summary>
    /// Adopts a folder of a former history, and drops its tables that the cluster does not share. That needs the fork,
    /// which another member may have to report first. <c>ReplicaMaintenance</c> calls this before each of its passes.
    /// </summary>
    /// <returns>Whether the folder now belongs to this history.</returns>
    public async Task<bool> AdoptAsync()
    {
        if (gossip.FormerHistory is not { } former)
        {
            // The folder's metadata names the current history.
            return true;
        }

        // hasRunHere says that the folder was used on this node, and not copied here. It matters only for a folder with
        // an unreliable history id, so WasServedByOlderRelease is all that FindFork needs to know.
        if (FindFork(former, hasRunHere: local.WasServedByOlderRelease) is not { } fork)
        {
            // The fork is not known yet.
            return false;
        }

#if CHAOS
        fork = StateMachine.Mutant.Is(StateMachine.PlacementMutants.KeepLostTables) ? SharesAll : fork;
#endif
        var replica = local.Open();

        // With an empty log, a node does not know its history's id yet, so its own folder may only have seemed foreign.
        var isReallyOfAnotherHistory = former.History != nodes.HistoryId;
        if (isReallyOfAnotherHistory)
        {
            await ForgetTablesAfterForkAsync(replica, former, fork);
            await RecordIfRecoveredFromThisFolderAsync(replica);
        }

        WarnIfTablesAreUnproven(replica, former, fork);

        // The stored progress of the tombstone sweeps still applies only if the folder has tables left.
        gossip.Adopt(keepsState: replica.Tables.States.Count > 0);
        await gossip.PersistAsync();
        return true;
    }

    /// <summary>Drops the tables whose ids may be reused, and all else that refers to tables by id.</summary>
    private async Task ForgetTablesAfterForkAsync(LocalReplica replica, FolderMetadata former, long fork)
    {
        // With an unreliable history id, the fork is only inferred, so a dropped table may really be the cluster's.
        // Such a table then serves no reads here until it is refilled, even on a single voter, which has no node to
        // refill it from. With a certain fork, a single voter starts it as a new table.
        await local.DropAfterAsync(fork, isForkCertain: former.IsHistoryReliable);
        await replica.ForgetDropsAsync();
        layouts.Reset();
    }

    /// <summary>
    /// A recovery leaves one voter: the node whose folder the operator chose. On that node, this stores the id of the
    /// current run (opening of the folder), for <see cref="PredatesRecoveryFromThisFolder"/>.
    /// </summary>
    private Task RecordIfRecoveredFromThisFolderAsync(LocalReplica replica)
    {
        var isOnlyVoterAfterRecovery = WasRecovered && nodes.Current is { LocalIndex: 0, Nodes.Length: 1 };
        return isOnlyVoterAfterRecovery
            ? replica.StoreMetadataAsync(MetadataKeys.Recovered, BitConverter.GetBytes(replica.Identity.Mark.Run))
            : Task.CompletedTask;
    }

    /// <summary>
    /// Whether the rollback check in FolderGuard.cs must ignore a mark: another node's memory of how far this replica
    /// once wrote. For example, n2 remembers position 500, and an operator recovers the cluster from a copy of this
    /// folder that ends at 400. That loss is intended, so marks from before the recovery prove no rollback.
    /// </summary>
    private static bool PredatesRecoveryFromThisFolder(LocalReplica replica, FolderMark mark) =>
        replica.FindMetadata(MetadataKeys.Recovered) is { Length: > 0 } run && mark.Run < BitConverter.ToUInt64(run);
}
