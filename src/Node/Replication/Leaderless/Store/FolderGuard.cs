using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Checks that this node's replica folder is still the one that the cluster knows. Every frame (a batch of requests or
/// responses) from another replica passes through here before its content is used. Thread-safe. It detects three cases:
/// <list type="bullet">
/// <item>The folder is from before a recovery or a restore, which starts a new history of the cluster. It serves
/// nothing until it is adopted: see FolderGuard.History.cs.</item>
/// <item>It was rolled back so far that it has missed deletes whose tombstones the others have forgotten. It could
/// bring rows back, so the node ends, and sets the folder aside.</item>
/// <item>It was rolled back a little, and lacks writes that it acknowledged. It keeps its rows, and continues as a new
/// disk. Marks reveal this: each node tells the others how far it has written, and they send that back.</item>
/// </list>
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
    private readonly PeerMarks _peerMarks = new(local);

    /// <summary>
    /// Encodes the prefix of a frame to a node: the gossip state, and this node's <see cref="FrameSender"/>. That has
    /// two marks: how far this replica has written, and how far the receiver's had when it last reported. It also has
    /// the cluster's lineage (the former epochs from which it was recovered).
    /// </summary>
    /// <param name="node">The receiver; null if it has not sent its name.</param>
    public byte[] EncodeFor(string? node) =>
        new FrameSender(
            options.Node,
            nodes.HistoryId,
            local.Open().Mark,
            node is null ? default : _peerMarks.Of(node),
            Lineage
        ).EncodeAfter(gossip.Encoded);

    /// <summary>Checks and applies what <see cref="EncodeFor"/> wrote on another node.</summary>
    /// <returns>The sender, for <see cref="RememberMark"/>; null for a node before release 0.4.0.</returns>
    /// <exception cref="InvalidDataException">The frame must be ignored.</exception>
    public async ValueTask<FrameSender?> ReceiveAsync(ReadOnlyMemory<byte> encoded)
    {
        var (gossipState, sender) = ReadPrefix(encoded.Span);
        if (sender is not null && sender.History != nodes.HistoryId)
        {
            throw new InvalidDataException($"{sender.Node} knows another history of the cluster than this node");
        }

        // After a recovery, the sender may know the former epochs, which this node needs in order to adopt its folder.
        // FormerHistory is set until that adoption.
        LearnLineage(sender);
        if (gossip.FormerHistory is not null)
        {
            throw new InvalidDataException("this node has yet to sort out its replicas of a former history");
        }

        // The folder was rolled back far, so end the node.
        if (gossip.HasMissedDeletes(gossipState))
        {
            local.FailAsRolledBack("was rolled back to an older state, and could bring deleted rows back");
        }

        // If it was rolled back a little, continue as a new disk. Several frames may prove the same rollback, and only
        // the first renews the disk.
        var replica = local.Open();
        if (sender is not null && ProvesRollback(replica, sender.ReceiverMark))
        {
            var isRenewed = await replica.RenewAsync(sender.ReceiverMark).ConfigureAwait(false);
            // The cached layouts know this disk by its old id.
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
    public GossipState GossipStateOf(ReadOnlyMemory<byte> encoded) => ReadPrefix(encoded.Span).State;

    /// <summary>
    /// Remembers how far a sender has written. Call it after the response was encoded: that must carry the previous
    /// mark, by which the sender detects its own rollback.
    /// </summary>
    public void RememberMark(FrameSender? sender)
    {
        if (sender is not null)
        {
            _peerMarks.Raise(sender.Node, sender.SenderMark);
        }
    }

    /// <summary>Writes the other members' marks to the disk.</summary>
    public Task PersistAsync() => _peerMarks.PersistAsync(gossip.Members);

    /// <summary>
    /// Whether another node remembers a mark of this replica that the folder has not reached. A mark from before a
    /// recovery from this folder does not count.
    /// </summary>
    private static bool ProvesRollback(LocalReplica replica, FolderMark mark) =>
        replica.IsBehindMark(mark) && !PredatesRecoveryFromThisFolder(replica, mark);

    /// <summary>
    /// Splits a frame's prefix into the gossip state and the sender. The state usually equals this node's, and then
    /// needs no decoding.
    /// </summary>
    private (GossipState State, FrameSender? Sender) ReadPrefix(ReadOnlySpan<byte> encoded)
    {
        var (gossipState, encodedState) = gossip.Current;
        if (!encoded.StartsWith(encodedState))
        {
            gossipState = GossipState.Read(encoded, options.Node);
            encodedState = gossipState.Encode();
        }

        // A node before 0.4.0 sends a shorter state than this version encodes, and no sender after it.
        var senderOffset = Math.Min(encodedState.Length, encoded.Length);
        return (gossipState, FrameSender.Read(encoded[senderOffset..]));
    }

    [LoggerMessage(
        1921,
        LogLevel.Warning,
        "this node's folder of the tables without a leader was rolled back: it lacks writes of which {Node} knows. It "
            + "keeps its rows, and counts for no read until the others have filled it"
    )]
    private static partial void LogSetBack(ILogger logger, string node);
}
