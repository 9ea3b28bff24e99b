using System.Collections.Concurrent;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class checks that this node's replica folder is the one that the cluster knows. This part adopts a folder from a
/// former history of the cluster: one from before a recovery or a restore. A table's id is the revision that created
/// it, and the new history reuses the revisions after the fork, the last one that both share. So the folder must drop
/// its later tables, or their rows would show up in other tables. <c>local</c> opens the folder, and <c>gossip</c>
/// knows whether it awaits adoption.
/// <para>
/// For example, the cluster is recovered at revision 100, and a folder has the tables 80 and 110. It keeps 80, and
/// drops 110. It learns the fork from the cluster's lineage, the list of its former histories, which the other nodes
/// send in their frames. <c>nodes.HistoryId</c> is the id of the current history, from this node's Raft log.
/// </para>
/// <para>
/// An older release, below, is one before 0.4.0. Those record no lineage, and may leave the former history's id in a
/// folder after a recovery. So <c>IsHistoryReliable</c> is false for the metadata that they wrote.
/// </para>
/// </content>
internal sealed partial class FolderGuard
{
    /// <summary>The fork of a folder that keeps all its tables.</summary>
    private const long SharesAll = long.MaxValue;

    /// <summary>The fork of a folder that keeps none of its tables.</summary>
    private const long SharesNothing = 0;

    /// <summary>Frames arrive concurrently, and only one at a time may save the lineage to disk.</summary>
    private readonly Lock _lineageGate = new();

    /// <summary>The set of nodes that have sent a frame without a lineage. The values are unused.</summary>
    private readonly ConcurrentDictionary<string, bool> _nodesWithoutLineage = new(StringComparer.Ordinal);

    /// <summary>The lineage on this node's disk. It may be that of a former history.</summary>
    private volatile ReplicaLineage? _lineage = ReplicaLineage.Load(options.Data);

    /// <summary>Whether a node of an older release has sent a frame.</summary>
    private volatile bool _hasMetOlderNode;

    /// <summary>Whether the cluster was ever recovered or restored. Its first epoch is 1.</summary>
    private bool WasRecovered => options.Epoch > 1;

    /// <summary>
    /// A node with an empty Raft log uses the cluster id as a placeholder for <c>nodes.HistoryId</c>. The real id has
    /// arrived if it differs from that, or if the log has already brought a table without a leader.
    /// </summary>
    private bool IsHistoryIdFinal => nodes.HistoryId != options.ClusterId || tables.Leaderless.Count > 0;

    /// <summary>
    /// The histories from which the cluster's current one was recovered; null while this node does not know them.
    /// </summary>
    private ReplicaLineage? Lineage => _lineage is { } known && known.History == nodes.HistoryId ? known : null;

    /// <summary>
    /// The fork of a folder that was set aside, and whose rows an operator wants merged back. Only its tables up to the
    /// fork are merged. If the fork is unknown, no table is.
    /// </summary>
    public long LastSharedRevision(LocalReplica aside)
    {
        if (FolderMetadata.Of(aside, options.Node) is not { } metadata)
        {
            return SharesNothing;
        }

        return FindFork(metadata, hasRunHere: local.HasServed(aside)) ?? SharesNothing;
    }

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

