using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Checks that this node's replica folder is still the one that the cluster knows. Every frame from another replica
/// passes through here before its content is used. It detects three cases: the folder belongs to another history (from
/// before a recovery); it was rolled back, and lacks writes that it acknowledged; or it has missed deletes whose
/// tombstones the others have forgotten. Thread-safe.
/// </summary>
internal sealed partial class FolderGuard(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter tables,
    LocalReplicaManager local,
    Gossip gossip,
    LayoutCache layouts,
    ILogger logger
)
{
    private readonly PeerMarks _marks = new(local);
    private readonly Lock _gate = new();

    /// <summary>
    /// The nodes that have sent a frame without a lineage, so that they can't tell where the cluster was recovered.
    /// </summary>
    private readonly ConcurrentDictionary<string, bool> _withoutLineage = new(StringComparer.Ordinal);
    private volatile ReplicaLineage? _lineage = ReplicaLineage.Load(options.Data);
    private volatile bool _hasMetOlderNode;

    /// <summary>
    /// The histories from which the cluster's current one was recovered; null while this node does not know them.
    /// </summary>
    private ReplicaLineage? Lineage => _lineage is { } known && known.History == nodes.HistoryId ? known : null;

    /// <summary>
    /// Encodes the prefix of a frame to a node: the gossip state, and this node's <see cref="FrameSender"/>. That has
    /// two marks: how far this replica has written, and how far the receiver's had when it last reported.
    /// </summary>
    /// <param name="node">The receiver; null if it has not sent its name.</param>
    public byte[] EncodeFor(string? node) =>
        new FrameSender(
            options.Node,
            nodes.HistoryId,
            local.Open().Mark,
            node is null ? default : _marks.Of(node),
            Lineage
        ).EncodeAfter(gossip.Encoded);

    /// <summary>Checks and applies what <see cref="EncodeFor"/> wrote on another node.</summary>
    /// <returns>The sender, for <see cref="RememberMark"/>; null for a node before 0.4.0.</returns>
    /// <exception cref="InvalidDataException">The frame must be ignored.</exception>
    public async ValueTask<FrameSender?> ReceiveAsync(ReadOnlyMemory<byte> encoded)
    {
        var (gossipState, sender) = Read(encoded.Span);
        if (sender is not null && sender.History != nodes.HistoryId)
        {
            throw new InvalidDataException($"{sender.Node} knows another history of the cluster than this node");
        }

        LearnLineage(sender);
        if (gossip.FormerHistory is not null)
        {
            throw new InvalidDataException("this node has yet to sort out its replicas of a former history");
        }

        if (gossip.HasMissedDeletes(gossipState))
        {
            local.FailAsRolledBack("was rolled back to an older state, and could bring deleted rows back");
        }

        var replica = local.Open();
        // The sender remembers a write position that this folder has not reached, so the folder was rolled back. It
        // continues as a new disk.
        if (
            sender is not null
            && replica.IsBehindMark(sender.ReceiverMark)
            && !PredatesRecoveryFromThisFolder(replica, sender.ReceiverMark)
        )
        {
            var isRenewed = await replica.RenewAsync(sender.ReceiverMark).ConfigureAwait(false);
            layouts.Reset();
            if (isRenewed)
            {
                LogSetBack(logger, sender.Node);
            }
        }

        gossip.Receive(gossipState);
        return sender;
    }

    /// <summary>Decodes only the gossip state from what <see cref="EncodeFor"/> wrote on another node.</summary>
    public GossipState GossipStateOf(ReadOnlyMemory<byte> encoded) => Read(encoded.Span).State;

    /// <summary>
    /// Remembers how far a sender has written. The previous mark must be sent to it first, so that it can detect a
    /// rollback.
    /// </summary>
    public void RememberMark(FrameSender? sender)
    {
        if (sender is not null)
        {
            _marks.Raise(sender.Node, sender.SenderMark);
        }
    }

    /// <summary>Writes the other members' marks to the disk.</summary>
    public Task PersistAsync() => _marks.PersistAsync(gossip.Members);

    /// <summary>The last revision that a folder which was set aside has in common with the cluster.</summary>
    public long LastSharedRevision(LocalReplica aside) =>
        FolderMetadata.Of(aside, options.Node) is { } metadata ? FindFork(metadata, local.HasServed(aside)) ?? 0 : 0;

    /// <summary>
    /// Adopts a folder of a former history, and drops its tables that the cluster does not share. It can't while no
    /// member has told this node where the histories forked.
    /// </summary>
    /// <returns>Whether the folder now belongs to this history.</returns>
    public async Task<bool> AdoptAsync()
    {
        if (gossip.FormerHistory is not { } former)
        {
            return true;
        }

        if (FindFork(former, local.HasRunUnderOlderVersion) is not { } fork)
        {
            return false;
        }

        var replica = local.Open();
        if (former.History != nodes.HistoryId)
        {
            await local.DropAfterAsync(fork, former.IsHistoryReliable).ConfigureAwait(false);
            await replica.ForgetDropsAsync().ConfigureAwait(false);
            layouts.Reset();
            // This node is the only voter of a recovered cluster, so the operator chose this folder. Marks of earlier
            // runs must not count as a rollback.
            if (options.Epoch > 1 && nodes.Current is { LocalIndex: 0, Nodes.Length: 1 })
            {
                await replica
                    .StoreMetadataAsync(MetadataKeys.Recovered, BitConverter.GetBytes(replica.Mark.Run))
                    .ConfigureAwait(false);
            }
        }

        // All tables were kept, but the older version's metadata can't prove that they belong to this cluster.
        if (fork == long.MaxValue && !former.IsHistoryReliable && options.Epoch > 1 && replica.Tables.States.Count > 0)
        {
            LogOlderRecovery(logger);
        }

        gossip.Adopt(keepsState: replica.Tables.States.Count > 0);
        await gossip.PersistAsync().ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Whether a mark is from before an operator recovered the cluster from this folder, and so accepted the loss of
    /// what it lacked. Its node was then the only voter, so no other could refill it.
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
            return long.MaxValue;
        }

        if (Lineage is { } lineage)
        {
            return lineage.LastSharedRevision(metadata, hasRunHere);
        }

        // The cluster was never recovered (epoch 1), yet the folder names another history. It may still be this
        // cluster's, if a version before 0.4.0 wrote its metadata and ran it on this node. Those versions used the
        // cluster id as the history id, so this applies only if the two are equal. The folder then keeps all its tables
        // (long.MaxValue), but the decision waits (null) until the log shows a table without a leader.
        if (options.Epoch == 1 && !metadata.IsHistoryReliable && hasRunHere && nodes.HistoryId == options.ClusterId)
        {
            return tables.Leaderless.Count > 0 ? long.MaxValue : null;
        }

        if (options.Epoch == 1)
        {
            // Otherwise the folder is of another cluster, and shares nothing (0). But a node with an empty log reports
            // the cluster id as its history id until it receives the first configuration. So the decision waits (null)
            // until the ids differ, or the log shows a table without a leader.
            return nodes.HistoryId != options.ClusterId || tables.Leaderless.Count > 0 ? 0 : null;
        }

        // The cluster was recovered, but this node knows no lineage. Either it has yet to receive one, or a version
        // before 0.4.0 did the recovery and recorded none. The latter is assumed once such an old node has sent a
        // frame, or every other voter has sent one without a lineage. The folder then keeps all its tables.
        return _hasMetOlderNode || gossip.Membership.Others.All(_withoutLineage.ContainsKey) ? long.MaxValue : null;
    }

    /// <summary>
    /// Splits a frame's prefix into the gossip state and the sender. The state usually equals this node's, and then
    /// needs no decoding.
    /// </summary>
    private (GossipState State, FrameSender? Sender) Read(ReadOnlySpan<byte> encoded)
    {
        var (gossipState, expected) = gossip.Current;
        if (!encoded.StartsWith(expected))
        {
            gossipState = GossipState.Read(encoded, options.Node);
            expected = gossipState.Encode();
        }

        return (gossipState, FrameSender.Read(encoded[Math.Min(expected.Length, encoded.Length)..]));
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

        if (sender is null)
        {
            _hasMetOlderNode = true;
        }
        else if (sender.Lineage is { } received)
        {
            lock (_gate)
            {
                local.SaveLineage(received);
                _lineage = received;
            }
        }
        else
        {
            _withoutLineage[sender.Node] = true;
        }
    }

    [LoggerMessage(
        1921,
        LogLevel.Warning,
        "this node's folder of the tables without a leader was rolled back: it lacks writes of which {Node} knows. It "
            + "keeps its rows, and counts for no read until the others have filled it"
    )]
    private static partial void LogSetBack(ILogger logger, string node);

    [LoggerMessage(
        1926,
        LogLevel.Warning,
        "a version before 0.4.0 has run this node's tables without a leader after a recovery or a restore. A table "
            + "that was made since then may show the rows of one that the recovery lost: check such tables"
    )]
    private static partial void LogOlderRecovery(ILogger logger);
}
