using System.Text.Json;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Whether a subscription delivers.</summary>
internal enum SubscriptionState
{
    Active,
    Paused,

    /// <summary>History was dropped that it had yet to deliver.</summary>
    Lost,
}

/// <summary>A subscription's status, as the leader knows it.</summary>
internal sealed record SubscriptionStatus
{
    public required string Name { get; init; }

    /// <summary>The revision of its definition.</summary>
    public required long Revision { get; init; }

    public required JsonElement Definition { get; init; }

    /// <summary>The name of the token that owns it.</summary>
    public string? Owner { get; init; }

    public required SubscriptionState State { get; init; }

    /// <summary>Why it is not active.</summary>
    public string? Reason { get; init; }

    /// <summary>The oldest revision with unfinished events, or else the first that was not read.</summary>
    public required long Next { get; init; }

    public required SubscriptionLag Lag { get; init; }

    /// <summary>The unfinished events that the leader has read so far.</summary>
    public int Open { get; init; }

    /// <summary>How many of the open events workers have claimed.</summary>
    public int Claimed { get; init; }

    /// <summary>How many of the open events have had a failed attempt.</summary>
    public int Retrying { get; init; }

    /// <summary>The number of its dead letters.</summary>
    public int Dead { get; init; }

    /// <summary>Their total size.</summary>
    public long DeadBytes { get; init; }

    /// <summary>The history that it keeps from being compacted; null when it holds none.</summary>
    public HistoryHeld? Held { get; init; }

    /// <summary>What a lost subscription has missed; null otherwise.</summary>
    public MissedRevisions? Missed { get; init; }

    /// <summary>For how long every attempt has failed; null when it is not failing.</summary>
    public double? FailingSeconds { get; init; }

    public string? LastFailure { get; init; }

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
