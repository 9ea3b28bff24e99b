using RaftCluster.Node.Subscriptions;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A subscription's definition stands as it was asked for.</summary>
internal sealed record SubscriptionDefined(long Revision, string Name, Row Row) : Result
{
    public bool IsNew { get; init; }

    /// <summary>Its secret; null unless this very request made it.</summary>
    public string? Secret { get; init; }
}

/// <summary>How a subscription stands.</summary>
internal sealed record SubscriptionFound(SubscriptionStatus Status) : Result;

/// <summary>How the caller's subscriptions stand.</summary>
internal sealed record SubscriptionsListed(IReadOnlyList<SubscriptionStatus> Items) : Result;

/// <summary>A worker has events for a time, or there are none.</summary>
internal sealed record EventsTaken(Delivery? Delivery, TimeSpan Until, bool IsPaused) : Result;

/// <summary>
/// A claim was settled, or extended by <paramref name="Until"/>. It still holds some events, or none.
/// </summary>
internal sealed record ClaimKept(long Claim, int Open, TimeSpan? Until) : Result;

/// <summary>A page of dead letters, each with its event's JSON.</summary>
internal sealed record LettersListed(
    IReadOnlyList<(string Id, DeadLetter Letter, byte[] Event)> Items, string? Next) : Result;
