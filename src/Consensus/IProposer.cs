using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>Puts transactions into the log.</summary>
public interface IProposer
{
    /// <summary>
    /// On a leader, the other voters whose disks are low, if the remaining voters are not a majority; otherwise empty.
    /// A write that adds data could then leave the cluster unable to commit.
    /// </summary>
    IReadOnlyList<MemberStatus> VotersLowOnSpace => [];

    /// <summary>
    /// Commits a small transaction whose outcome does not matter. It waits neither for queued writes nor for entries to
    /// be applied, so the caller must have only one in flight.
    /// </summary>
    /// <returns>True if it is committed; false if it is not, or that is unknown.</returns>
    async ValueTask<bool> TryCommitAheadAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
        await ProposeAsync(transaction, Durability.Quorum, cancellation) is Proposal.Done;

    /// <summary>
    /// On a leader, the most disk space that a transaction may need now (see <see cref="EntryCost"/>).
    /// </summary>
    long CostLimit => long.MaxValue;

    /// <summary>
    /// Proposes one transaction on this node, which must be the leader. It shares its log entry with whatever else
    /// waits at that moment.
    /// </summary>
    /// <param name="transaction">
    /// The transaction as <see cref="EntryCodec"/> encodes it; must stay unchanged until the call ends.
    /// </param>
    /// <param name="durability">When the response may be given.</param>
    /// <param name="cancellation">
    /// Cancelled when the caller waits no longer: the response is then <see cref="Proposal.Unknown"/> unless nothing
    /// was proposed yet.
    /// </param>
    /// <param name="deferred">
    /// Whether to defer it until <see cref="ProposeDeferred"/>, so that it shares an entry with the caller's other
    /// transactions.
    /// </param>
    /// <param name="origin">The conditions of the node that forwarded it; null if it was not forwarded.</param>
    /// <returns>Done, rejected, or unknown. Never throws for what the cluster does.</returns>
    ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        CancellationToken cancellation,
        bool deferred = false,
        ProposalOrigin? origin = null
    );

    /// <summary>Proposes the deferred transactions. Another caller's proposal may already have included them.</summary>
    void ProposeDeferred();

    /// <summary>
    /// Forwards transactions to the leader, which proposes each separately with <see cref="Durability.Quorum"/>.
    /// </summary>
    /// <param name="leader">The leader, as <see cref="IClusterStatus.WaitForLeaderAsync"/> returned it.</param>
    /// <param name="transactions">
    /// The transactions as <see cref="EntryCodec"/> encodes them; must stay unchanged.
    /// </param>
    /// <param name="wait">
    /// How long the leader may take. It should end before the caller's deadline, so that the leader's response arrives
    /// in time and the outcome need not be unknown.
    /// </param>
    /// <param name="authorizedAt">
    /// The log index of the rows against which the caller was checked; <see cref="long.MaxValue"/> if no row decided
    /// that. The leader does not accept the transactions if a token, role or issuer has changed since.
    /// </param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <returns>
    /// A result for each, as from <see cref="ProposeAsync"/> on the leader. Null when they can't be forwarded like
    /// this: nothing was then proposed, and the caller may forward the request itself.
    /// </returns>
    ValueTask<Proposal[]?> ProposeToAsync(
        Member leader,
        IReadOnlyList<ReadOnlyMemory<byte>> transactions,
        TimeSpan wait,
        long authorizedAt,
        CancellationToken cancellation,
        ProposalOrigin? origin = null
    ) => ValueTask.FromResult<Proposal[]?>(null);

    /// <summary>Begins an attempt to forward a write. Null if this node can't watch its log.</summary>
    /// <param name="term">The leader's term. A wrong one is safe: the leader rejects the write.</param>
    /// <param name="timeLeft">For how long the leader may propose the write; null for no limit.</param>
    /// <param name="firstPart">
    /// The <see cref="ProposalOrigin.Part"/> of the first transaction. If it is not 0, the leader may go on with other
    /// transactions, so nothing is known before its term is over.
    /// </param>
    /// <param name="parts">How many transactions to look for; 0 to send only the deadline.</param>
    IAttemptWatch? WatchAttempt(long term, TimeSpan? timeLeft, int firstPart, int parts) => null;
}

/// <summary>When a write is acknowledged.</summary>
public enum Durability : byte
{
    /// <summary>A majority of the voters has it on disk, and it is applied here (the default).</summary>
    Quorum = 0,

    /// <summary>Every voter has it on disk.</summary>
    All = 1,

    /// <summary>The leader has it on disk. It is acknowledged before it is committed, and may be lost.</summary>
    Leader = 2,
}

/// <summary>The outcome of a proposal: applied, rejected without any effect, or unknown.</summary>
public abstract record Proposal
{
    private Proposal() { }

    /// <summary>Whether it did nothing, because a table's definition is not the one that it requires.</summary>
    public bool IsTableChanged() => this is Done { Outcome: Outcome.Failed { Kind: FailureKind.TableChanged } };

    /// <summary>Committed and applied.</summary>
    /// <param name="OnEveryVoter">False if <see cref="Durability.All"/> was requested and not reached in time.</param>
    public sealed record Done(Outcome Outcome, long Index, long Term, bool OnEveryVoter = true) : Proposal
    {
        /// <summary>For a forwarded proposal: what the leader had applied then, if it has said so.</summary>
        public LeaderMark? Leader { get; set; }
    }

    /// <summary>On the leader's disk and being replicated (<see cref="Durability.Leader"/> only).</summary>
    /// <param name="Index">Its entry's index, unless the entry is lost.</param>
    public sealed record Accepted(long Index, long Term) : Proposal;

    /// <summary>Rejected: this node does not lead. Nothing was appended, or the entry was replaced.</summary>
    public sealed record NotLeader : Proposal;

    /// <summary>Rejected: too many proposals are waiting. Nothing was appended.</summary>
    public sealed record Overloaded : Proposal;

    /// <summary>Rejected: it needs an upgrade that is not finished. Nothing was appended.</summary>
    /// <param name="Needed">The state version that it needs.</param>
    /// <param name="Current">The cluster's.</param>
    public sealed record TooNew(int Needed, int Current) : Proposal;

    /// <summary>
    /// Rejected: a disk had too little free space when the entry was to be made. Nothing was appended.
    /// </summary>
    /// <param name="Node">The node with that disk: the leader, or a voter that is needed for a majority.</param>
    /// <param name="MaxCost">
    /// The maximum <see cref="EntryCost"/> that the disk accepts; null when it is too low for any growth.
    /// </param>
    public sealed record NoSpace(string Node, long Free, long? MaxCost) : Proposal;

    /// <summary>The outcome is unknown: the entry may be in some logs, and may or may not be committed later.</summary>
    public sealed record Unknown(string Why) : Proposal;
}

/// <summary>
/// How far the leader was when it responded to a forwarded write. The follower may answer its client before it has
/// applied that write itself, and then builds the client's session token from these values.
/// </summary>
/// <param name="SharedRevision">
/// A revision after which the leader has changed nothing that it shares with other sites (clusters). A client that
/// moves to another site need not wait there for any later revision.
/// </param>
/// <param name="Time">The time of the last write that the leader has applied, in µs since 1970.</param>
public sealed record LeaderMark(long SharedRevision, long Time);
