using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// A running subscription on the leader. This part fills its window, the unfinished events in memory, from the change
/// log. It also reports the subscription's status.
/// <para>
/// The window belongs to <c>_ledger</c>, the delivery state, which <c>_gate</c> guards. The signal <c>_readNeeded</c>
/// wakes the reading task, and <c>_eventsReady</c> wakes the requests that wait for it.
/// </para>
/// <para>
/// A request must not report "no events" only because the reader lags. For example, the store is at revision 20, and
/// the reader sleeps at 17. <see cref="CatchUpAsync"/> sets <c>_awaitedRevision</c> to 20, and wakes the reader. That
/// reads on, sets <c>_caughtUpRevision</c> to 20, and wakes the request.
/// </para>
/// </content>
internal sealed partial class Subscription : IEventSink
{
    /// <summary>How long a request waits for the reader to skip a backlog of irrelevant changes.</summary>
    private static readonly TimeSpan _maxCatchUp = TimeSpan.FromSeconds(2);

    // The highest revision that a request has waited for in CatchUpAsync.
    private long _awaitedRevision;

    // The last revision that the reader had read when it last went to sleep; -1 before the first time.
    private long _caughtUpRevision = -1;

    // Whether the reader stopped because the window was full.
    private bool _waitsForCapacity;

    // Whether history was dropped that the subscription had yet to deliver.
    private bool _isLost;

    bool IEventSink.IsFull => WithLedger(static ledger => ledger.Window.IsFull);

    EventPosition IEventSink.NextNeeded => WithLedger(static ledger => ledger.Window.NextNeeded);

    /// <summary>Waits until the events of all applied revisions are read, or the window is full.</summary>
    public async ValueTask CatchUpAsync(CancellationToken cancellation)
    {
        var revision = Store.Applied.Revision;
        lock (_gate)
        {
            _awaitedRevision = Math.Max(_awaitedRevision, revision);
        }

        if (Volatile.Read(ref _caughtUpRevision) < revision)
        {
            _readNeeded.Raise();
            using var limit = new TimeLimit(_maxCatchUp, _services.Time, cancellation);
            _ = await WaitUntilAsync(
                () => _caughtUpRevision >= revision || _ledger.Window.IsFull || _isLost,
                limit.Token
            );
        }
    }

    /// <summary>Returns the subscription's status.</summary>
    public SubscriptionStatus GetStatus()
    {
        using var rows = Store.Read();
        CheckForLoss(rows);
        PauseIfInvalid(rows);
        return Change(ledger => StatusOf(ledger, rows));
    }

    void IEventSink.Add(EventPosition position, EventMetadata metadata)
    {
        lock (_gate)
        {
            _ledger.Window.Add(position, metadata);
        }
    }

    void IEventSink.ReadUpTo(EventPosition position) => Change(ledger => ledger.Window.ReadUpTo(position));

    /// <summary>
    /// Runs a function on the ledger under the lock. Unlike <see cref="Change{T}"/>, it neither handles timeouts nor
    /// wakes waiters.
    /// </summary>
    public T WithLedger<T>(Func<Ledger, T> read)
    {
        lock (_gate)
        {
            return read(_ledger);
        }
    }

    // The reading task. It fills the window, the unfinished events in memory, until that is full or the change log is
    // read to its end, and then sleeps until it is needed.
    private async Task ReadAsync()
    {
        using var reader = new EventReader(Definition, BudgetOwner, _start, _services, this, _readNeeded.Raise);
        using var refill = new LaneRefill(this, _services, _readNeeded.Raise);
        while (true)
        {
            Stopped.ThrowIfCancellationRequested();
            // Take the signal's task before reading, so that a wake-up during the read is not lost.
            var needed = _readNeeded.Next;
            var awaited = Volatile.Read(ref _awaitedRevision);

            // There are two readers. The refill goes back for the events that were skipped while their key was blocked
            // (see ParkedLanes). It comes first, because those are the oldest. The other reader continues with the new
            // changes. Each returns whether it has more to read.
            var hasMore = HasCapacityToRead() && await refill.ReadAsync(reader.Next, Stopped);
            hasMore |= HasCapacityToRead() && await reader.ReadAsync(awaited, Stopped);
            if (hasMore)
            {
                await Task.Yield();
                continue;
            }

            using (var rows = Store.Read())
            {
                CheckForLoss(rows);
            }

            lock (_gate)
            {
                // Wake the requests that wait for the reader to catch up, or that must report the loss.
                if (awaited > _caughtUpRevision || _isLost)
                {
                    _eventsReady.Raise();
                }

                _caughtUpRevision = reader.Next - 1;
            }

            await needed.WaitAsync(Stopped);
        }
    }

