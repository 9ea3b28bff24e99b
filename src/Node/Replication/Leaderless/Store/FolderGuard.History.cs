using System.Collections.Concurrent;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Adopts a folder from a former history of the cluster: one from before a recovery or a restore. A table's id is the
/// revision that created it, and the new history reuses the revisions after the fork, the last one that both share. So
/// the folder must drop its later tables, or their rows would show up in other tables. The cluster's
/// <see cref="ReplicaLineage"/> names the fork, and arrives in the frames that FolderGuard.cs checks.
/// </content>
internal sealed partial class FolderGuard
{
    /// <summary>The fork of a folder that keeps all its tables.</summary>
    private const long SharesAll = long.MaxValue;

    /// <summary>The fork of a folder that keeps none of its tables.</summary>
    private const long SharesNothing = 0;

    /// <summary>Frames arrive concurrently, and only one at a time may save the lineage to disk.</summary>
    private readonly Lock _lineageGate = new();

    /// <summary>
    /// The nodes that have sent a frame without a lineage, so that they can't tell where the cluster was recovered.
    /// </summary>
    private readonly ConcurrentDictionary<string, bool> _nodesWithoutLineage = new(StringComparer.Ordinal);
    private volatile ReplicaLineage? _lineage = ReplicaLineage.Load(options.Data);

    /// <summary>
    /// Whether a node of a release before 0.4.0 has sent a frame. Those releases record no lineage, and don't keep a
    /// folder's history id up to date. <c>IsHistoryReliable</c> is false for the metadata that they wrote.
    /// </summary>
    private volatile bool _hasMetOlderNode;

    /// <summary>
    /// The histories from which the cluster's current one was recovered; null while this node does not know them.
    /// </summary>
    private ReplicaLineage? Lineage => _lineage is { } known && known.History == nodes.HistoryId ? known : null;

    /// <summary>The last revision that a folder which was set aside has in common with the cluster.</summary>
    public long LastSharedRevision(LocalReplica aside) =>
        FolderMetadata.Of(aside, options.Node) is { } metadata
            ? FindFork(metadata, local.HasServed(aside)) ?? SharesNothing
            : SharesNothing;

    /// <summary>
    /// Adopts a folder of a former history, and drops its tables that the cluster does not share. It can't while no
    /// member has told this node where the histories forked.
    /// </summary>
    /// <returns>Whether the folder now belongs to this history.</returns>
    public async Task<bool> AdoptAsync()
    {
        // FormerHistory is the metadata of a folder that may be from another history. Null leaves nothing to adopt.
        if (gossip.FormerHistory is not { } former)
        {
            return true;
        }

        if (FindFork(former, local.HasRunUnderOlderVersion) is not { } fork)
        {
            return false;
        }

        var replica = local.Open();
        // The ids are equal if the folder only seemed foreign, because this node had an empty log and has only now
        // learned the id of its history. Then nothing is dropped.
        if (former.History != nodes.HistoryId)
        {
            await local.DropAfterAsync(fork, former.IsHistoryReliable).ConfigureAwait(false);
            // The ids of the tables that the former history dropped may be reused too.
            await replica.ForgetDropsAsync().ConfigureAwait(false);
            layouts.Reset();

            // Epoch 1 is that of a cluster which was never recovered. The only voter of a recovered one has the folder
            // that the operator chose, so the marks of its earlier runs must not count as a rollback.
            var isOnlyVoterAfterRecovery = options.Epoch > 1 && nodes.Current is { LocalIndex: 0, Nodes.Length: 1 };
            if (isOnlyVoterAfterRecovery)
            {
                await replica
                    .StoreMetadataAsync(MetadataKeys.Recovered, BitConverter.GetBytes(replica.Mark.Run))
                    .ConfigureAwait(false);
            }
        }

        // The metadata of a version before 0.4.0 can't prove that the tables belong to this cluster.
        var keepsAllUnproven = fork == SharesAll && !former.IsHistoryReliable;
        if (keepsAllUnproven && options.Epoch > 1 && replica.Tables.States.Count > 0)
        {
            LogOlderRecovery(logger);
        }

        // The stored progress of the tombstone sweeps still applies only if the folder has tables left.
        gossip.Adopt(keepsState: replica.Tables.States.Count > 0);
        await gossip.PersistAsync().ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Whether a mark is from before an operator recovered the cluster from this folder, and so accepted the loss of
    /// what it lacked. Its node was then the only voter, so no other could refill it. A run is one opening of the
    /// folder, and later runs have higher ids.
    /// </summary>
    private static bool PredatesRecoveryFromThisFolder(LocalReplica replica, FolderMark mark) =>
        replica.FindMetadata(MetadataKeys.Recovered) is { Length: > 0 } run && mark.Run < BitConverter.ToUInt64(run);

    /// <summary>
    /// Finds the fork: the revision after which a folder's history and the cluster's differ.
    /// <paramref name="hasRunHere"/> says whether a version before 0.4.0 may have run the folder on this node.
    /// </summary>
    /// <returns>The last revision that the folder shares with the cluster; null while that is unknown.</returns>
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

        return options.Epoch == 1 ? FindForkIfNeverRecovered(metadata, hasRunHere) : FindForkWithoutLineage();
    }

    /// <summary>The cluster was never recovered, yet the folder names another history.</summary>
    private long? FindForkIfNeverRecovered(FolderMetadata metadata, bool hasRunHere)
    {
        // Versions before 0.4.0 used the cluster id as the history id. In such a cluster, a folder that such a version
        // ran on this node is the cluster's. The decision waits until the log shows a table without a leader.
        var mayHaveRunUnderOlderVersion = !metadata.IsHistoryReliable && hasRunHere;
        if (mayHaveRunUnderOlderVersion && nodes.HistoryId == options.ClusterId)
        {
            return tables.Leaderless.Count > 0 ? SharesAll : null;
        }

        // Otherwise the folder is of another cluster, provided that this node knows its own history. With an empty log
        // it does not: it reports the cluster id instead, until it receives the first configuration.
        var knowsHistory = nodes.HistoryId != options.ClusterId || tables.Leaderless.Count > 0;
        return knowsHistory ? SharesNothing : null;
    }

    /// <summary>
    /// The cluster was recovered, but this node knows no lineage. Either it has yet to receive one, or a version before
    /// 0.4.0 did the recovery and recorded none. The latter is assumed once such an old node has sent a frame, or every
    /// other voter has sent one without a lineage. The folder then keeps all its tables.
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
        if (options.Epoch == 1 || Lineage is not null)
        {
            return;
        }

        // Releases before 0.4.0 do not describe the sender in their frames.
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
