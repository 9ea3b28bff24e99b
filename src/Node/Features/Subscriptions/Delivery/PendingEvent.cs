using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The metadata that the leader keeps of a change. The values stay in the history until the event is handed out.
/// </summary>
/// <param name="Time">When it happened, in microseconds since 1970 (UTC).</param>
/// <param name="Op">insert, update, delete or snapshot.</param>
/// <param name="Site">The site that wrote it; null unless the table is shared.</param>
/// <param name="Lane">Events with the same number are delivered in order.</param>
internal sealed record EventMetadata(long Time, string Op, string Table, byte[] Key, string? Site, ulong Lane)
{
    /// <summary>The operation of an initial row, which is delivered with its current state.</summary>
    public const string Snapshot = "snapshot";

    /// <summary>For a delete: whether the row's TTL or lease ran out.</summary>
    public bool HasExpired { get; init; }
}

/// <summary>
/// An event of a subscription that is not finished yet, with the state of its delivery on the leader. It waits in its
/// lane (the queue of its key), is claimed by a worker or a webhook request, and then finishes or waits for a retry.
/// The subscription's lock guards it.
/// </summary>
/// <param name="isLetter">Whether it is a dead letter that is replayed.</param>
internal sealed class PendingEvent(EventPosition position, bool isLetter)
{
    /// <summary>The <see cref="Due"/> of an event whose last attempt has failed.</summary>
    public const long Never = long.MaxValue;

    /// <summary>The <see cref="Due"/> of an event whose next attempt need not wait.</summary>
    public const long AtOnce = 0;

    /// <summary>The <see cref="Claim"/> of an event that is not handed out.</summary>
    public const long NoClaim = 0;

    public EventPosition Position => position;

    /// <summary>Whether it is a dead letter that is replayed.</summary>
    public bool IsLetter { get; set; } = isLetter;

    /// <summary>
    /// The change's metadata. It is null for an event loaded from saved progress, until the leader has read its change
    /// again.
    /// </summary>
    public EventMetadata? Metadata { get; set; }

    public int Attempts { get; set; }

    /// <summary>The time of the next attempt, in milliseconds since 1970 (UTC), or <see cref="AtOnce"/>.</summary>
    public long Due { get; set; }

    /// <summary>
    /// The number of the claim that holds it, or <see cref="NoClaim"/>. A webhook request has a negative number, which
    /// is not saved.
    /// </summary>
    public long Claim { get; set; }

    /// <summary>Whether a worker or a webhook request has it now.</summary>
    public bool IsClaimed => Claim != NoClaim;

    /// <summary>Whether no attempt is scheduled, because the last one has failed or its history is expiring.</summary>
    public bool IsOutOfAttempts => Due == Never;

    /// <summary>
    /// The last claim whose worker gave it back; 0 for none. That worker may repeat its verdict, as in a retry.
    /// </summary>
    public long ReturnedByClaim { get; set; }

    /// <summary>Why the last attempt failed, if this leader saw it.</summary>
    public string? Why { get; set; }

    /// <summary>When this leader first saw it fail, in milliseconds since 1970 (UTC).</summary>
    public long? FirstFailure { get; set; }

    /// <summary>
    /// Whether it is sent without others. It failed together with them, which does not show which event is bad.
    /// </summary>
    public bool IsSentAlone { get; set; }

    /// <summary>
    /// How often the receiver has asked to wait when it got this event. The delay grows with this count.
    /// </summary>
    public int Deferrals { get; set; }

    /// <summary>Whether it waits to be written as a dead letter, because its history is about to be dropped.</summary>
    public bool IsHistoryExpiring { get; set; }

    public bool IsFinished { get; set; }

    /// <summary>
    /// Whether an attempt has failed, including one that <see cref="Attempts"/> does not count, such as a deferral.
    /// </summary>
    public bool HasFailed => Attempts > 0 || Due > 0 || FirstFailure is not null;

    /// <summary>The form in which it is saved with the subscription's progress, without a webhook's claim.</summary>
    public OpenEvent ToOpen() => new(Position, Attempts, Due, Math.Max(NoClaim, Claim), ReturnedByClaim, IsLetter);
}
