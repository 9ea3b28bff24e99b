using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A subscription's delivery state, its <see cref="Ledger"/>, under a lock. It wakes the requests and tasks that a
/// change lets continue. As an <c>IEventSink</c>, it takes the events that the reader finds in the change log, and puts
/// them into the window: the limited set of unfinished events in memory.
/// </summary>
#pragma warning disable CA1001 // Its fields have neither timers nor handles, and late callers may still use them.
internal sealed class SharedLedger(Ledger ledger, WindowBudget budget) : IEventSink
#pragma warning restore CA1001
{
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopped = new();
    private readonly Signal _eventsReady = new();

    // Whether the reader stopped because the window was full.
    private bool _waitsForCapacity;
    private volatile bool _isLost;

    /// <summary>Wakes the task that fills the window.</summary>
    public Signal ReadNeeded { get; } = new();

    public CancellationToken Stopped => _stopped.Token;

    /// <summary>Whether the last <c>CheckForLoss</c> found that history with undelivered events is gone.</summary>
    public bool IsLost => _isLost;

    bool IEventSink.IsFull => Use(static locked => locked.Window.IsFull);

    EventPosition IEventSink.NextNeeded => Use(static locked => locked.Window.NextNeeded);

    /// <summary>
    /// Runs a function on the ledger under the lock. The function may change the ledger, but unlike
    /// <see cref="Change{T}"/>, this neither handles timeouts nor wakes waiters.
    /// </summary>
    public T Use<T>(Func<Ledger, T> read)
    {
        lock (_gate)
        {
            return read(ledger);
        }
    }

    /// <inheritdoc cref="Use{T}"/>
    public void Use(Action<Ledger> use)
    {
        lock (_gate)
        {
            use(ledger);
        }
    }

    /// <summary>Changes the ledger under the lock, and wakes the waiters that can then continue.</summary>
    public T Change<T>(Func<Ledger, T> change)
    {
        lock (_gate)
        {
            // Ends the claims that have expired, and makes the retries ready that are due.
            ledger.Advance();
            var result = change(ledger);
            if (ledger.HasReady)
            {
                _eventsReady.Raise();
            }

            // The reader continues if it stopped at a full window, or if it skipped the events of a blocked key that
            // may now need them (see ParkedLanes).
            var window = ledger.Window;
            if ((_waitsForCapacity && window.NeedsEvents) || (window.MayNeedRefill && !window.IsFull))
            {
                ReadNeeded.Raise();
            }

            return result;
        }
    }

    /// <inheritdoc cref="Change{T}"/>
    public void Change(Action<Ledger> change) =>
        Change(locked =>
        {
            change(locked);
            return true;
        });

    /// <summary>Whether the window has space. If not, freeing enough raises <see cref="ReadNeeded"/>.</summary>
    public bool HasCapacityToRead()
    {
        lock (_gate)
        {
            _waitsForCapacity = ledger.Window.IsFull;
            return !_waitsForCapacity;
        }
    }

    /// <summary>
    /// Checks whether the history that it needs was dropped. A compaction may have raced with it, or was forced.
    /// </summary>
    public void CheckForLoss(IRowReader rows)
    {
        lock (_gate)
        {
            _isLost = !EventRenderer.HasRevision(rows, ledger.Window.Next);
        }
    }

    /// <summary>Checks the condition again only when events are ready, or after <c>WakeWaiters</c>.</summary>
    /// <returns>False when the wait was cancelled, or the subscription is no longer served.</returns>
    public async ValueTask<bool> WaitUntilAsync(Func<Ledger, bool> condition, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            Task wakeUp;
            lock (_gate)
            {
                if (Stopped.IsCancellationRequested || condition(ledger))
                {
                    return !Stopped.IsCancellationRequested;
                }

                wakeUp = _eventsReady.Next;
            }

            await wakeUp.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return false;
    }

    /// <summary>Makes the callers of <see cref="WaitUntilAsync"/> check their conditions again.</summary>
    public void WakeWaiters()
    {
        lock (_gate)
        {
            _eventsReady.Raise();
        }
    }

    /// <summary>Frees the window's memory. It wakes no waiter: the subscription's tasks do that as they end.</summary>
    public void Stop()
    {
        _ = _stopped.CancelAsync();
        lock (_gate)
        {
            budget.Dispose();
        }
    }

    // Add wakes nobody, because the reader ends each batch with ReadUpTo.
    void IEventSink.Add(EventPosition position, EventMetadata metadata)
    {
        lock (_gate)
        {
            ledger.Window.Add(position, metadata);
        }
    }

    void IEventSink.ReadUpTo(EventPosition position) => Change(locked => locked.Window.ReadUpTo(position));
}