        if (FindFork(former, hasRunHere: local.WasServedByOlderRelease) is not { } fork)
        {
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
    /// Whether a mark (how far this replica once reported to have written) is from a run before the cluster was
    /// recovered from this folder. Later runs have higher ids. Such a mark must not count as a rollback: the operator
    /// has accepted the loss of what the folder lacked, and no other voter was left to refill it.
    /// </summary>
    private static bool PredatesRecoveryFromThisFolder(LocalReplica replica, FolderMark mark) =>
        replica.FindMetadata(MetadataKeys.Recovered) is { Length: > 0 } run && mark.Run < BitConverter.ToUInt64(run);

    /// <summary>Warns if a folder keeps all its tables only because an older release has recorded no fork.</summary>
    private void WarnIfTablesAreUnproven(LocalReplica replica, FolderMetadata former, long fork)
    {
        var keepsAllUnproven = fork == SharesAll && !former.IsHistoryReliable;
        if (keepsAllUnproven && WasRecovered && replica.Tables.States.Count > 0)
        {
            LogOlderRecovery(logger);
        }
    }

    /// <summary>Finds the fork: the last revision that a folder shares with the cluster.</summary>
    /// <param name="hasRunHere">
    /// Whether this node has served the folder's tables, so that it was not copied here from elsewhere. This is the
    /// substitute for a history id that is not reliable. For the open folder, <c>WasServedByOlderRelease</c> also
    /// requires that no newer release has served the current history on this node.
    /// </param>
    /// <returns>Null while the fork is unknown.</returns>
    private long? FindFork(FolderMetadata metadata, bool hasRunHere)
    {
        if (metadata.History == nodes.HistoryId)
        {
            return SharesAll;
        }

        if (Lineage is { } lineage)
        {
            return lineage.LastSharedRevision(metadata, hasRunHere);
        }

        return WasRecovered ? FindForkWithoutLineage() : FindForkIfNeverRecovered(metadata, hasRunHere);
    }

    /// <summary>
    /// The cluster was never recovered, yet the folder names another history. So it is normally another cluster's, and
    /// keeps no table. The exception is this node's own folder from an older release, which keeps all.
    /// </summary>
    /// <returns>Null while <c>nodes.HistoryId</c> may still change: the folder may only look foreign.</returns>
    private long? FindForkIfNeverRecovered(FolderMetadata metadata, bool hasRunHere)
    {
        if (IsOwnFolderOfOlderRelease(metadata, hasRunHere))
        {
            // Here the id equals the cluster id, so only a table shows that it is final.
            return tables.Leaderless.Count > 0 ? SharesAll : null;
        }

        return IsHistoryIdFinal ? SharesNothing : null;
    }

    /// <summary>
    /// Whether a folder counts as this cluster's, whatever history it names: an older release has run it on this node,
    /// and the history id is the cluster id, as in the clusters that older releases have created.
    /// </summary>
    private bool IsOwnFolderOfOlderRelease(FolderMetadata metadata, bool hasRunHere) =>
        !metadata.IsHistoryReliable && hasRunHere && nodes.HistoryId == options.ClusterId;

    /// <summary>
    /// The cluster was recovered, but this node knows no lineage. Either it has yet to receive one, or an older release
    /// did the recovery and recorded none. The latter is assumed once such a node has sent a frame, or every other
    /// voter has sent one without a lineage. The folder then keeps all its tables.
    /// </summary>
    private long? FindForkWithoutLineage()
    {
        var isNoneRecorded = _hasMetOlderNode || gossip.Membership.Others.All(_nodesWithoutLineage.ContainsKey);
        return isNoneRecorded ? SharesAll : null;
    }

    /// <summary>
    /// Takes the lineage from a frame's sender if the cluster was recovered and this node lacks it, or records that the
    /// sender has none.
    /// </summary>
    private void LearnLineage(FrameSender? sender)
    {
        if (!WasRecovered || Lineage is not null)
        {
            return;
        }

        // Older releases do not describe the sender in their frames.
        if (sender is null)
        {
            _hasMetOlderNode = true;
        }
        else if (sender.Lineage is { } received)
        {
            lock (_lineageGate)
            {
                local.SaveLineage(received);
                _lineage = received;
            }
        }
        else
        {
            _nodesWithoutLineage[sender.Node] = true;
        }
    }

    [LoggerMessage(
        1926,
        LogLevel.Warning,
        "a version before 0.4.0 has run this node's tables without a leader after a recovery or a restore. A table "
            + "that was made since then may show the rows of one that the recovery lost: check such tables"
    )]
    private static partial void LogOlderRecovery(ILogger logger);
}
