using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Fills a subscription's window, the unfinished events in memory, from the change log.</summary>
/// <remarks>
/// A request must not report "no events" only because the reader lags. For example, the store is at revision 20, and
/// the reader sleeps at 17. <see cref="CatchUpAsync"/> then wakes the reader, which reads to 20 and wakes the request.
/// </remarks>
/// <param name="shared">The subscription's delivery state, which has the window and receives the events.</param>
/// <param name="start">The saved progress, which says where reading starts.</param>
internal sealed class WindowFiller(
    Subscription subscription,
    SharedLedger shared,
    SubscriptionProgress start,
    SubscriptionServices services
)
{
    /// <summary>How long a request waits for the reader to skip a backlog of irrelevant changes.</summary>
    private static readonly TimeSpan _maxCatchUp = TimeSpan.FromSeconds(2);

    // The highest revision that a request has waited for in CatchUpAsync.
    private readonly Lock _gate = new();
    private long _awaitedRevision;

    // The last revision that the reader had read when it last went to sleep; -1 before the first time.
    private long _caughtUpRevision = -1;

    /// <summary>Waits until the events of all applied revisions are read, or the window is full.</summary>
    public async ValueTask CatchUpAsync(CancellationToken cancellation)
    {
        var revision = services.Hub.Store.Applied.Revision;
        lock (_gate)
        {
            _awaitedRevision = Math.Max(_awaitedRevision, revision);
        }

        if (Volatile.Read(ref _caughtUpRevision) < revision)
        {
            shared.ReadNeeded.Raise();
            using var limit = new TimeLimit(_maxCatchUp, services.Time, cancellation);
            _ = await shared.WaitUntilAsync(
                ledger => Volatile.Read(ref _caughtUpRevision) >= revision || ledger.Window.IsFull || shared.IsLost,
                limit.Token
            );
        }
    }

    /// <summary>Reads until the window is full or the change log ends, and then sleeps until it is needed.</summary>
    public async Task RunAsync()
    {
        using var reader = new EventReader(
            subscription.Name,
            subscription.Definition,
            subscription.BudgetOwner,
            start,
            services,
            shared,
            shared.ReadNeeded.Raise
        );
        using var refill = new LaneRefill(subscription, services, shared.ReadNeeded.Raise);
        while (true)
        {
            subscription.Stopped.ThrowIfCancellationRequested();
            // Take the signal's task before reading, so that a wake-up during the read is not lost.
            var needed = shared.ReadNeeded.Next;
            var awaited = Volatile.Read(ref _awaitedRevision);

            // There are two readers. The refill goes back for the events that were skipped while their key was blocked
            // (see ParkedLanes). It comes first, because those are the oldest. The other reader continues with the new
            // changes. Each returns whether it has more to read.
            var hasMore = shared.HasCapacityToRead() && await refill.ReadAsync(reader.Next, subscription.Stopped);
            hasMore |= shared.HasCapacityToRead() && await reader.ReadAsync(awaited, subscription.Stopped);
            if (hasMore)
            {
                await Task.Yield();
                continue;
            }

            using (var rows = services.Hub.Store.Read())
            {
                shared.CheckForLoss(rows);
            }

            // Wake the requests that wait for the reader to catch up, or that must report the loss.
            var before = Interlocked.Exchange(ref _caughtUpRevision, reader.Next - 1);
            if (awaited > before || shared.IsLost)
            {
                shared.WakeWaiters();
            }

            await needed.WaitAsync(subscription.Stopped);
        }
    }
}
