using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Collects the metrics of subscriptions, on the leader.</summary>
/// <param name="survey">Returns the subscriptions' status; empty on a node that does not lead.</param>
internal sealed class SubscriptionsCollector(Func<IEnumerable<SubscriptionStatus>> survey) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        foreach (var status in survey())
        {
            var name = status.Name;
            var state = status.State switch
            {
                SubscriptionState.Active => "active",
                SubscriptionState.Paused => "paused",
                _ => "lost",
            };
            // The arguments after the value are labels. This gauge is always 1, and its label has the state.
            writer.Set(SubscriptionSeries.State, 1, name, state);
            writer.Set(SubscriptionSeries.Lag, status.Lag.Seconds, name);
            writer.Set(SubscriptionSeries.Backlog, status.Lag.Revisions, name);
            writer.Set(SubscriptionSeries.Failing, status.FailingSeconds ?? 0, name);
            writer.Set(SubscriptionSeries.DeadLetters, status.Dead, name);
            // Held is the history that is kept from compaction for it. HoldUse is its age as a fraction of the limit.
            writer.Set(SubscriptionSeries.Held, status.Held?.Seconds ?? 0, name);
            writer.Set(
                SubscriptionSeries.HoldUse,
                status.Held is { } held ? held.Seconds / held.LimitSeconds : 0,
                name
            );
            // CountWhileKnown is for counters that may restart at 0 or disappear, as with a new leader.
            writer.CountWhileKnown(SubscriptionSeries.Attempts, status.Attempts.Delivered, name, "delivered");
            writer.CountWhileKnown(SubscriptionSeries.Attempts, status.Attempts.Failed, name, "failed");
        }

        return default;
    }
}