    private bool HasCapacityToRead() =>
        WithLedger(ledger =>
        {
            _waitsForCapacity = ledger.Window.IsFull;
            return !_waitsForCapacity;
        });

    /// <summary>
    /// Checks whether the history that it needs was dropped. A compaction may have raced with it, or was forced.
    /// </summary>
    private void CheckForLoss(IRowReader rows)
    {
        lock (_gate)
        {
            _isLost = !EventRenderer.HasRevision(rows, _ledger.Window.Next);
        }
    }

    private SubscriptionStatus StatusOf(Ledger ledger, IRowReader rows)
    {
        // The oldest revision that is not finished. Delivering it needs the rows before it too, so the history is held
        // from next - 1.
        var next = ledger.Window.Next;
        var events = ledger.Window.Events;
        var behind = Math.Max(0, rows.Position.Revision - next + 1);
        var isLost = !EventRenderer.HasRevision(rows, next);
        var since = TimeOfOldestChange(ledger.Window, rows, isInHistory: behind > 0 && !isLost);
        var now = _services.Consensus.Clock.GetUtcNow();
        var seconds = since is { } time ? SecondsOf(now - UnixTime.FromMicroseconds(time)) : 0;
        // FailingSince is when the current series of failures began; 0 if the last attempt succeeded.
        var failing = now - DateTimeOffset.FromUnixTimeMilliseconds(ledger.FailingSince);
        var status = new SubscriptionStatus
        {
            Name = Name,
            Revision = Revision,
            Definition = JsonElement.Parse(_row.Row.Value.Span),
            Owner = Owner.Token,
            State = ledger.PauseReason is null ? SubscriptionState.Active : SubscriptionState.Paused,
            Reason = ledger.PauseReason,
            Next = next,
            Lag = new SubscriptionLag(behind, seconds),
            Open = events.Count(),
            Claimed = events.Count(static pending => pending.IsClaimed),
            Retrying = events.Count(static pending => pending.HasFailed),
            Dead = _storedLetters.Count,
            DeadBytes = _storedLetters.Bytes,
            Held = behind > 0 ? new HistoryHeld(next - 1, seconds, Definition.Hold.TotalSeconds) : null,
            FailingSeconds = ledger.FailingSince > 0 && events.Any() ? SecondsOf(failing) : null,
            LastFailure = ledger.LastFailure,
            Attempts = new AttemptCounts(ledger.Delivered, ledger.Failed, ledger.DeadLettered),
        };
        return WithLoss(status, isLost, rows);
    }

    /// <summary>
    /// When the oldest unfinished change was made, in microseconds since 1970: from the window if it is there, and
    /// otherwise from the history. Null if neither has it.
    /// </summary>
    private static long? TimeOfOldestChange(EventWindow window, IRowReader rows, bool isInHistory)
    {
        if (window.Oldest is { Metadata: { } metadata } oldest && oldest.Position.Revision == window.Next)
        {
            return metadata.Time;
        }

        return isInHistory ? ChangeTimes.Of(rows, window.Next) : null;
    }

    /// <summary>Marks a status as lost if the position is unknown, or if the history at it was dropped.</summary>
    private static SubscriptionStatus WithLoss(SubscriptionStatus status, bool isLost, IRowReader rows)
    {
        var next = status.Next;
        if (next == SubscriptionProgress.Unknown.Next)
        {
            const string Reason = "the backup does not record its position at the restored revision";
            return status with { State = SubscriptionState.Lost, Reason = Reason, Held = null };
        }

        return !isLost
            ? status
            : status with
            {
                State = SubscriptionState.Lost,
                Reason =
                    $"revisions {next} to {rows.OldestRevision} were dropped from the history before they "
                    + $"were delivered",
                Held = null,
                Missed = new MissedRevisions(next, rows.OldestRevision),
            };
    }

    private static double SecondsOf(TimeSpan time) => Math.Round(Math.Max(0, time.TotalSeconds), 3);
}
