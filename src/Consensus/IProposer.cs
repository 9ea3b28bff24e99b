using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>Puts transactions into the log.</summary>
public interface IProposer
{
    /// <summary>
    /// On a leader, the other voters whose disks are low, when so many are that those with room are no majority: then a write
    /// that grows would end in a cluster that commits nothing. Empty otherwise.
    /// </summary>
    IReadOnlyList<MemberStatus> VotersWithoutRoom => [];

    /// <summary>On a leader, the greatest <see cref="EntryCost"/> of a transaction that the disks take now.</summary>
    long MostCost => long.MaxValue;

    /// <summary>
    /// Proposes one transaction on this node, which must be the leader. It shares its log entry with whatever else
    /// waits at that moment.
    /// </summary>
    /// <param name="transaction">The transaction as <see cref="EntryCodec"/> encodes it; must stay unchanged until the call ends.</param>
    /// <param name="durability">When the answer may be given.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer: the answer is then <see cref="Proposal.Unknown"/> unless nothing was proposed yet.</param>
    /// <param name="held">Whether it waits for others of its caller, until <see cref="ProposeHeld"/>, so that they share an entry.</param>
    /// <returns>One of three honest answers: done, refused, unknown. Never throws for what the cluster does.</returns>
    ValueTask<Proposal> ProposeAsync(
        ReadOnlyMemory<byte> transaction, Durability durability, CancellationToken cancellation, bool held = false);

    /// <summary>
    /// Sees that transactions of a version may be proposed on this node, which must be the leader. Who proposes several in an order
    /// asks first: one that has to wait for this would be overtaken.
    /// </summary>
    /// <param name="version">The version, as <see cref="EntryCodec.FormatOf"/> tells it.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <returns>Why they may not; null when they may.</returns>
    ValueTask<Proposal?> AllowAsync(int version, CancellationToken cancellation) => default;

    /// <summary>Proposes what is held. Another's proposal may have taken it along before.</summary>
    void ProposeHeld();

    /// <summary>Has another node, which leads, propose transactions, each by itself, with <see cref="Durability.Quorum"/>.</summary>
    /// <param name="leader">The leader, as <see cref="IClusterStatus.WaitForLeaderAsync"/> told it.</param>
    /// <param name="transactions">The transactions as <see cref="EntryCodec"/> encodes them; must stay unchanged.</param>
    /// <param name="wait">How long the leader may take: less than until the deadline, since its answer tells more than none.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <returns>
    /// An answer for each, as from <see cref="ProposeAsync"/> there; null when it can't be done this way: then nothing was, and
    /// the request itself may go to the leader.
    /// </returns>
    ValueTask<Proposal[]?> ProposeToAsync(
        Member leader, IReadOnlyList<ReadOnlyMemory<byte>> transactions, TimeSpan wait, CancellationToken cancellation) =>
        ValueTask.FromResult<Proposal[]?>(null);
}

/// <summary>When a write is answered.</summary>
public enum Durability : byte
{
    /// <summary>A majority of the voters has it on disk, and it is applied here (the default).</summary>
    Quorum = 0,

    /// <summary>Every voter has it on disk.</summary>
    All = 1,

    /// <summary>The leader has it on disk: answered before it is committed, and may be lost.</summary>
    Leader = 2,
}

/// <summary>The three honest answers to a proposal.</summary>
public abstract record Proposal
{
    private Proposal()
    {
    }

    /// <summary>Committed and applied.</summary>
    /// <param name="Outcome">What it did.</param>
    /// <param name="Index">Its entry's index.</param>
    /// <param name="Term">Its entry's term.</param>
    /// <param name="OnEveryVoter">Whether <see cref="Durability.All"/> was asked for and not reached in time: then false.</param>
    public sealed record Done(Outcome Outcome, long Index, long Term, bool OnEveryVoter = true) : Proposal;

    /// <summary>On the leader's disk and on its way (<see cref="Durability.Leader"/> only).</summary>
    /// <param name="Index">Its entry's index, if it stays.</param>
    /// <param name="Term">Its entry's term.</param>
    public sealed record Accepted(long Index, long Term) : Proposal;

    /// <summary>Refused: this node does not lead. Nothing was appended.</summary>
    public sealed record NotLeader : Proposal;

    /// <summary>Refused: too much waits already. Nothing was appended.</summary>
    public sealed record Overloaded : Proposal;

    /// <summary>Refused: not all members can apply it yet. Nothing was appended.</summary>
    /// <param name="Needed">The state version that it needs.</param>
    /// <param name="Current">The cluster's.</param>
    public sealed record TooNew(int Needed, int Current) : Proposal;

    /// <summary>Refused: a disk had no room for it at its turn. Nothing was appended.</summary>
    /// <param name="Node">Whose disk it is: the leader's, or that of a voter without whom there is no majority.</param>
    /// <param name="Free">Its free bytes.</param>
    /// <param name="Most">The <see cref="EntryCost"/> that it takes; null when it is too low for any growth.</param>
    public sealed record NoRoom(string Node, long Free, long? Most) : Proposal;

    /// <summary>Nobody can say: it may be in some logs and may yet be committed, or not.</summary>
    /// <param name="Why">What cut the answer off, in a few words.</param>
    public sealed record Unknown(string Why) : Proposal;
}
