using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Retains the history that subscriptions have not delivered yet.</summary>
internal sealed class SubscriptionHolds(SubscriptionManager subscriptions) : IHistoryHolder
{
    public IEnumerable<HistoryHold> HoldsIn(IRowReader rows)
    {
        foreach (var subscription in SubscriptionRow.Names(rows).Select(name => SubscriptionRow.Find(rows, name)!))
        {
            // The oldest event needs its row as it was before. A lost subscription needs nothing.
            var next = subscription.ReadProgress(rows).Next;
            long? needed = EventRenderer.HasRevision(rows, next) ? next - 1 : null;
            yield return new HistoryHold(subscription.Name, needed, subscription.Definition.Hold);
        }
    }

    public Task SavePositionsAsync(CancellationToken cancellation) => subscriptions.SavePositionsAsync(cancellation);
}
