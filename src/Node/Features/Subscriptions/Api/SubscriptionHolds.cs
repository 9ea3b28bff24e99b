using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Tells the compaction of history which revisions the subscriptions have not delivered yet, and so still need. Each
/// subscription holds them for at most the time in its definition's <c>Hold</c>.
/// </summary>
internal sealed class SubscriptionHolds(SubscriptionManager subscriptions) : IHistoryHolder
{
    public IEnumerable<HistoryHold> HoldsIn(IRowReader rows)
    {
        foreach (var subscription in SubscriptionRow.Names(rows).Select(name => SubscriptionRow.Find(rows, name)!))
        {
            yield return new HistoryHold(
                subscription.Name,
                FindNeeded(subscription, rows),
                subscription.Definition.Hold
            );
        }
    }

    public Task SavePositionsAsync(CancellationToken cancellation) => subscriptions.SavePositionsAsync(cancellation);

    private static long? FindNeeded(SubscriptionRow subscription, IRowReader rows)
    {
        try
        {
            // Next is the oldest revision with unfinished events. An event also shows its row before the change, so it
            // needs the revision before. If that is compacted already, the subscription is lost, and holds nothing.
            var next = subscription.ReadProgress(rows).Next;
            return EventRenderer.HasRevision(rows, next) ? next - 1 : null;
        }
        catch (ExpectationException)
        {
            // The manager reports unreadable progress. Its subscription may need any revision, until its hold ends.
            return rows.OldestRevision;
        }
    }
}
