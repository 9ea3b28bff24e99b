using RaftCluster.Node.Changes;
using RaftCluster.Node.Connections;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Subscriptions;

/// <summary>The parts of a node that subscriptions use.</summary>
/// <param name="Consensus">The port to agreement.</param>
/// <param name="Hub">The node's changes, and its rows.</param>
/// <param name="Tables">The node's definitions, which all subscriptions share.</param>
/// <param name="Cluster">The cluster's id.</param>
/// <param name="Time">The clock.</param>
/// <param name="Log">Told when a subscription stops delivering.</param>
/// <param name="IsDiskLow">Whether any voter's disk is low.</param>
internal sealed record SubscriptionServices(
    IConsensus Consensus, ChangeHub Hub, Definitions Tables, ulong Cluster, TimeProvider Time, ILogger Log,
    Func<bool> IsDiskLow)
{
    public EventIds Ids { get; } = new(Cluster);

    /// <summary>
    /// The memory for the events of all subscriptions. It is not that of answers, or a slow receiver would stop reads.
    /// </summary>
    public AnswerRoom Room { get; } = new();
}

/// <summary>One revision of a subscription's definition, served in one term. Safe from any thread.</summary>
#pragma warning disable CA1001 // What it holds has neither timer nor handle, and late comers may still look at it.
internal sealed partial class Subscription : IDeliveries
#pragma warning restore CA1001
{
    /// <summary>After so many bytes of events a batch takes no more.</summary>
    public const int BatchBytes = 4 << 20;

    /// <summary>With so many bytes of events in open requests, a push begins no further one.</summary>
    private const int MostPushedBytes = 4 * BatchBytes;

    private const string Restored = "the cluster was restored or recovered";

    private readonly SubscriptionServices _services;
    private readonly SubscriptionRow _row;
    private readonly SubscriptionProgress _start;
    private readonly PushSecrets? _secrets;
    private readonly long _term;
    private readonly CancellationTokenSource _over = new();
    private readonly Lock _gate = new();
    private readonly Ledger _ledger;
    private readonly EventAccount _account;

    // The first wakes those who wait for events, and the second the task that reads them.
    private readonly Signal _offered = new();
    private readonly Signal _needed = new();

    // Pushes are claimed one at a time, since an event's length is known only when it is rendered.
    private readonly Lock _claiming = new();
    private long _pushedBytes;

    // Whether the last claim found no memory for its first event.
    private volatile bool _lacksRoom;

    /// <summary>Loads a subscription from a view that has all that earlier leaders saved.</summary>
    public Subscription(SubscriptionServices services, long term, SubscriptionRow row, IRowReader rows)
    {
        (_services, _term, _row, _secrets) = (services, term, row, PushSecrets.Read(rows, row.Name));
        (_account, LetterPages) = (new EventAccount(services.Room), new EventAccount(services.Room));
        _start = row.ReadProgress(rows);
        if (_start.Cluster != services.Cluster)
        {
            // A copy of production must not call production's receivers, and the old cluster's workers are gone.
            _start = _start with
            {
                Cluster = services.Cluster,
                Pause = Restored,
                Open = [.. _start.Open.Select(static open => open with { Claim = 0 })],
            };
        }

        _savedReach = _start.Reached;

        // A retry that was timed by a wall clock which had jumped ahead would wait for as long as the jump.
        _ledger = new Ledger(row.Definition, _start, services.Consensus.Clock);
        foreach (var letter in DeadLetters.Read(rows, Name))
        {
            _letters[letter.Place()] = letter.Bytes;
            if (_ledger.Window.Find(letter.Place()) is { IsLetter: true })
            {
                _ledger.Window.AddLetter(letter.Place(), letter.Facts());
            }
        }

        _ledger.Window.Letters.Where(static letter => letter.Facts is null).ToList().ForEach(_ledger.Window.Finish);
        PauseIfUnfit(rows);
    }

    public string Name => _row.Name;

    public SubscriptionDefinition Definition => _row.Definition;

    /// <summary>The revision of the definition.</summary>
    public long Revision => _row.Row.Revision;

    public PushSecrets Secrets => _secrets ?? throw new InvalidOperationException("only a push has secrets");

    /// <summary>The memory of its listed dead letters. A receiver that hangs must not hide them.</summary>
    public EventAccount LetterPages { get; }

    /// <summary>Cancelled when this node serves it no more. Whoever needs it looks for it anew.</summary>
    public CancellationToken Over => _over.Token;

    public bool IsPaused => Look(static ledger => ledger.Pause is not null);

    /// <summary>Whether history was dropped that it had yet to deliver, as far as it has noticed.</summary>
    public bool IsLost => Look(_ => _isLost);

    private IStateMachine Store => _services.Hub.Store;

    private bool HasRoomToPush => Volatile.Read(ref _pushedBytes) < MostPushedBytes;

    /// <summary>Reads its events and has them pushed, until <see cref="End"/>.</summary>
    public Task RunAsync(IPusher? pusher) => Task.WhenAll(
        GuardAsync(ReadAsync),
        GuardAsync(SaveOftenAsync),
        pusher is not null && Definition.Push is not null && _secrets is not null
            ? GuardAsync(() => pusher.PushAsync(this, Over))
            : Task.CompletedTask);

    /// <summary>Stops serving it. Nobody who waits for that runs inside this call.</summary>
    public void End() => _ = _over.CancelAsync();

    /// <summary>Waits until events are ready and have room, or it is lost.</summary>
    /// <returns>False when the wait was cancelled first.</returns>
    public ValueTask<bool> WaitAsync(CancellationToken cancellation) =>
        WaitToClaimAsync(() => _ledger.HasReady || _isLost, cancellation);

    /// <summary>
    /// Claims the events that are ready and have room; null for none. A worker's claim counts once it is saved.
    /// </summary>
    public Delivery? Claim(int most)
    {
        var (claim, events) = Change(ledger => _isLost ? (0, []) : ledger.Claim(most));
        if (events.Count == 0)
        {
            return null;
        }

        var (rendered, share) = (new List<DeliveredEvent>(events.Count), new EventShare(_account));
        using var rows = Store.Read();
        using var renderer = new EventRenderer(Name, _services.Ids, rows, share);
        try
        {
            while (rendered.Count < events.Count && share.Bytes < BatchBytes
                && renderer.Render(events[rendered.Count]) is { } one)
            {
                rendered.Add(one);
            }
        }
        catch
        {
            // Nobody has seen these events, so they must not lose an attempt to a claim that runs out.
            share.Dispose();
            Change(ledger => ledger.Release(claim));
            throw;
        }

        _lacksRoom = share.IsDenied && rendered.Count == 0;
        if (rendered.Count < events.Count)
        {
            Change(ledger => ledger.Release(claim, from: rendered.Count));
            NoteLoss(rows);
        }

        return rendered.Count > 0 ? new Delivery(claim, rendered, share) : null;
    }

    /// <summary>Changes the ledger under the lock, and wakes those who can go on then.</summary>
    public T Change<T>(Func<Ledger, T> change)
    {
        lock (_gate)
        {
            _ledger.Advance();
            var result = change(_ledger);
            if (_ledger.HasReady)
            {
                _offered.Raise();
            }

            if (_waitsForRoom && !_ledger.Window.IsFull)
            {
                _needed.Raise();
            }

            return result;
        }
    }

    /// <inheritdoc cref="Change{T}"/>
    public void Change(Action<Ledger> change) => Change(ledger =>
    {
        change(ledger);
        return true;
    });

    /// <summary>Has all dead letters delivered again. No letter is written or removed meanwhile.</summary>
    /// <returns>False when nothing was done.</returns>
    public ValueTask<bool> ReplayLettersAsync(CancellationToken cancellation) => InTurnAsync(
        () =>
        {
            using var rows = Store.Read();
            var letters = DeadLetters.Read(rows, Name).Select(static one => (one.Place(), one.Facts())).ToList();
            Change(ledger => ledger.Replay(letters));
            return new(true);
        },
        cancellation);

    /// <summary>Why it can't deliver as it is defined; null when it can.</summary>
    public string? FindFault(IRowReader rows)
    {
        if (Definition.Push is not null && _secrets is null)
        {
            return "its secret is not in the restored backup: define it again";
        }

        return Definition.Table is { } table
            && _services.Tables.Find(rows, table, rows.Position.Revision) is { Definition.Leaderless: not null }
                ? $"{table} was made anew without a leader, so it has no change log"
                : null;
    }

    /// <inheritdoc/>
    public async ValueTask<Delivery> NextAsync(CancellationToken cancellation)
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            Over.ThrowIfCancellationRequested();
            if (ClaimForPush() is { } delivery)
            {
                return delivery;
            }

            _ = await WaitToClaimAsync(() => _ledger.HasReady && !_isLost && HasRoomToPush, cancellation);
        }
    }

    /// <inheritdoc/>
    public void Report(Delivery delivery, DeliveryOutcome outcome)
    {
        _ = Interlocked.Add(ref _pushedBytes, -delivery.Share.Bytes);
        Change(ledger => ledger.Report(delivery.Claim, outcome));
    }

    private Delivery? ClaimForPush()
    {
        lock (_claiming)
        {
            if (!HasRoomToPush || Claim(Definition.Push!.Most) is not { } delivery)
            {
                return null;
            }

            _ = Interlocked.Add(ref _pushedBytes, delivery.Share.Bytes);
            return delivery;
        }
    }

    private async ValueTask<bool> WaitToClaimAsync(Func<bool> isReady, CancellationToken cancellation)
    {
        if (_lacksRoom)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, Over);
            await _account.WaitAsync(either.Token).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await WaitUntilAsync(isReady, cancellation);
    }

    /// <returns>False when the wait was cancelled, or the subscription is served no more.</returns>
    private async ValueTask<bool> WaitUntilAsync(Func<bool> isSo, CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            Task offered;
            lock (_gate)
            {
                if (Over.IsCancellationRequested || isSo())
                {
                    return !Over.IsCancellationRequested;
                }

                offered = _offered.Next;
            }

            await offered.WaitAsync(cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return false;
    }

    private void PauseIfUnfit(IRowReader rows)
    {
        if (FindFault(rows) is { } fault)
        {
            Change(ledger => ledger.PauseFor(fault));
        }
    }

    private async Task GuardAsync(Func<Task> work)
    {
        try
        {
            await Task.Run(work, CancellationToken.None);
        }
        catch (OperationCanceledException) when (Over.IsCancellationRequested)
        {
            // Whoever serves it next goes on from the saved progress.
        }
        catch (StateMachine.Storage.StorageException failed)
        {
            _services.Consensus.Fail(failed);
        }
        catch (Exception broken)
        {
            // The keeper loads it anew. No stored row may end the node, or stop the deliveries for lack of memory.
            BackgroundTasks.Report($"subscription {Name}", OnFailure.Log, broken);
            await Task.Delay(TimeSpan.FromSeconds(1), Over).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            End();
        }
        finally
        {
            lock (_gate)
            {
                _offered.Raise();
            }
        }
    }

    [LoggerMessage(1452, LogLevel.Warning, "subscription {Name} is {State}: {Reason}")]
    private static partial void LogStopped(ILogger logger, string name, string state, string reason);
}
