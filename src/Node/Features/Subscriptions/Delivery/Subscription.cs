using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>The services of a node that subscriptions use.</summary>
/// <param name="Tables">The node's definitions, which all subscriptions share.</param>
/// <param name="Log">Receives a warning when a subscription stops delivering.</param>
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
    /// The minimum time for which history is retained, whatever a subscription holds; null if only a request drops it.
    /// </summary>
    public TimeSpan? HistoryRetention { get; init; }

    public LetterQuota LetterQuota { get; } = new();

    public ObjectFailures Failures { get; } = new("subscription", Time);
}

/// <summary>
/// A running subscription on the leader, for one revision of its definition and one Raft term. It delivers changes of
/// rows as events, to workers that fetch them or to a webhook (a push). Thread-safe.
/// </summary>
/// <remarks>
/// An event passes these parts:
/// <list type="number">
/// <item><see cref="Filler"/> reads it from the change log.</item>
/// <item><see cref="Ledger"/> has it in memory until it is finished, with its attempts and its claim.</item>
/// <item>A worker's request claims it (<c>WaitAsync</c>, <c>Claim</c>), which reserves it for that worker. Or the
/// pusher does (<c>WaitForNextAsync</c>, <c>TryNext</c>), and then calls <c>Report</c>.</item>
/// <item><see cref="Saver"/> writes the progress to the Raft log, on a request or at a periodic tick.</item>
/// <item><see cref="Letters"/> makes it a dead letter, a stored copy, if its last attempt has failed.</item>
/// </list>
/// A subscription is lost if history with its undelivered events was dropped.
/// </remarks>
internal sealed class Subscription : IDeliveries
{
    /// <summary>A batch accepts no more events beyond this many bytes.</summary>
    public const int BatchBytes = 4 << 20;

    /// <summary>With this many bytes of events in open requests, a push starts no further one.</summary>
    private const int MaxPushedBytes = 4 * BatchBytes;

    private const string RestoredPauseReason =
        "the cluster was restored or recovered, so finished events may be delivered again under new ids";

    private readonly SubscriptionServices _services;
    private readonly SubscriptionRow _row;
    private readonly PushSecrets? _secrets;

    // _pushedBytes is the length of the events in open webhook requests. An event's length is known only once it is
    // rendered, so _claiming lets one request at a time check the limit, claim and count.
    private readonly Lock _claiming = new();
    private long _pushedBytes;

    // The memory that the last claim needed for its first event, and did not get; otherwise 0.
    private long _deniedBytes;

    /// <summary>Loads a subscription from a view that has all that earlier leaders saved.</summary>
    public Subscription(SubscriptionServices services, long term, SubscriptionRow row, IRowReader rows)
    {
        _services = services;
        _row = row;
        _secrets = PushSecrets.Read(rows, row.Name);
        Owner = SubscriptionOwner.Read(rows, Name);
        Ids = new EventIds(services.Consensus.HistoryId, services.Hub.Store, Owner.HasOwnIds ? Name : null);
        var progress = PauseIfRestored(row.ReadProgress(rows), services.Cluster);
        var windowBudget = new WindowBudget(services.Budgets.SubscriptionWindows);

        // The ledger uses the cluster's clock. With this node's wall clock, a retry timed after a jump ahead would wait
        // for as long as the jump.
        var ledger = new Ledger(row.Definition, progress, services.Consensus.Clock, windowBudget);
        Ledger = new SharedLedger(ledger, windowBudget);

        // The ledger has the saved events now. Keep only the position, where the reader of the change log starts.
        var start = progress with
        {
            Reached = ledger.Window.NextNeeded,
            Open = [],
            Parked = [],
        };
        Filler = new WindowFiller(this, Ledger, start, services);
        Letters = new LetterKeeper(this, services);
        Saver = new ProgressSaver(this, Letters, progress, term, services);
        Upkeep = new SubscriptionUpkeep(this, services);
        Letters.Load(rows);
        PauseIfInvalid(rows);
    }

    public string Name => _row.Name;

    public SubscriptionDefinition Definition => _row.Definition;

    public ReadOnlySpan<byte> DefinitionJson => _row.Row.Value.Span;

    /// <summary>The revision of the definition.</summary>
    public long Revision => _row.Row.Revision;

    public PushSecrets Secrets =>
        _secrets ?? throw new InvalidOperationException("only a webhook subscription has secrets");

    public SubscriptionOwner Owner { get; }

    /// <summary>
    /// Whose share of memory its events count against: a token with a quota has one share for all its subscriptions.
    /// </summary>
    public string BudgetOwner => Owner.HasQuota ? $"token {Owner.Token}" : Name;

    // Whether Debezium's envelope adds the row's key as a column. A subscription from state version 6 has always had
    // it, so its receivers may rely on it.
    public bool HasKeyColumn => Definition.KeyColumn ?? Owner.IsOfStateVersion6;

    public EventIds Ids { get; }

    public SharedLedger Ledger { get; }

    public WindowFiller Filler { get; }

    public LetterKeeper Letters { get; }

    public ProgressSaver Saver { get; }

    public SubscriptionUpkeep Upkeep { get; }

    /// <summary>
    /// Cancelled when this node no longer serves this instance. A caller must then look the subscription up again.
    /// </summary>
    public CancellationToken Stopped => Ledger.Stopped;

    public bool IsPaused => Ledger.Use(static ledger => ledger.PauseReason is not null);

    private IStateMachine Store => _services.Hub.Store;

    private bool HasCapacityToPush => Volatile.Read(ref _pushedBytes) < MaxPushedBytes;

