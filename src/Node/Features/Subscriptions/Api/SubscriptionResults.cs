using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A subscription has the requested definition. <paramref name="Row"/> is the stored form of that definition.
/// </summary>
internal sealed record SubscriptionDefined(long Revision, string Name, Row Row) : Result
{
    public bool IsNew { get; init; }

    /// <summary>The secret that signs its webhook's requests; null unless this request generated it.</summary>
    public string? Secret { get; init; }
}

internal sealed record SubscriptionFound(SubscriptionStatus Status) : Result;

/// <summary>The status of each of the caller's subscriptions.</summary>
internal sealed record SubscriptionsListed(IReadOnlyList<SubscriptionStatus> Items) : Result;

/// <summary>
/// A worker has claimed events for the duration <paramref name="Until"/>. The delivery is null if there were none.
/// </summary>
internal sealed record EventsTaken(Delivery? Delivery, TimeSpan Until, bool IsPaused) : Result;

/// <summary>
/// A claim was settled (<paramref name="Until"/> is null), or extended by that duration. <paramref name="Open"/> is the
/// number of events that it still covers.
/// </summary>
internal sealed record ClaimUpdated(long Claim, int Open, TimeSpan? Until) : Result;

/// <summary>
/// A page of dead letters, each with its event's JSON. The next page starts after the id <paramref name="Next"/>, which
/// is null on the last page.
/// </summary>
internal sealed record LettersListed(IReadOnlyList<(string Id, DeadLetter Letter, byte[] Event)> Items, string? Next)
    : Result;
