using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>The services of a node that subscriptions use.</summary>
/// <param name="Hub">The node's changes, and its rows.</param>
/// <param name="Tables">The node's definitions, which all subscriptions share.</param>
/// <param name="Cluster">The cluster's id.</param>
/// <param name="Time">The clock.</param>
/// <param name="Log">Receives a warning when a subscription stops delivering.</param>
/// <param name="IsDiskLow">Whether any voter's disk is low.</param>
internal sealed record SubscriptionServices(
    IConsensus Consensus,
    ChangeHub Hub,
    Definitions Tables,
    NodeBudgets Budgets,
    ulong Cluster,
    TimeProvider Time,
    ILogger Log,
    Func<bool> IsDiskLow
)
{
    /// <summary>
    /// The minimum time for which history is retained, with or without a hold; null when only a request drops it.
    /// </summary>
    public TimeSpan? HistoryRetention { get; init; }

    public LetterQuota LetterQuota { get; } = new();
}

/// <summary>
/// A running subscription on the leader, for one revision of its definition and one Raft term. It reads events from the
/// change log into its <see cref="Ledger"/>, hands them to workers or to a push (a webhook), and saves its progress in
/// the log. The ledger has the unfinished events (its window), with their claims and attempts. Thread-safe.
/// </summary>
/// <remarks>
/// This part loads the subscription and hands events out. Subscription.Reading.cs fills the window and reports the
/// status, Subscription.Saving.cs writes to the log, and Subscription.Letters.cs prepares dead letters. Of their
/// fields, this part uses <c>_isLost</c> (history that was not delivered yet is gone), <c>_waitsForCapacity</c> (the
/// reader has stopped at a full window), <c>_saved</c> (the state at the last save) and <c>_letters</c> (the count and
/// bytes of the dead letters). <c>WithLedger</c> reads the ledger under the lock <c>_gate</c>.
/// </remarks>
#pragma warning disable CA1001 // Its fields have neither timers nor handles, and late callers may still use them.
internal sealed partial class Subscription : IDeliveries
#pragma warning restore CA1001
{
    /// <summary>A batch accepts no more events beyond this many bytes.</summary>
    public const int BatchBytes = 4 << 20;

    /// <summary>With this many bytes of events in open requests, a push starts no further one.</summary>
    private const int MaxPushedBytes = 4 * BatchBytes;

    private const string RestoredPauseReason =
        "the cluster was restored or recovered, so finished events may come again under new ids";

    private readonly SubscriptionServices _services;
    private readonly SubscriptionRow _row;
    private readonly SubscriptionProgress _start;
    private readonly PushSecrets? _secrets;
    private readonly long _term;
    private readonly CancellationTokenSource _stopped = new();
    private readonly Lock _gate = new();
    private readonly Ledger _ledger;
    private readonly WindowBudget _windowBudget;

    // The first signal wakes the callers that wait for events, and the second the task that reads them.
    private readonly Signal _eventsReady = new();
    private readonly Signal _readNeeded = new();

    // Pushes are claimed one at a time, since an event's length is known only when it is rendered.
    private readonly Lock _claiming = new();
    private long _pushedBytes;

    // The memory that the last claim needed for its first event, and did not get; otherwise 0.
    private long _deniedBytes;

    /// <summary>Loads a subscription from a view that has all that earlier leaders saved.</summary>
    public Subscription(SubscriptionServices services, long term, SubscriptionRow row, IRowReader rows)
    {
        _services = services;
        _term = term;
        _row = row;
        _secrets = PushSecrets.Read(rows, row.Name);
        Owner = SubscriptionOwner.Read(rows, Name);
        Ids = new EventIds(services.Consensus.HistoryId, services.Hub.Store, Owner.HasOwnIds ? Name : null);
        var progress = PauseIfRestored(row.ReadProgress(rows), services.Cluster);
        _saved = new SavedState(progress.Reached, progress.Next, Version: 0);
        _letters = new LetterTally(Owner.HasQuota ? Owner.Token : null, Definition.Table);
        _windowBudget = new WindowBudget(services.Budgets.SubscriptionWindows);

        // The ledger uses the cluster's clock. With this node's wall clock, a retry timed after a jump ahead would wait
        // for as long as the jump.
        _ledger = new Ledger(row.Definition, progress, services.Consensus.Clock, _windowBudget);

        // The ledger has the saved events now. Keep only the position, where the reader of the change log starts.
        _start = progress with
        {
            Reached = _ledger.Window.NextNeeded,
            Open = [],
            Parked = [],
        };
        LoadLetters(rows);
        services.LetterQuota.Track(Name, _letters);
        FinishDeletedLetters();
        PauseIfInvalid(rows);
    }

    public string Name => _row.Name;

    public SubscriptionDefinition Definition => _row.Definition;

    /// <summary>The revision of the definition.</summary>
    public long Revision => _row.Row.Revision;

    public PushSecrets Secrets => _secrets ?? throw new InvalidOperationException("only a push has secrets");

    public SubscriptionOwner Owner { get; }

    // Release 0.4.0 always adds that column, so the receivers of its subscriptions may rely on it.
    public bool HasKeyColumn => Definition.KeyColumn ?? Owner.IsOfStateVersion6;

    public EventIds Ids { get; }

    /// <summary>
    /// Cancelled when this node no longer serves this instance. A caller must then look the subscription up again.
    /// </summary>
    public CancellationToken Stopped => _stopped.Token;

    public bool IsPaused => WithLedger(static ledger => ledger.PauseReason is not null);

    /// <summary>Whether history was dropped that it had yet to deliver, as far as it has noticed.</summary>
    public bool IsLost => WithLedger(_ => _isLost);

    private IStateMachine Store => _services.Hub.Store;

    private bool HasCapacityToPush => Volatile.Read(ref _pushedBytes) < MaxPushedBytes;

    /// <summary>Runs the tasks that read events, save progress and send webhooks, until <see cref="End"/>.</summary>
    public Task RunAsync(IPusher? pusher) =>
        Task.WhenAll(
            RunSupervisedAsync(ReadAsync),
            RunSupervisedAsync(SavePeriodicallyAsync),
            pusher is not null && Definition.Push is not null && _secrets is not null
                ? RunSupervisedAsync(() => pusher.PushAsync(this, Stopped))
                : Task.CompletedTask
        );

    /// <summary>Stops serving the subscription. No waiter's continuation runs inside this call.</summary>
    public void End()
    {
        _ = _stopped.CancelAsync();
        lock (_gate)
        {
            _windowBudget.Dispose();
        }
    }

    /// <summary>Waits until events are ready and there is memory for them, or the subscription is lost.</summary>
    /// <returns>False when the wait was cancelled first.</returns>
    public ValueTask<bool> WaitAsync(CancellationToken cancellation) =>
        WaitToClaimAsync(() => _ledger.HasReady || _isLost, cancellation);

    /// <summary>
    /// The owner whose share of memory its events count against. A token gains nothing by having more subscriptions.
    /// </summary>
    public string BudgetOwner => Owner.HasQuota ? $"token {Owner.Token}" : Name;

    /// <summary>
    /// Claims the ready events for which there is memory; null for none. A worker's claim is valid once it is saved.
    /// </summary>
    public Delivery? Claim(int maxCount)
    {
        // A lost subscription hands out nothing.
        var (claim, events) = Change(ledger => _isLost ? (0, []) : ledger.Claim(maxCount));
        if (events.Count == 0)
        {
            return null;
        }

        var rendered = new List<DeliveredEvent>(events.Count);
        var memory = _services.Budgets.SubscriptionEvents.Open(BudgetOwner);
        using var rows = Store.Read();
        using var renderer = new EventRenderer(Name, Ids, rows, _services.Tables, memory);
        try
        {
            RenderBatch(renderer, events, rendered);
        }
        catch
        {
            // No consumer has seen these events, so they must not lose an attempt when the claim expires.
            memory.Dispose();
            Change(ledger => ledger.Release(claim));
            throw;
        }

        Volatile.Write(ref _deniedBytes, rendered.Count == 0 ? renderer.DeniedBytes : 0);
        // Events that did not fit the batch or the memory, or whose history is gone, are given back without counting an
        // attempt.
        if (rendered.Count < events.Count)
        {
            Change(ledger => ledger.Release(claim, from: rendered.Count));
            CheckForLoss(rows);
        }

        if (rendered.Count == 0)
        {
            memory.Dispose();
            return null;
        }

        return new Delivery(claim, rendered, memory);
    }

    /// <summary>Changes the ledger under the lock, and wakes the waiters that can then continue.</summary>
    public T Change<T>(Func<Ledger, T> change)
    {
        lock (_gate)
        {
            // Ends the claims that have expired, and makes the retries ready that are due.
            _ledger.Advance();
            var result = change(_ledger);
            if (_ledger.HasReady)
            {
                _eventsReady.Raise();
            }

            // The reader continues if it stopped at a full window, or if it skipped the events of a blocked key that
            // may now need them (see ParkedLanes).
            if ((_waitsForCapacity || _ledger.Window.MayNeedRefill) && !_ledger.Window.IsFull)
            {
                _readNeeded.Raise();
            }

            return result;
        }
    }

    /// <inheritdoc cref="Change{T}"/>
    public void Change(Action<Ledger> change) =>
        Change(ledger =>
        {
            change(ledger);
            return true;
        });

    /// <summary>Returns why the subscription can't deliver with its current definition; null if it can.</summary>
    public string? FindDefinitionError(IRowReader rows)
    {
        if (Definition.Push is not null && _secrets is null)
        {
            return "its secret is not in the restored backup: define it again";
        }

        if (
            Definition.Table is not { } name
            || _services.Tables.Find(rows, name, rows.Position.Revision) is not { } table
        )
        {
            return null;
        }

        if (table.Definition.Leaderless is not null)
        {
            return $"{name} was recreated without a leader, so it has no change log";
        }

        return Definition.CheckColumns(table.Definition) is { } unfit
            ? $"{name} has changed, and {unfit.Path} {unfit.Detail}: change the subscription, and resume it"
            : null;
    }

    /// <summary>Waits until <see cref="TryNext"/> may have events for a webhook.</summary>
    /// <returns>False when the wait was cancelled, or the subscription is no longer served.</returns>
    public ValueTask<bool> WaitForNextAsync(CancellationToken cancellation) =>
        WaitToClaimAsync(() => _ledger.HasReady && !_isLost && HasCapacityToPush, cancellation);

    /// <summary>Records the outcome of a webhook request, whose bytes then no longer count as open.</summary>
    public void Report(Delivery delivery, DeliveryOutcome outcome)
    {
        _ = Interlocked.Add(ref _pushedBytes, -delivery.Bytes);
        Change(ledger => ledger.Report(delivery.Claim, outcome));
    }

    /// <summary>Claims the events of one webhook request; null if none is ready, or too many bytes are open.</summary>
    public Delivery? TryNext()
    {
        lock (_claiming)
        {
            if (!HasCapacityToPush || Claim(Definition.Push!.Max) is not { } delivery)
            {
                return null;
            }

            _ = Interlocked.Add(ref _pushedBytes, delivery.Bytes);
            return delivery;
        }
    }

    /// <summary>
    /// Reads the events' rows from the history, in order. It stops when the batch is full, memory is short, or an
    /// event's history is gone.
    /// </summary>
    private static void RenderBatch(EventRenderer renderer, List<PendingEvent> events, List<DeliveredEvent> rendered)
    {
        foreach (var pending in events)
        {
            if (renderer.Bytes >= BatchBytes || renderer.Render(pending) is not { } delivered)
            {
                return;
            }

            rendered.Add(delivered);
        }
    }

    /// <summary>
    /// Pauses progress that comes from another cluster's backup, because a copy of production must not call
    /// production's receivers. It also drops the claims, because the old cluster's workers are gone.
    /// </summary>
    private static SubscriptionProgress PauseIfRestored(SubscriptionProgress saved, ulong cluster)
    {
        if (saved.Cluster == cluster)
        {
            return saved;
        }

        return saved with
        {
            Cluster = cluster,
            Pause = RestoredPauseReason,
            Open = [.. saved.Open.Select(static open => open with { Claim = 0 })],
        };
    }

    /// <summary>
    /// Finishes the dead letters that the former leader was replaying, but that were deleted since. They are the ones
    /// for which <see cref="LoadLetters"/> has found no metadata.
    /// </summary>
    private void FinishDeletedLetters()
    {
        var window = _ledger.Window;
        window.Letters.Where(static letter => letter.Metadata is null).ToList().ForEach(window.Finish);
    }

    /// <summary>Waits for the memory that the last claim lacked, if any, and then until events are ready.</summary>
    private async ValueTask<bool> WaitToClaimAsync(Func<bool> isReady, CancellationToken cancellation)
    {
        if (Volatile.Read(ref _deniedBytes) is > 0 and var bytes)
        {
            // Wait in the pool's queue. The claim that follows reserves the memory that is released here.
            using var cancelledOrStopped = CancellationTokenSource.CreateLinkedTokenSource(cancellation, Stopped);
            using var memory = _services.Budgets.SubscriptionEvents.Open(BudgetOwner);
            await memory
                .ResizeAsync(bytes, cancelledOrStopped.Token)
                .AsTask()
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await WaitUntilAsync(isReady, cancellation);
    }

    /// <returns>False when the wait was cancelled, or the subscription is no longer served.</returns>
    private async ValueTask<bool> WaitUntilAsync(Func<bool> condition, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            Task wakeUp;
            lock (_gate)
            {
                if (Stopped.IsCancellationRequested || condition())
                {
                    return !Stopped.IsCancellationRequested;
                }

                wakeUp = _eventsReady.Next;
            }

            await wakeUp.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return false;
    }

    private void PauseIfInvalid(IRowReader rows)
    {
        if (FindDefinitionError(rows) is { } error)
        {
            Change(ledger => ledger.PauseFor(error));
        }
    }

    /// <summary>
    /// Runs one of the subscription's tasks. A failure of the store fails the node. Any other exception is logged, and
    /// ends only this instance.
    /// </summary>
    private async Task RunSupervisedAsync(Func<Task> work)
    {
        var isDone = false;
        await BackgroundTasks.RunAsync($"subscription {Name}", OnFailure.Log, RunAsync, Stopped);
        if (!isDone && !Stopped.IsCancellationRequested)
        {
            // The task has failed. End this instance, so that it is loaded again, after a pause that avoids a tight
            // loop. A bad stored row must not end the node, and a lack of memory must not stop the deliveries for good.
            await Task.Delay(TimeSpan.FromSeconds(1), Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            End();
        }

        // Wake the waiters, so that they notice that the subscription has stopped.
        lock (_gate)
        {
            _eventsReady.Raise();
        }

        async Task RunAsync(CancellationToken stopped)
        {
            try
            {
                await Task.Run(work, CancellationToken.None);
            }
            catch (StateMachine.Storage.StorageException failed)
            {
                _services.Consensus.Fail(failed);
            }

            isDone = true;
        }
    }

    [LoggerMessage(1452, LogLevel.Warning, "subscription {Name} is {State}: {Reason}")]
    private static partial void LogStopped(ILogger logger, string name, string state, string reason);

    [LoggerMessage(
        1453,
        LogLevel.Warning,
        "subscription {Name} delivers finished events again, because this leader "
            + "has too little memory for its saved progress: give all voters the same memory"
    )]
    private static partial void LogForgotten(ILogger logger, string name);
}
