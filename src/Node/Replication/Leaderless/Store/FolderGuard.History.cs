using System.Collections.Concurrent;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The class checks that this node's replica folder is the one that the cluster knows. This part adopts a folder from
/// before a recovery or a restore: it drops the tables that the cluster no longer has, and then lets the folder serve.
/// <para>
/// For example, the cluster is recovered from a node that had reached revision 100. This folder has the tables 80 and
/// 110, where a table's id is the revision that created it. The recovered cluster will use revision 110 again, perhaps
/// for another table. So the folder keeps table 80, and drops table 110.
/// </para>
/// <list type="bullet">
/// <item>A history is the cluster's log between two recoveries. <c>nodes.HistoryId</c> is the current one's id.</item>
/// <item>The fork is the last revision that the folder's history shares with the current one: 100 above.</item>
/// <item>The lineage lists the former histories with their forks. Other nodes send it in their frames
/// (messages).</item>
/// <item>An older release is one before 0.4.0. It records no lineage, and may leave the former history's id in a folder
/// after a recovery. <c>IsHistoryReliable</c> is false for the metadata that it wrote.</item>
/// </list>
/// <c>local</c> opens the folder, and <c>gossip.FormerHistory</c> is the folder's metadata while it awaits adoption.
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
    /// Finds the fork for <c>FolderMerge</c>, which merges the rows of an old folder back into the cluster at an
    /// operator's request. Only the tables up to the fork are merged, and none if the fork is unknown.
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
    /// Whether a mark (how far this replica once reported to have written) is from before the cluster was recovered
    /// from this very folder. A run is one opening of the folder, and later runs have higher ids. The folder may be
    /// behind such a mark, but that is no rollback to repair: the operator chose this folder, with what it lacks.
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
    /// Whether this node has served the folder's tables, so that the folder was not copied here from elsewhere. It
    /// matters only for a folder of an older release, whose history id proves nothing.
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
            // The history id equals the cluster id, which may still be the placeholder of an empty log. Wait until the
            // log has brought a table.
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
    /// Finds the fork in a recovered cluster whose lineage this node does not know. Normally another node will send the
    /// lineage, so the fork is unknown (null) for now. But if an older release did the recovery, there is no lineage,
    /// and the folder keeps all its tables. That is assumed once a node of an older release has sent a frame, or every
    /// other voter has sent one without a lineage.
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
