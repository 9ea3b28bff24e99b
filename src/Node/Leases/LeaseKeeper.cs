using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Leases;

/// <summary>
/// Counts the time of leases, on the leader alone, and proposes the end of those whose time is over, so that all nodes end them at the same
/// place in history. Keep-alives are not logged: a new leader gives every lease a full term before it ends any. One timer serves all.
/// </summary>
public sealed partial class LeaseKeeper : ILeaseListener, IAsyncDisposable
{
    /// <summary>The most leases that one log entry ends: what it deletes becomes one revision, so the rows are bounded too.</summary>
    internal const int MostAtOnce = 512;

    /// <summary>How long a proposal may take before it is made again.</summary>
    internal static readonly TimeSpan ProposalTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long after a proposal that failed, or may have, the next is made.</summary>
    internal static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    // A timer takes no more than 49 days, and a lease may last 285 years. Looking too early does no harm.
    private static readonly TimeSpan _longestWait = TimeSpan.FromDays(1);

    private readonly IConsensus _consensus;
    private readonly IStateMachine _store;
    private readonly TimeProvider _time;
    private readonly Action<StorageException> _fail;
    private readonly long _origin;
    private readonly ITimer _timer;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private Tenure? _tenure;
    private Task _running = Task.CompletedTask;

    /// <summary>Makes a keeper, which does nothing before <see cref="Start"/>.</summary>
    /// <param name="consensus">The port to agreement.</param>
    /// <param name="store">The rows; the caller sets this keeper as their listener.</param>
    /// <param name="time">The clock; its time stamps count, and its time of day only for shared rows.</param>
    /// <param name="fail">Ends the process when the rows can't be read; <see cref="IConsensus.Fail"/> when null.</param>
    public LeaseKeeper(IConsensus consensus, IStateMachine store, TimeProvider time, Action<StorageException>? fail = null)
    {
        (_consensus, _store, _time, _fail) = (consensus, store, time, fail ?? consensus.Fail);
        _origin = time.GetTimestamp();
        _timer = time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The term of leadership whose leases it knows and counts; 0 for none.</summary>
    internal long CountsIn
    {
        get
        {
            lock (_gate)
            {
                return _tenure is { Loaded.IsCompleted: true } tenure ? tenure.Term : 0;
            }
        }
    }

    /// <summary>The memory for the keys of one revision. A lease that needs more ends in steps.</summary>
    internal long Budget { get; set; } = LargeLeases.DefaultBudget;

    private TimeSpan Now => _time.GetElapsedTime(_origin);

    /// <summary>Begins to count whenever this node leads.</summary>
    public void Start() => _running = WhileLeading.RunAsync("leases", _consensus, LeadAsync, _fail, _stopping.Token);

    /// <summary>
    /// Gives a lease a full term from this call on. That this node leads is proved by a round that begins after the call,
    /// so no leader that came later can have counted from before it.
    /// </summary>
    /// <param name="id">The lease.</param>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    public async ValueTask<LeaseAnswer> KeepAliveAsync(long id, CancellationToken cancellation)
    {
        var from = Now;
        if (await WaitForReadIndexAsync(cancellation).ConfigureAwait(false) is not { } tenure)
        {
            return new LeaseAnswer.NotLeader();
        }

        lock (_gate)
        {
            return Leads(tenure)
                ? tenure.Book.KeepAlive(id, from) ? Show(tenure, id) : Missing(tenure, id)
                : new LeaseAnswer.NotLeader();
        }
    }

    /// <summary>Tells what is left of a lease, with the same read index as <see cref="KeepAliveAsync"/>.</summary>
    public async ValueTask<LeaseAnswer> LookAsync(long id, CancellationToken cancellation)
    {
        if (await WaitForReadIndexAsync(cancellation).ConfigureAwait(false) is not { } tenure)
        {
            return new LeaseAnswer.NotLeader();
        }

        lock (_gate)
        {
            return Leads(tenure) ? Show(tenure, id) : new LeaseAnswer.NotLeader();
        }
    }

    /// <summary>Keeps a lease alive, as long as this node leads, until the result is disposed; it has a full term from then on.</summary>
    /// <returns>Null when this node does not lead, or the lease is gone or being ended.</returns>
    public async ValueTask<IDisposable?> HoldAsync(long id, CancellationToken cancellation)
    {
        if (await LoadedAsync(cancellation).ConfigureAwait(false) is not { } tenure)
        {
            return null;
        }

        lock (_gate)
        {
            return tenure.Book.Hold(id) ? new Held(this, tenure, id) : null;
        }
    }

    /// <summary>Whether this node leads and knows the leases; waits until it does, if it has just begun to.</summary>
    public async ValueTask<bool> LeadsAsync(CancellationToken cancellation) =>
        await LoadedAsync(cancellation).ConfigureAwait(false) is not null;

    /// <summary>Completes when a lease has ended or this node's leadership has; at once when it is not there or this node does not lead.</summary>
    public Task WhenEnded(long id)
    {
        lock (_gate)
        {
            return _tenure?.WhenEnded(id) ?? Task.CompletedTask;
        }
    }

    /// <inheritdoc/>
    public void Granted(long id, long created, long ttlMs)
    {
        lock (_gate)
        {
            _tenure?.Book.Add(id, created, TimeSpan.FromMilliseconds(ttlMs), Now);
            Arm();
        }
    }

    /// <inheritdoc/>
    public void Ended(long id, long created)
    {
        lock (_gate)
        {
            _tenure?.Ended(id, created);
        }
    }

    /// <inheritdoc/>
    /// <remarks>Other rows came from a leader: this node does not lead, even if it has not noticed yet.</remarks>
    public void Reset() => Take(null);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        await _timer.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    private async Task LeadAsync(long term, CancellationToken over)
    {
        var tenure = new Tenure(term);
        Take(tenure);
        using var ending = over.Register(() => Take(null));
        try
        {
            await Task.Run(() => ServeAsync(tenure), CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            // After a failure this ends the tenure's other loops, and the restart gives each lease a full term.
            Take(null);
        }
    }

    private async Task ServeAsync(Tenure tenure)
    {
        try
        {
            Load(tenure);
            await KeepDeadlinesAsync(tenure).ConfigureAwait(false);
            await WaitForSiteId(tenure.Over).ConfigureAwait(false);
            await await Task.WhenAny(EndDueAsync(tenure), EndPostponedAsync(tenure), RecountWhenAskedAsync(tenure))
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (tenure.IsOver)
        {
            // Whoever leads now gives each lease a full term.
        }
    }

    private void Load(Tenure tenure)
    {
        List<(long, long, TimeSpan)> leases;
        List<(long Id, long Created, Expiry Expiry)> proxies;
        using (var view = _store.Read())
        {
            leases = LeaseRecord.Lengths(view);
            proxies = [.. ExpiryLeases.Proxies(view)];
        }

        lock (_gate)
        {
            tenure.Load(leases, Now);
            proxies.ForEach(proxy => tenure.Book.Pin(proxy.Id, proxy.Created));
            Arm();
        }
    }

    /// <summary>Proves that this node leads, by a round that begins after this call, and waits for what it must know then.</summary>
    private async ValueTask<Tenure?> WaitForReadIndexAsync(CancellationToken cancellation)
    {
        if (await LoadedAsync(cancellation).ConfigureAwait(false) is not { } tenure)
        {
            return null;
        }

        try
        {
            return await ReadBarrier.WaitAsync(_consensus, cancellation).ConfigureAwait(false) is null ? null : tenure;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private async ValueTask<Tenure?> LoadedAsync(CancellationToken cancellation)
    {
        Tenure? tenure;
        lock (_gate)
        {
            tenure = _tenure;
        }

        try
        {
            if (tenure is not null)
            {
                await tenure.Loaded.WaitAsync(cancellation).ConfigureAwait(false);
            }

            return tenure is { IsOver: false } ? tenure : null;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Whether the read index was this node's own: it may have asked a later leader, but nobody leads a term twice.</summary>
    private bool Leads(Tenure tenure) => _tenure == tenure && _consensus.LedTerm == tenure.Term;

    private LeaseAnswer Show(Tenure tenure, long id) => tenure.Book.Look(id, Now) is { IsEnding: false } lease
        ? new LeaseAnswer.Alive(lease.Term, lease.Ends > Now ? lease.Ends - Now : TimeSpan.Zero)
        : Missing(tenure, id);

    private static LeaseAnswer Missing(Tenure tenure, long id) =>
        tenure.Book.IsEnding(id) ? new LeaseAnswer.Ending() : new LeaseAnswer.Absent();

    private void Take(Tenure? next)
    {
        lock (_gate)
        {
            _tenure?.End();
            _tenure = next;
        }
    }

    /// <summary>Sets the timer to when the next lease may be due, if it is not set to an earlier moment.</summary>
    private void Arm()
    {
        if (_tenure is { Loaded.IsCompleted: true } tenure && tenure.Book.Next is { } next && !(tenure.Armed <= next))
        {
            tenure.Armed = next;
            var wait = Math.Clamp((next - Now).TotalMilliseconds, 0, _longestWait.TotalMilliseconds);
            _timer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
        }
    }

    private void OnTimer()
    {
        lock (_gate)
        {
            _tenure?.NoteDue();
        }
    }

    private void LetGo(Tenure tenure, long id)
    {
        lock (_gate)
        {
            tenure.Book.LetGo(id, Now);
        }
    }

    private sealed class Held(LeaseKeeper keeper, Tenure tenure, long id) : IDisposable
    {
        private bool _isLetGo;

        public void Dispose()
        {
            if (!Interlocked.Exchange(ref _isLetGo, true))
            {
                keeper.LetGo(tenure, id);
            }
        }
    }
}
