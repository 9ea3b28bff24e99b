using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The metrics of subscriptions. Each has a name, a help text, the maximum number of its series, and its labels.
/// </summary>
internal static class SubscriptionSeries
{
    private const int MaxSubscriptions = SubscriptionManager.MaxSubscriptions;

    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition State = _all.Gauge(
        "raftcluster_subscription_state",
        "1 for the state of a subscription: active, paused or lost; leader only.",
        MaxSubscriptions,
        "subscription",
        "state"
    );

    public static readonly SeriesDefinition Lag = _all.Gauge(
        "raftcluster_subscription_lag_seconds",
        "Age of a subscription's oldest unfinished event; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition Backlog = _all.Gauge(
        "raftcluster_subscription_lag_revisions",
        "How many revisions a subscription is behind; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition Failing = _all.Gauge(
        "raftcluster_subscription_failing_seconds",
        "Time for which all delivery attempts of a subscription have been failing; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition DeadLetters = _all.Gauge(
        "raftcluster_subscription_dead_letters",
        "Events of a subscription whose last attempt failed; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition Held = _all.Gauge(
        "raftcluster_subscription_held_history_seconds",
        "The age of the history that is held for a subscription; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition HoldUse = _all.Gauge(
        "raftcluster_subscription_hold_ratio",
        "Age of a subscription's held history, as a fraction of its hold setting; leader only.",
        MaxSubscriptions,
        "subscription"
    );

    public static readonly SeriesDefinition Attempts = _all.Counter(
        "raftcluster_subscription_attempts_total",
        "Attempts to deliver an event of a subscription, by outcome: delivered or failed; leader only.",
        2 * MaxSubscriptions, // One for each outcome.
        "subscription",
        "outcome"
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
