using System.Globalization;

namespace RaftCluster.Node.Consensus;

/// <summary>What a node tells the leader about a write that it forwards.</summary>
/// <param name="Attempt">
/// The id with which the leader tags the write in the log; 0 if the forwarding node does not look for it there.
/// </param>
/// <param name="Term">The only term in which a tagged write may be proposed.</param>
/// <param name="Expires">
/// The request's deadline in cluster time (µs since 1970). A timeout alone would miss the time that the write spends in
/// a queue, or in the socket of a frozen leader.
/// </param>
public sealed record ProposalOrigin(ulong Attempt, long Term, long Expires)
{
    /// <summary>The value of <see cref="Expires"/> for no deadline.</summary>
    public const long Never = long.MaxValue;

    /// <summary>Which transaction of the attempt this is, such as the number of an item in a batch.</summary>
    public int Part { get; init; }

    /// <summary>
    /// The origin for one of several steps, from which the forwarding node can't build a response. If it finds a step
    /// in the log, the outcome stays unknown. Steps have their own deadlines.
    /// </summary>
    public ProposalOrigin AsStep() => this with { Part = -1, Expires = Never };

    /// <summary>Whether the leader of a term may propose the write now.</summary>
    public bool Allows(long term, TimeProvider clock) =>
        (Attempt == 0 || term == Term) && UnixTime.ToMicroseconds(clock.GetUtcNow()) < Expires;

    /// <summary>The form in an HTTP header.</summary>
    public string ToHeader() => string.Create(CultureInfo.InvariantCulture, $"{Attempt} {Term} {Expires}");

    /// <summary>Parses <see cref="ToHeader"/>; null if the text is malformed.</summary>
    public static ProposalOrigin? FromHeader(string text) =>
        text.Split(' ') is [var first, var second, var third, ..]
        && ulong.TryParse(first, CultureInfo.InvariantCulture, out var attempt)
        && long.TryParse(second, CultureInfo.InvariantCulture, out var term)
        && long.TryParse(third, CultureInfo.InvariantCulture, out var expires)
            ? new ProposalOrigin(attempt, term, expires)
            : null;
}

/// <summary>Watches the log for one attempt to forward a write, until it is disposed.</summary>
public interface IAttemptWatch : IDisposable
{
    /// <summary>What the leader must get with the write.</summary>
    ProposalOrigin Origin { get; }

    /// <summary>Cancelled when the attempt's term is over, if <see cref="Outcomes"/> then has the result.</summary>
    CancellationToken Settled { get; }

    /// <summary>
    /// For each part, <see cref="Proposal.Done"/>, or <see cref="Proposal.NotLeader"/> if it can never be committed.
    /// Null if the entries that this node has applied leave any doubt.
    /// </summary>
    Proposal[]? Outcomes();
}
