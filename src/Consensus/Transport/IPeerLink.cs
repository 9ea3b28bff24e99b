using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The client side of the connections to one other node. Calls of one kind arrive in their order, unless the connection
/// breaks. Different kinds do not wait for each other.
/// </summary>
internal interface IPeerLink : IReplicaLink, IDisposable
{
    /// <summary>
    /// The newest entry format that the other node can apply, as it reported last; 0 before its first handshake.
    /// </summary>
    int StateVersion { get; }

    /// <summary>The process that this link talks to, as of the last handshake; null for none.</summary>
    ProcessStamp? Process => null;

    /// <summary>Whether a connection to that process is open. Its machine may have failed without notice.</summary>
    bool ReachesProcess => false;

    /// <summary>
    /// Finds out, on a new connection, which process responds under the member's name at its configured address; null
    /// for none. The result becomes <see cref="Process"/>.
    /// </summary>
    Task<ProcessStamp?> IdentifyAsync() => Task.FromResult<ProcessStamp?>(null);

    /// <summary>Like <see cref="IdentifyAsync"/>, but returns the members that the process reports.</summary>
    Task<MembersReport?> GetMembersAsync() => Task.FromResult<MembersReport?>(null);

    /// <summary>Performs one handshake, in which the other node may reject this process as a duplicate.</summary>
    /// <returns>How far it has seen this member's log reach; the default if the handshake fails.</returns>
    Task<LogMark> IntroduceAsync() => Task.FromResult<LogMark>(default);

    /// <summary>
    /// The duration of the quickest recent call on a channel; zero before the first. It is available for the channels
    /// of entries, read index queries, proposals, disks and replicas.
    /// </summary>
    TimeSpan RoundTripOf(PeerChannel channel) => TimeSpan.Zero;

    TimeSpan IReplicaLink.PacingOf(PeerChannel channel) => RoundTripOf(channel);

    /// <summary>Sends a heartbeat that does not queue behind the entries in flight.</summary>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<AppendReply> BypassAsync(AppendRequest heartbeat, CancellationToken token) =>
        AppendAsync(heartbeat, token);

    /// <summary>Sends entries, or an empty heartbeat.</summary>
    /// <exception cref="PeerUnavailableException">
    /// There was no response: the connection was rejected or broke, or the request timed out.
    /// </exception>
    ValueTask<AppendReply> AppendAsync(AppendRequest request, CancellationToken token);

    /// <summary>Requests a vote or a pre-vote.</summary>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<VoteReply> VoteAsync(VoteRequest request, CancellationToken token);

    /// <summary>Opens missing connections ahead of the first request. A failure is not reported here.</summary>
    /// <exception cref="OperationCanceledException">The caller cancelled the call.</exception>
    ValueTask PrepareAsync(CancellationToken token);

    /// <summary>
    /// Asks a leader to confirm its leadership by a majority. This node's term counts towards it. It is read during
    /// this call, so the index serves only reads that began before.
    /// </summary>
    /// <returns>The read index; null when the other node does not lead or can't confirm it now.</returns>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<ReadIndexReply?> ConfirmAsync(CancellationToken token);

    /// <summary>Asks a feeder to get a read index from the leader; null if it can't.</summary>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<ReadIndexReply?> RelayConfirmAsync(CancellationToken token) =>
        throw new PeerUnavailableException("the peer does not support relaying the log to read replicas");

    /// <summary>Sends a feeder its order, and returns the replicas that are getting what they lack.</summary>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<string[]> FeedAsync(FeedOrder order, CancellationToken token) =>
        throw new PeerUnavailableException("the peer does not support relaying the log to read replicas");

    /// <summary>Reports on this node's disk, and asks about the other's.</summary>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<DiskReply> CompareDiskAsync(DiskQuery query, CancellationToken token) =>
        throw new PeerUnavailableException("the peer does not support disk health queries");

    /// <summary>Sends a frame of a snapshot: its beginning, a chunk, or the request to install it.</summary>
    /// <param name="limit">How long the other node may be silent.</param>
    /// <exception cref="PeerUnavailableException">There was no response.</exception>
    ValueTask<SnapshotReply> SendSnapshotAsync(ReadOnlyMemory<byte> frame, TimeSpan limit, CancellationToken token);

    /// <summary>A leader asks the other node to stand for election at once, and to be elected in its place.</summary>
    /// <returns>The other node's reason to decline; null when it campaigns.</returns>
    /// <exception cref="PeerUnavailableException">There was no response. The other node may be campaigning.</exception>
    ValueTask<string?> TakeOverAsync(long term, CancellationToken token);

    /// <summary>
    /// Forwards batches of transactions to the leader, which proposes them in <see cref="IPeerHandler.ProposeAsync"/>.
    /// </summary>
    /// <returns>
    /// For each batch, the outcomes of its transactions; null if it was not accepted, and the follower should forward
    /// the client's request itself.
    /// </returns>
    /// <exception cref="PeerUnavailableException">
    /// There was no response. The batches may have been proposed.
    /// </exception>
    ValueTask<Proposal[]?[]> ProposeAsync(IReadOnlyList<ProposalBatch> batches, CancellationToken token);

    /// <summary>
    /// Sends a request to the other node's replica of the tables without a leader. This default is for links that don't
    /// support those tables.
    /// </summary>
    ValueTask<TReply> IReplicaLink.CallReplicaAsync<TReply>(
        PeerChannel channel,
        ReadOnlyMemory<byte> frame,
        Func<ReadOnlyMemory<byte>, TReply> read,
        TimeSpan limit,
        CancellationToken token
    ) => throw new PeerUnavailableException("it has no replica of leaderless tables");
}

