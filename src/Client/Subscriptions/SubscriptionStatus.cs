using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>Whether a subscription delivers.</summary>
public enum SubscriptionState
{
    /// <summary>The subscription is delivering events.</summary>
    Active,

    /// <summary>It waits to be resumed.</summary>
    Paused,

    /// <summary>History that it needed is gone. It waits for a replay.</summary>
    Lost,
}

/// <summary>The status of a subscription, as the leader sees it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Revision">The revision of its definition.</param>
/// <param name="Definition">Its definition, without secrets.</param>
/// <param name="State">Whether it delivers.</param>
/// <param name="Next">The oldest revision that it has not finished.</param>
/// <param name="Lag">How far it is behind.</param>
public sealed record SubscriptionStatus(
    string Name,
    long Revision,
    SubscriptionDefinition Definition,
    SubscriptionState State,
    long Next,
    SubscriptionLag Lag
)
{
    /// <summary>The name of the token that owns it; null for none.</summary>
    public string? Owner { get; init; }

    /// <summary>Whether no read-only token but the owner may take its events.</summary>
    public bool Exclusive { get; init; }

    /// <summary>Why it is paused or lost, or is active but blocked by failing keys.</summary>
    public string? Reason { get; init; }

    /// <summary>The events that the leader has read and that are not finished.</summary>
    public long Open { get; init; }

    /// <summary>The events that a worker or a request has now.</summary>
    public long Claimed { get; init; }

    /// <summary>The events that wait for another attempt.</summary>
    public long Retrying { get; init; }

    /// <summary>How many dead letters it has.</summary>
    public long Dead { get; init; }

    /// <summary>The length of their events, in bytes.</summary>
    public long DeadBytes { get; init; }

    /// <summary>
    /// The old revisions that are kept from compaction because it has yet to deliver them; null for none.
    /// </summary>
    public HeldHistory? Held { get; init; }

    /// <summary>The revisions that it has lost; null for none.</summary>
    public MissedRevisions? Missed { get; init; }

    /// <summary>For how long all attempts have failed; null when the last one did not.</summary>
    public double? FailingSeconds { get; init; }

    /// <summary>Why the last failed attempt failed.</summary>
    public string? LastFailure { get; init; }

    /// <summary>The outcomes of delivery attempts under the current leader.</summary>
    public SubscriptionAttempts? Attempts { get; init; }

    /// <summary>The status as the node wrote it.</summary>
    [JsonIgnore]
    public string Json { get; init; } = "";
}

/// <summary>How far a subscription is behind.</summary>
/// <param name="Revisions">In revisions.</param>
/// <param name="Seconds">The age of its oldest unfinished event.</param>
public sealed record SubscriptionLag(long Revisions, double Seconds);

/// <summary>The history that the cluster holds for a subscription.</summary>
/// <param name="From">Its oldest revision.</param>
/// <param name="Seconds">That revision's age.</param>
/// <param name="LimitSeconds">The age from which the cluster no longer holds it.</param>
public sealed record HeldHistory(long From, double Seconds, double LimitSeconds);

/// <summary>Revisions that were dropped before a subscription had delivered them.</summary>
/// <param name="From">The first.</param>
/// <param name="To">The last.</param>
public sealed record MissedRevisions(long From, long To);

/// <summary>How the attempts of a subscription's events ended.</summary>
/// <param name="Delivered">The number that succeeded.</param>
/// <param name="Failed">The number that failed.</param>
/// <param name="Dead">The number that produced a dead letter.</param>
public sealed record SubscriptionAttempts(long Delivered, long Failed, long Dead);

/// <summary>A subscription as it was stored.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Revision">The revision of its definition.</param>
/// <param name="Definition">Its definition, with the defaults and without secrets.</param>
/// <param name="Secret">A webhook's signing secret, if this call generated it. No later response includes it.</param>
public sealed record DefinedSubscription(string Name, long Revision, SubscriptionDefinition Definition, string? Secret)
{
    /// <summary>Whether this call made the subscription.</summary>
    [JsonIgnore]
    public bool IsNew { get; init; }

    /// <summary>The response as the node wrote it.</summary>
    [JsonIgnore]
    public string Json { get; init; } = "";

    /// <summary>Returns only the name, so that the secret is never logged.</summary>
    public override string ToString() => Name;
}

/// <summary>One change of one row, as a subscription delivers it.</summary>
/// <param name="Id">The event's id. It is the same on every attempt, so use it to detect duplicates.</param>
/// <param name="Revision">The change's revision.</param>
/// <param name="At">When the leader accepted the change.</param>
/// <param name="Attempt">Which attempt this is, from 1.</param>
/// <param name="Change">What was done to the row.</param>
public sealed record SubscriptionEvent(string Id, long Revision, DateTimeOffset At, int Attempt, Change Change);

/// <summary>An event whose last attempt failed.</summary>
/// <param name="Event">The event.</param>
/// <param name="At">When the event became a dead letter.</param>
/// <param name="Attempts">How many attempts failed.</param>
/// <param name="Why">Why the last attempt failed.</param>
public sealed record DeadLetter(SubscriptionEvent Event, DateTimeOffset At, int Attempts, string? Why)
{
    /// <summary>The dead letter as the node wrote it.</summary>
    public string Json { get; init; } = "";
}
