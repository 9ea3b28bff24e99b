using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The second reader of a subscription's change log. The leader has only a window of unfinished events in memory,
/// queued in lanes, by default one for each key. When a key is blocked, the first reader skips its events, and its lane
/// is parked (see <see cref="ParkedLanes"/>). Once that lane is empty, this reader goes back and adds the skipped
/// events to the window. Not thread-safe.
/// </summary>
/// <param name="wake">Called when there may be more.</param>
internal sealed class LaneRefill(Subscription subscription, SubscriptionServices services, Action wake)
    : IEventSink,
        IDisposable
{
    private EventReader? _reader;

    // This class is its own reader's sink. It passes the events on to the window, which Ledger.Use locks.
    bool IEventSink.IsFull =>
        subscription.Ledger.Use(static ledger => ledger.Window.IsFull || !ledger.Window.Parked.IsRefilling);

    EventPosition IEventSink.NextNeeded => subscription.Ledger.Use(static ledger => ledger.Window.Parked.Reached);

    /// <summary>
    /// Continues the running refill, or starts one for the parked lanes that are empty, and reads a bounded number of
    /// changes.
    /// </summary>
    /// <param name="firstReader">The revision that the window's first reader has reached.</param>
    /// <returns>Whether more can be read at once.</returns>
    public async ValueTask<bool> ReadAsync(long firstReader, CancellationToken cancellation)
    {
        if (!IsRefilling())
        {
            // The last refill has ended, and the next one starts at another position.
            _reader?.Dispose();
            _reader = null;
            if (subscription.Ledger.Use(static ledger => ledger.Window.BeginRefill()) is not { } from)
            {
                return false;
            }

            // This progress is never saved. It only tells the reader where to start, so it needs no cluster id.
            _reader = new EventReader(
                subscription.Name,
                subscription.Definition,
                subscription.BudgetOwner,
                new SubscriptionProgress(Cluster: 0, Reached: from),
                services,
                this,
                wake
            );
        }

        // The refill must catch up with the first reader, so it reads at least to the last revision that the first
        // reader has completed. If the refill has ended, return true too: other lanes may wait for the next one.
        return await _reader!.ReadAsync(awaited: firstReader - 1, cancellation) || !IsRefilling();
    }

    public void Dispose()
    {
        _reader?.Dispose();
        _reader = null;
    }

    void IEventSink.Add(EventPosition position, EventMetadata metadata) =>
        subscription.Ledger.Use(ledger => ledger.Window.Refill(position, metadata));

    void IEventSink.ReadUpTo(EventPosition position) =>
        subscription.Ledger.Change(ledger => ledger.Window.RefilledUpTo(position));

    private bool IsRefilling() => subscription.Ledger.Use(static ledger => ledger.Window.Parked.IsRefilling);
}