/// <summary>The other node gave no response.</summary>
internal sealed class PeerUnavailableException(string message, Exception? cause = null) : IOException(message, cause)
{
    /// <summary>Whether the request may have reached it.</summary>
    public bool IsSent { get; set; }

    /// <summary>
    /// Whether its address refuses connections, which means that the machine is up and the node's process is not.
    /// </summary>
    public bool IsConnectionRefused =>
        InnerException
            is System.Net.Sockets.SocketException { SocketErrorCode: System.Net.Sockets.SocketError.ConnectionRefused };
}

/// <summary>Entries from a leader.</summary>
/// <param name="State">The leader's state hash at an index that it has applied.</param>
/// <param name="Entries">None for a heartbeat.</param>
internal readonly record struct AppendRequest(
    long Term,
    long PreviousIndex,
    long PreviousTerm,
    long Committed,
    StateAt State,
    IReadOnlyList<LogEntry> Entries
)
{
    /// <summary>The leader whose order a feeder follows; null if the sender leads.</summary>
    public string? OnBehalfOf { get; init; }

    /// <summary>Whether a request of the same leader begins where this one ends.</summary>
    public bool IsContinuedBy(in AppendRequest next) =>
        next.Term == Term
        && next.PreviousIndex == PreviousIndex + Entries.Count
        && next.PreviousTerm == (Entries.Count == 0 ? PreviousTerm : Entries[^1].Term);
}

/// <summary>A node's state hash after an entry.</summary>
/// <param name="Index">The entry's index; 0 for none.</param>
internal readonly record struct StateAt(long Index, Hash128 Hash);

/// <summary>The response of a leader that a majority has confirmed.</summary>
/// <param name="Index">
/// Its commit index after the request arrived: a read that waits for it sees every acknowledged write.
/// </param>
/// <param name="VotersCatchingUp">How many voters are being rebuilt or get a snapshot.</param>
internal readonly record struct ReadIndexReply(long Index, long LastIndex, long VotersCatchingUp = 0);

/// <summary>A piece of a snapshot's file.</summary>
internal readonly record struct SnapshotChunk(long Term, UInt128 Id, int File, long Offset, ReadOnlyMemory<byte> Bytes);

/// <summary>The receiver's status in a snapshot transfer.</summary>
internal enum SnapshotResponse : byte
{
    /// <summary>The snapshot is rejected; the reply has the reason.</summary>
    Refused = 0,

    /// <summary>Continue at the given file and offset.</summary>
    Continue = 1,

    /// <summary>It has all of it, on the disk.</summary>
    Complete = 2,

    /// <summary>Its rows have reached the snapshot's position, through this snapshot or without it.</summary>
    Installed = 3,
}

/// <summary>A receiver's response.</summary>
/// <param name="File">The number of the file it wants next; in a rejection 0 or <see cref="NoSpace"/>.</param>
/// <param name="Reason">Why it rejects; empty otherwise.</param>
internal readonly record struct SnapshotReply(
    long Term,
    SnapshotResponse Response,
    int File,
    long Offset,
    string Reason
)
{
    /// <summary>The rejection code for a snapshot that does not fit.</summary>
    public const int NoSpace = 1;

    public bool LacksSpace => Response == SnapshotResponse.Refused && File == NoSpace;
}

/// <summary>A follower's response to entries.</summary>
/// <param name="LastIndex">The last index of its log, a hint for a leader whose entries don't fit.</param>
/// <param name="Response">DotNext's <c>HeartbeatResult</c>: whether it has stored or rejected the entries.</param>
/// <param name="Free">The free bytes of its disk; -1 when it does not say.</param>
/// <param name="IsLow">Whether that is less than its reserve.</param>
/// <param name="Clock">Its wall clock, in milliseconds since 1970; 0 when it does not say.</param>
internal readonly record struct AppendReply(
    long Term,
    long LastIndex,
    byte Response,
    long Free = -1,
    bool IsLow = false,
    long Clock = 0
)
{
    /// <summary>How far it has recovered from a lost disk.</summary>
    public RecoveryStage Recovery { get; init; }

    /// <summary>Whether its own connections to this leader fail.</summary>
    public bool CannotConnectToLeader { get; init; }

    /// <summary>
    /// How many other voters respond to it. Only a follower whose priority is above the leader's counts them, so that
    /// the leader can judge whether to hand over to it. Otherwise it is 0.
    /// </summary>
    public byte VotersReached { get; init; }
}

/// <summary>The progress of a node that started with an empty folder, or lost its log.</summary>
internal enum RecoveryStage : byte
{
    /// <summary>It has all that it ever acknowledged.</summary>
    Done = 0,

    /// <summary>Its responses count, but it gives no vote yet.</summary>
    CatchingUp = 1,

    /// <summary>Its responses do not count, because it may have been in a later term than it reports.</summary>
    TermUnknown = 2,
}

/// <summary>A candidate's request for a vote or a pre-vote.</summary>
/// <param name="Term">The candidate's term; for a pre-vote, its current one.</param>
internal readonly record struct VoteRequest(VoteKind Kind, long Term, long LastIndex, long LastTerm);

internal enum VoteKind : byte
{
    Vote = 0,

    /// <summary>A pre-vote, which changes nothing on the voter.</summary>
    PreVote = 1,

    /// <summary>A vote that is granted despite recent leader contact, because that leader is handing over.</summary>
    HandedOver = 2,
}

/// <summary>A voter's response.</summary>
/// <param name="Response">0 no, 1 yes.</param>
internal readonly record struct VoteReply(long Term, byte Response);
