using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Features.Subscriptions;

internal enum SubscriptionState
{
    Active,
    Paused,

    /// <summary>History was dropped that it had yet to deliver.</summary>
    Lost,
}

internal sealed record SubscriptionStatus
{
    public required string Name { get; init; }

    /// <summary>The revision of its definition.</summary>
    public required long Revision { get; init; }

    public required JsonElement Definition { get; init; }

    [Described("The token that owns the subscription.")]
    public string? Owner { get; init; }

    [Described("True if no read-only token but the owner may take the events; otherwise absent.")]
    public bool? Exclusive { get; init; }

    public required SubscriptionState State { get; init; }

    [Described("Why the subscription is paused or lost, or is active but blocked by failing keys.")]
    public string? Reason { get; init; }

    [Described("The oldest revision with unfinished events, or else the first that was not read.")]
    public required long Next { get; init; }

    public required SubscriptionLag Lag { get; init; }

    [Described("The unfinished events that the leader has read so far.")]
    public int Open { get; init; }

    [Described("The unfinished events that a worker has claimed or a webhook request is delivering.")]
    public int Claimed { get; init; }

    [Described("The unfinished events that have failed at least once.")]
    public int Retrying { get; init; }

    [Described("The number of dead letters.")]
    public int Dead { get; init; }

    [Described("The size of the dead letters' events, in bytes.")]
    public long DeadBytes { get; init; }

    [Described("The dead letters that are queued for another delivery. Absent if there are none.")]
    public int? Replaying { get; init; }

    [Described(
        "The oldest revision that the subscription protects from compaction, its age, and the age at which that "
            + "protection ends."
    )]
    public HistoryHeld? Held { get; init; }

    [Described("For a lost subscription, the revisions that were compacted.")]
    public MissedRevisions? Missed { get; init; }

    [Described("For how long every delivery attempt has failed.")]
    public double? FailingSeconds { get; init; }

    public string? LastFailure { get; init; }

    [Described("Counted since the current leader loaded the subscription's current definition.")]
    public required AttemptCounts Attempts { get; init; }
}

/// <summary>How far behind a subscription is. The seconds are the age of its oldest unfinished event.</summary>
internal sealed record SubscriptionLag(long Revisions, double Seconds);

/// <summary>The oldest revision that a subscription keeps readable, its age, and the age at which that ends.</summary>
internal sealed record HistoryHeld(long From, double Seconds, double LimitSeconds);

/// <summary>The revisions whose events can't be delivered any more.</summary>
internal sealed record MissedRevisions(long From, long To);

/// <summary>Attempts by outcome, since this leader loaded the subscription.</summary>
internal sealed record AttemptCounts(long Delivered, long Failed, long Dead);
