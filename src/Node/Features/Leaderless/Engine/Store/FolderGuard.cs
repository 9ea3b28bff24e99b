using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Checks that this node's replica folder was not replaced by an older copy (rolled back), as by a disk snapshot, and
/// still belongs to the cluster. Otherwise the node would serve old rows as current. Every frame (a batch of requests
/// or responses) from another replica passes through here before its content is used. Thread-safe. It detects three
/// cases:
/// <list type="bullet">
/// <item>The folder is from before a recovery or a restore, each of which starts a new history (epoch) of the cluster.
/// It serves nothing until it is adopted: FolderGuard.History.cs drops its tables that the new history lacks.</item>
/// <item>It was rolled back so far that it has missed deletes whose tombstones the others have forgotten. It could
/// bring rows back, so the node ends, and sets the folder aside at its next start.</item>
/// <item>It was rolled back a little, and lacks writes that it acknowledged. It keeps its rows, but gets a new disk id,
/// so that it counts for no read until the others have refilled it. Each frame tells the receiver how far the sender
/// has written (its mark), and repeats the receiver's last mark. A folder that is behind its own last mark was rolled
/// back.</item>
/// </list>
/// </summary>
/// <param name="nodes">The members, and the id of the cluster's current history.</param>
/// <param name="gossip">The state that every frame reports: the members, and the progress of tombstone sweeps.</param>
/// <param name="layouts">Caches which disks own the partitions of placed tables.</param>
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
    /// <summary>For each other member, how far its replica had written when it last reported.</summary>
    private readonly PeerMarks _peerMarks = new(local);

    /// <inheritdoc cref="PeerMarks.ReplacedDisks"/>
    public int ReplacedDisks => _peerMarks.ReplacedDisks;

    /// <summary>
    /// Encodes the prefix of a frame to a node: the gossip state, and what the receiver needs to check its own folder.
    /// <c>Ancestry</c> lists the former histories from which the cluster was recovered, if this node knows any.
    /// </summary>
    public byte[] EncodeFor(string node) =>
        new FrameSender(
            options.Node,
            nodes.HistoryId,
            SenderMark: local.Open().Identity.Mark,
            ReceiverMark: _peerMarks.Of(node),
            Ancestry
        ).EncodeAfter(gossip.Encoded);

    /// <summary>Checks and applies what <see cref="EncodeFor"/> wrote on another node.</summary>
    /// <returns>The sender, for <see cref="RememberMark"/>.</returns>
    /// <exception cref="InvalidDataException">The frame must be ignored.</exception>
    public async ValueTask<FrameSender> ReceiveAsync(ReadOnlyMemory<byte> encoded)
    {
        var (gossipState, sender) = ReadPrefix(encoded.Span);
        if (sender.History != nodes.HistoryId)
        {
            throw new InvalidDataException(
                $"{sender.Node} belongs to a different incarnation of the cluster than this node"
            );
        }

        // Case 1: the folder is of a former history, and awaits its adoption. That needs the list of the cluster's
        // former histories (its ancestry), so take it from the sender even if the frame is then ignored.
        LearnAncestry(sender);
        if (gossip.FormerHistory is not null)
        {
            throw new InvalidDataException(
                "this node has not finished checking its replicas from an earlier incarnation of the cluster"
            );
        }

        // Case 2: the cluster has removed tombstones in a sweep that this folder does not know of. A sweep waits until
        // every member has stored it, so the folder is an old copy. FailAsRolledBack does not return.
        if (gossip.HasMissedDeletes(gossipState))
        {
            local.FailAsRolledBack("was rolled back to an older state, and could bring deleted rows back");
        }

        // Case 3: the folder was rolled back a little, and RenewAsync gives it a new disk id. Several frames may prove
        // the same rollback, and only the first one gets true.
        var replica = local.Open();
        if (ProvesRollback(replica, sender.ReceiverMark))
        {
            var isRenewed = await replica.Identity.RenewAsync(sender.ReceiverMark);
            // The cached layouts know this disk by its old id.
            layouts.Reset();
            if (isRenewed)
            {
                LogSetBack(logger, sender.Node);
            }
        }

        await replica.Identity.OvertakeAsync(sender.ReceiverMark);
        gossip.Receive(gossipState);
        return sender;
    }

    /// <summary>Decodes only the gossip state from what <see cref="EncodeFor"/> wrote on another node.</summary>
    public GossipState GossipStateOf(ReadOnlyMemory<byte> encoded) => ReadPrefix(encoded.Span).State;

    /// <summary>
    /// Remembers how far a sender has written. Call it after the response was encoded: that must carry the previous
    /// mark, by which the sender detects its own rollback.
    /// </summary>
    public void RememberMark(FrameSender sender) => _peerMarks.Raise(sender.Node, sender.SenderMark);

    /// <summary>Writes the other members' marks to the disk.</summary>
    public Task PersistAsync() => _peerMarks.PersistAsync(gossip.MemberNames);

    /// <summary>
    /// Whether another node remembers a mark of this replica that the folder has not reached. If an operator has since
    /// recovered the cluster from this very folder, that loss was accepted, so such an older mark does not count.
    /// </summary>
    private static bool ProvesRollback(LocalReplica replica, FolderMark mark) =>
        replica.Identity.IsBehindMark(mark) && !PredatesRecoveryFromThisFolder(replica, mark);

    /// <summary>
    /// Splits a frame's prefix into the gossip state and the sender. The state usually equals this node's, and then
    /// needs no decoding.
    /// </summary>
    private (GossipState State, FrameSender Sender) ReadPrefix(ReadOnlySpan<byte> encoded)
    {
        var (gossipState, encodedState) = gossip.Current;
        if (!encoded.StartsWith(encodedState))
        {
            gossipState = GossipState.Read(encoded, options.Node);

            // Encoding it again gives its length, and so the offset of the sender.
            encodedState = gossipState.Encode();
        }

        // A truncated frame may be shorter than that. Reading the sender then rejects it.
        return (gossipState, FrameSender.Read(encoded[Math.Min(encodedState.Length, encoded.Length)..]));
    }

    [LoggerMessage(
        1921,
        LogLevel.Warning,
        "this node's directory of the leaderless tables was rolled back: it lacks writes that {Node} knows it had. "
            + "It keeps its rows, and does not count toward read quorums until it has been refilled from the other "
            + "replicas"
    )]
    private static partial void LogSetBack(ILogger logger, string node);
}