    /// <summary>Runs the tasks that read events, save progress and send webhooks, until <see cref="End"/>.</summary>
    public Task RunAsync(IPusher? pusher) =>
        Task.WhenAll(
            RunSupervisedAsync(Filler.RunAsync),
            RunSupervisedAsync(Upkeep.RunAsync),
            pusher is not null && Definition.Push is not null && _secrets is not null
                ? RunSupervisedAsync(() => pusher.PushAsync(this, Stopped))
                : Task.CompletedTask
        );

    /// <summary>Stops serving the subscription. No waiter's continuation runs inside this call.</summary>
    public void End() => Ledger.Stop();

    public SubscriptionStatus GetStatus()
    {
        using var rows = Store.Read();
        Ledger.CheckForLoss(rows);
        PauseIfInvalid(rows);
        return Ledger.Change(ledger => StatusBuilder.Of(this, ledger, rows, _services.Consensus.Clock.GetUtcNow()));
    }

    /// <summary>Waits until events are ready and there is memory for them, or the subscription is lost.</summary>
    /// <returns>False when the wait was cancelled first.</returns>
    public ValueTask<bool> WaitAsync(CancellationToken cancellation) =>
        WaitToClaimAsync(ledger => ledger.HasReady || Ledger.IsLost, cancellation);

    /// <summary>
    /// Claims the ready events for which there is memory; null for none. A worker's claim is valid once it is saved.
    /// </summary>
    public Delivery? Claim(int maxCount)
    {
        var (claim, events) = Ledger.Change(ledger => Ledger.IsLost ? (0, []) : ledger.Claim(maxCount));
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
            Ledger.Change(ledger => ledger.Release(claim));
            throw;
        }

        Volatile.Write(ref _deniedBytes, rendered.Count == 0 ? renderer.DeniedBytes : 0);
        // Events that did not fit the batch or the memory, or whose history is gone, are given back without counting an
        // attempt.
        if (rendered.Count < events.Count)
        {
            Ledger.Change(ledger => ledger.Release(claim, from: rendered.Count));
            Ledger.CheckForLoss(rows);
        }

        if (rendered.Count == 0)
        {
            memory.Dispose();
            return null;
        }

        return new Delivery(claim, rendered, memory);
    }

    /// <summary>Returns why the subscription can't deliver with its current definition; null if it can.</summary>
    public string? FindDefinitionError(IRowReader rows)
    {
        if (Definition.Push is not null && _secrets is null)
        {
            return "the webhook's secret is not in the restored backup: define the subscription again";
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
            return $"{name} was recreated as a leaderless table, so it has no change log";
        }

        return Definition.CheckColumns(table.Definition) is { } unfit
            ? $"{name} has changed, and {unfit.Path} {Subscriptions.Ledger.Shorten(unfit.Detail)}: "
                + "change the subscription, and resume it"
            : null;
    }

    public void PauseIfInvalid(IRowReader rows)
    {
        if (FindDefinitionError(rows) is { } error)
        {
            Ledger.Change(ledger => ledger.PauseFor(error));
        }
    }

    /// <summary>Waits until <see cref="TryNext"/> may have events for a webhook.</summary>
    /// <returns>False when the wait was cancelled, or the subscription is no longer served.</returns>
    public ValueTask<bool> WaitForNextAsync(CancellationToken cancellation) =>
        WaitToClaimAsync(ledger => ledger.HasReady && !Ledger.IsLost && HasCapacityToPush, cancellation);

    /// <summary>Records the outcome of a webhook request, whose bytes then no longer count as open.</summary>
    public void Report(Delivery delivery, DeliveryOutcome outcome)
    {
        _ = Interlocked.Add(ref _pushedBytes, -delivery.Bytes);
        Ledger.Change(ledger => ledger.Report(delivery.Claim, outcome));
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

    /// <summary>Waits for the memory that the last claim lacked, if any, and then until events are ready.</summary>
    private async ValueTask<bool> WaitToClaimAsync(Func<Ledger, bool> isReady, CancellationToken cancellation)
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

        return await Ledger.WaitUntilAsync(isReady, cancellation);
    }

    /// <summary>
    /// Runs one of the subscription's tasks. A failure of the store fails the node. Any other exception ends only this
    /// instance. If its successor fails too, that pauses until it is resumed: each load may deliver events again.
    /// </summary>
    private async Task RunSupervisedAsync(Func<Task> work)
    {
        var (isDone, awaitsResume) = (false, false);
        await BackgroundTasks.RunAsync($"subscription {Name}", OnFailure.Log, RunAsync, Stopped);
        if (!isDone && !Stopped.IsCancellationRequested)
        {
            // The task has failed. End this instance, so that it is loaded again, after a pause that avoids a tight
            // loop. A bad stored row must not end the node, and a lack of memory must not stop the deliveries for good.
            do
            {
                await Task.Delay(TimeSpan.FromSeconds(1), _services.Time, Stopped)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            } while (awaitsResume && IsPaused && !Stopped.IsCancellationRequested);

            End();
        }

        // End wakes no waiter, so they learn here that the subscription has stopped.
        Ledger.WakeWaiters();

        async Task RunAsync(CancellationToken stopped)
        {
            try
            {
                await Task.Run(work, CancellationToken.None);
            }
            catch (StorageException failed) when (!_services.Consensus.TryContain(failed))
            {
                _services.Consensus.Fail(failed);
            }
            catch (Exception failure)
                when (failure is StorageException
                    || (TaskFailures.IsContained(failure) && failure is not OutOfMemoryException)
                )
            {
                awaitsResume = _services.Failures.Report(Name, failure).IsRepeated;
                if (awaitsResume)
                {
                    Ledger.Change(ledger => ledger.PauseFor($"internal error: {TaskFailures.ReasonOf(failure)}"));
                }

                return;
            }

            isDone = true;
        }
    }
}
