using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Runs all subscriptions on the leader. It loads each from its stored definition, reloads it when that changes, and
/// triggers its periodic saving. In a cluster without subscriptions it only polls for new ones. A request calls
/// <c>LeadsAsync</c> first, and then <c>TryFind</c> or <c>FindAll</c>.
/// </summary>
internal sealed class SubscriptionManager(SubscriptionServices services) : IAsyncDisposable
{
    public const int MaxSubscriptions = 256;

    /// <summary>
    /// Once in this many ticks, the definitions are checked, and each subscription saves how far it has read. That
    /// moves its progress past the changes that did not concern it.
    /// </summary>
    private const int TicksPerCheck = 5;

    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(200);

    private readonly BackgroundLoops _loops = new();
    private readonly Lock _gate = new();
    private readonly SortedDictionary<string, Subscription> _served = new(StringComparer.Ordinal);
    private readonly List<Task> _runs = [];
    private readonly ObjectFailures _unreadable = new("subscription", services.Time);

    // The term in which this node serves the subscriptions; 0 while it does not lead.
    private long _term;

    // The last term in which this node has applied all that earlier leaders committed, and so has their saved progress.
    // Subscriptions are loaded only while this equals _term.
    private long _confirmedTerm;

    /// <summary>Sends the events of subscriptions with a webhook; null when this node can't.</summary>
    public IPusher? Pusher { get; set; }

    public SubscriptionServices Services => services;

    /// <summary>Begins to serve whenever this node leads.</summary>
    public void Start() =>
        _loops.StartWhileLeading("subscriptions", services.Consensus, ServeAsync, services.Consensus.Fail);

    /// <summary>Whether this node leads, and has all that earlier leaders saved.</summary>
    /// <param name="confirms">Whether a round to the majority must confirm the leadership now.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    public async ValueTask<bool> LeadsAsync(bool confirms, CancellationToken cancellation)
    {
        var term = Volatile.Read(ref _term);
        var consensus = services.Consensus;
        // Once in each term, and whenever the caller requires it, confirm the leadership and wait until all that is
        // committed is applied. The barrier returns null if no leader was confirmed.
        if (term > 0 && (confirms || Volatile.Read(ref _confirmedTerm) != term))
        {
            try
            {
                if (await ReadBarrier.WaitAsync(consensus, cancellation) is null)
                {
                    return false;
                }

                Volatile.Write(ref _confirmedTerm, term);
            }
            catch (OperationCanceledException)
            {
                return false;
            }
        }

        return term > 0 && consensus.LedTerm == term;
    }

    /// <summary>
    /// Finds a subscription, and brings its running instance in line with its stored row: it starts a new subscription,
    /// reloads a changed one, and ends a deleted one.
    /// </summary>
    /// <param name="found">The subscription; null when there is none.</param>
    /// <returns>False when this node does not lead, or <see cref="LeadsAsync"/> has not shown that yet.</returns>
    public bool TryFind(string name, out Subscription? found)
    {
        lock (_gate)
        {
            found = null;
            if (_term == 0 || Volatile.Read(ref _confirmedTerm) != _term)
            {
                return false;
            }

            using var rows = services.Hub.Store.Read();
            var row = SubscriptionRow.RowOf(rows, name);
            // An instance stops itself if a task fails or a save finds it outdated, and is then loaded again here.
            if (
                _served.TryGetValue(name, out found)
                && found.Revision == row?.Revision
                && !found.Stopped.IsCancellationRequested
            )
            {
                return true;
            }

            found?.End();
            _ = _served.Remove(name);
            // A null tally stops counting its dead letters against its owner's quota.
            services.LetterQuota.Track(name, tally: null);
            found = row is null ? null : new Subscription(services, _term, new SubscriptionRow(name, row), rows);
            if (found is not null)
            {
                _served[name] = found;
                _ = _runs.RemoveAll(static run => run.IsCompleted);
                _runs.Add(found.RunAsync(Pusher));
            }

            return true;
        }
    }

    /// <summary>All subscriptions as they are defined now, by name; none on a node that does not lead.</summary>
    public List<Subscription> FindAll() =>
        // The running ones are looked up too, so that those whose definitions were deleted are ended.
        [
            .. DefinedNames()
                .Union(Served().Select(static subscription => subscription.Name))
                .Select(Find)
                .OfType<Subscription>(),
        ];

    /// <summary>The status of all subscriptions; none on a node that does not lead.</summary>
    public List<SubscriptionStatus> GetStatuses() =>
        [.. Served().Select(served => Contain(served.Name, served.GetStatus)).OfType<SubscriptionStatus>()];

    /// <summary>Saves how far each subscription has read, so that a compaction retains no needless history.</summary>
    public async Task SavePositionsAsync(CancellationToken cancellation)
    {
        if (DefinedNames().Count > 0 && await LeadsAsync(confirms: false, cancellation))
        {
            await Task.WhenAll(FindAll().Select(subscription => SavePositionAsync(subscription, cancellation)));
        }
    }

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private Subscription? Find(string name) => Contain(name, () => TryFind(name, out var found) ? found : null);

    /// <summary>Runs one subscription's share of work for all; null if that fails, or has just failed.</summary>
    private T? Contain<T>(string name, Func<T?> work)
        where T : class
    {
        try
        {
            return _unreadable.IsPaused(name) ? null : work();
        }
        catch (Exception failure) when (TaskFailures.IsContained(failure))
        {
            _ = _unreadable.Report(name, failure);
            return null;
        }
    }

    private async Task SavePositionAsync(Subscription subscription, CancellationToken cancellation)
    {
        try
        {
            await subscription.Filler.CatchUpAsync(cancellation);
            _ = await subscription.Saver.SaveAsync(cancellation, savesPosition: true);
        }
        catch (Exception failure) when (TaskFailures.IsContained(failure))
        {
            // The compaction continues, and retains the history from the position that was saved before.
            _ = services.Failures.Report(subscription.Name, failure);
        }
    }

    private bool HasSubscriptions() => Served().Count > 0 || DefinedNames().Count > 0;

    private List<string> DefinedNames()
    {
        using var rows = services.Hub.Store.Read();
        return SubscriptionRow.Names(rows);
    }

    private List<Subscription> Served()
    {
        lock (_gate)
        {
            return [.. _served.Values];
        }
    }

    private async Task ServeAsync(long term, CancellationToken leadershipEnded)
    {
        Volatile.Write(ref _term, term);
        try
        {
            // Yield, so that the caller is not blocked while the first check loads the subscriptions.
            await Task.Yield();
            for (var ticks = 0L; ; ticks++)
            {
                var isCheckTick = ticks % TicksPerCheck == 0;
                if (isCheckTick && HasSubscriptions() && await LeadsAsync(confirms: false, leadershipEnded))
                {
                    // As a side effect, this starts the new ones, reloads the changed ones and ends the deleted ones.
                    _ = FindAll();
                }

                // All save at the same moment, so that they share an entry.
                Served().ForEach(subscription => subscription.Upkeep.Tick(savesPosition: isCheckTick));
                await Task.Delay(_tick, services.Time, leadershipEnded);
            }
        }
        finally
        {
            await EndAllAsync();
        }
    }

    private Task EndAllAsync()
    {
        lock (_gate)
        {
            Volatile.Write(ref _term, 0);
            foreach (var (name, subscription) in _served)
            {
                subscription.End();
                services.LetterQuota.Track(name, tally: null);
            }

            _served.Clear();
            return Task.WhenAll(_runs);
        }
    }
}
