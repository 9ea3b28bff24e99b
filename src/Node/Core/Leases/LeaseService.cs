using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Tracks the expiry of leases on the leader, and proposes the end of expired ones, so that all nodes end them at the
/// same revision. Checkpoints let the next leader continue the count. One timer serves all leases. The state of one
/// term as leader is a <see cref="Tenure"/>, which is discarded when that term ends. Its <c>Expiries</c> hold the time
/// at which each lease ends.
/// </summary>
public sealed partial class LeaseService : ILeaseListener, IAsyncDisposable
{
    /// <summary>
    /// The maximum number of leases that one log entry ends. All that it deletes becomes one revision, so the rows are
    /// bounded too.
    /// </summary>
    internal const int MaxLeasesPerEntry = 512;

    /// <summary>How long a proposal may take before it is made again.</summary>
    internal static readonly TimeSpan ProposalTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The pause after a proposal that failed, or may have.</summary>
    internal static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    // A timer allows at most 49 days, and a lease may last 285 years. Checking too early does no harm.
    private static readonly TimeSpan _maxWait = TimeSpan.FromDays(1);

    private readonly IConsensus _consensus;
    private readonly IStateMachine _store;
    private readonly RenewalBarrier _barrier;
    private readonly TimeProvider _time;
    private readonly Action<StorageException> _fail;
    private readonly long _createdAt;
    private readonly ITimer _timer;
    private readonly BackgroundLoops _loops = new();
    private readonly Lock _gate = new();

    // Null while this node does not lead.
    private Tenure? _tenure;

    /// <summary>Creates the service, which does nothing before <see cref="Start"/>.</summary>
    /// <param name="store">The rows; the caller sets this service as their listener.</param>
    /// <param name="time">The clock. Leases use its monotonic timestamps; only rows use the time of day.</param>
    /// <param name="fail">
    /// Ends the process when the rows can't be read; <see cref="IConsensus.Fail"/> when null.
    /// </param>
    public LeaseService(
        IConsensus consensus,
        IStateMachine store,
        TimeProvider time,
        Action<StorageException>? fail = null
    )
    {
        _consensus = consensus;
        _store = store;
        _barrier = new RenewalBarrier(consensus, store);
        Overdue = new OverdueRows(consensus, store);
        _time = time;
        _fail = fail ?? consensus.Fail;
        _createdAt = time.GetTimestamp();
        _timer = time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The Raft term whose leases it has loaded and tracks; 0 for none.</summary>
    internal long LoadedTerm
    {
        get
        {
            lock (_gate)
            {
                return _tenure is { Loaded.IsCompleted: true } tenure ? tenure.Term : 0;
            }
        }
    }

    /// <summary>
    /// The bytes of memory for the keys that one revision deletes. A lease with more keys ends in several steps.
    /// </summary>
    internal long Budget { get; set; } = LargeLeases.DefaultBudget;

    /// <summary>The monotonic time since the service was created. All expiry times are on this scale.</summary>
    private TimeSpan Now => _time.GetElapsedTime(_createdAt);

    public void Start() => _loops.StartWhileLeading("leases", _consensus, LeadAsync, _fail);

    /// <summary>
    /// Gives a lease its full TTL from this call on. A majority confirms the leadership after the call has started. So
    /// any later leader is elected after that. It finds no earlier deadline in the log, and so gives a full TTL.
    /// </summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    public async ValueTask<LeaseResponse> KeepAliveAsync(long id, CancellationToken cancellation) =>
        (await KeepAliveAsync([id], cancellation))[0];

    /// <summary>Renews several leases with one confirmation, and returns a response for each.</summary>
    /// <param name="renewing">Called before the first renewal. From then on, a failure may leave some renewed.</param>
    public async ValueTask<LeaseResponse[]> KeepAliveAsync(
        long[] ids,
        CancellationToken cancellation,
        Action? renewing = null
    )
    {
        var from = Now;
        if (await WaitForReadIndexAsync(renewed: ids, cancellation, renewing) is not { } tenure)
        {
            return Array.ConvertAll(ids, static LeaseResponse (_) => new LeaseResponse.NotLeader());
        }

        var (leftOver, late) = (LeftOversAmong(ids), PrepareFirstRenewals(tenure, ids));
        LeaseResponse?[] failures;
        lock (_gate)
        {
            failures = Array.ConvertAll(
                ids,
                id =>
                    IsRenewalBlocked(tenure, id) ? new LeaseResponse.Blocked()
                    : leftOver.Contains(id) || late.Contains(id) ? new LeaseResponse.Absent()
                    : tenure.Expiries.KeepAlive(id, from) ? null
                    : Missing(tenure, id)
            );
        }

        await WithdrawAsync(tenure, ids, cancellation);
        lock (_gate)
        {
            return [.. ids.Zip(failures, Respond)];
        }

        LeaseResponse Respond(long id, LeaseResponse? failure) =>
            IsRenewalBlocked(tenure, id) ? new LeaseResponse.Blocked()
            : Leads(tenure) && !tenure.Expiries.IsWithdrawing(id) ? failure ?? Describe(tenure, id)
            : new LeaseResponse.NotLeader();
    }

    /// <summary>
    /// Returns a lease's remaining time, confirmed in the same way as a renewal.
    /// </summary>
    public async ValueTask<LeaseResponse> GetAsync(long id, CancellationToken cancellation)
    {
        if (await WaitForReadIndexAsync(renewed: null, cancellation) is not { } tenure)
        {
            return new LeaseResponse.NotLeader();
        }

        var absent = LeftOversAmong([id]).Count > 0 ? new LeaseResponse.Absent() : null;
        lock (_gate)
        {
            return Leads(tenure) ? absent ?? Describe(tenure, id) : new LeaseResponse.NotLeader();
        }
    }

    /// <summary>Whether this node leads and has loaded the leases. A new leader first waits until it has.</summary>
    public async ValueTask<bool> LeadsAsync(CancellationToken cancellation) =>
        await LoadedAsync(cancellation) is not null;

    /// <summary>
    /// Completes when a lease has ended or this node's leadership has; at once when it is not there or this node does
    /// not lead.
    /// </summary>
    public Task WhenEnded(long id)
    {
        lock (_gate)
        {
            return _tenure?.WhenEnded(id) ?? Task.CompletedTask;
        }
    }

    /// <summary>Starts to track a lease, when the applying thread has created it at a revision.</summary>
    public void Granted(long id, long created, long ttlMs)
    {
        lock (_gate)
        {
            _tenure?.Expiries.Add(id, created, TimeSpan.FromMilliseconds(ttlMs), Now);
            ScheduleTimer();
        }
    }

    /// <summary>Stops tracking a lease, when the applying thread has ended it.</summary>
    public void Ended(long id, long created)
    {
        lock (_gate)
        {
            _tenure?.Ended(id, created);
        }
    }

    /// <inheritdoc/>
    /// <remarks>
    /// The rows were replaced by a leader's snapshot, so this node does not lead, even if it has not noticed yet.
    /// </remarks>
    public void Reset() => SetTenure(null);

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();
        await _timer.DisposeAsync();
    }

    private async Task LeadAsync(long term, CancellationToken leadershipEnded)
    {
        var tenure = new Tenure(term) { ClockJumps = (_consensus.Clock as ClusterClock)?.Jumps ?? 0 };
        SetTenure(tenure);
        using var ending = leadershipEnded.Register(() => SetTenure(null));
        try
        {
            // Loading reads all leases, so it runs on the thread pool.
            await Task.Run(() => ServeAsync(tenure), CancellationToken.None);
        }
        catch (StorageException failed) when (_consensus.TryContain(failed))
        {
            // The deadlines are lost with the tenure, so any lease may be overdue from now on.
            _consensus.ReportMissedExpiry();
            throw;
        }
        finally
        {
            // After a failure this ends the tenure's other loops.
            SetTenure(null);
        }
    }

    private async Task ServeAsync(Tenure tenure)
    {
        try
        {
            var started = Now;
            ReadIndex? confirmed;
            while ((confirmed = await _consensus.ConfirmLeadershipAsync(tenure.Cancellation)) is null)
            {
                await Task.Delay(Pause, _time, tenure.Cancellation);
            }

            var index = confirmed.Value.Index;
            var checkpointing = TryStartRenewing(tenure, index, started) ? CheckpointAsync(tenure) : null;

            // Until this node has applied all committed entries, it could read a deadline that a renewal has moved.
            await _consensus.WaitForAppliedAsync(index, tenure.Cancellation);
            Load(tenure, started);
            if (checkpointing is not null)
            {
                _ = tenure.CheckpointRequests.Writer.TryWrite(true);
            }

            // The loops run until the tenure ends. The second await rethrows the failure of the one that ended first.
            await await Task.WhenAny(checkpointing ?? CheckpointAsync(tenure), ExpireAsync(tenure));
        }
        catch (OperationCanceledException) when (tenure.HasEnded)
        {
            // The next leader continues from the last checkpoint.
        }
    }

    private async Task ExpireAsync(Tenure tenure)
    {
        ApplyDeadlines(tenure, isNewLeader: true);
        var waitsForClock = ApplyRowDeadlines(tenure);

        // A restored site must first get its new id, because the expiry of a shared row may be stamped with it.
        await WaitForSiteId(tenure.Cancellation);
        tenure.IsExpiring = true;
        Task[] loops = [EndDueAsync(tenure), EndPostponedAsync(tenure), RecountOnRequestAsync(tenure, waitsForClock)];
        await await Task.WhenAny([.. loops, EndLeftOversAsync(tenure)]);
    }

    /// <summary>Reads all leases into the tenure, and continues the lease clock as of the tenure's start.</summary>
    private void Load(Tenure tenure, TimeSpan started)
    {
        using var view = _store.Read();
        var clock = LeaseClock.Of(view);
        if (!tenure.Renewing.IsCompleted)
        {
            tenure.ClockOffset = TimeSpan.FromMilliseconds(clock.Ms) - started;
        }

        var remoteLeases = ExpiryLeases.Proxies(view).ToList();
        var leases = LeaseRecord
            .All(view)
            .Select(each =>
                (
                    each.Id,
                    each.Created,
                    each.Lease.TtlMs,
                    each.Lease.Implicit,
                    Saved: SavedDeadline(tenure, view, each.Id)
                )
            )
            .ToList();
        lock (_gate)
        {
            var now = Now;
            _sequence = Math.Max(_sequence, clock.Sequence);
            tenure.Load(
                leases.Select(static each => (each.Id, each.Created, TimeSpan.FromMilliseconds(each.TtlMs))),
                now
            );
            foreach (var (id, created, _, isImplicit, saved) in leases)
            {
                tenure.Expiries.Inherit(id, created, saved, isImplicit ? RowGrace : HolderGrace, now);
            }

            // A renewal may have waited for the backlog, and that for longer than its lease lasts.
            foreach (var id in tenure.RenewedEarly)
            {
                _ = tenure.Expiries.KeepAlive(id, now);
            }

            // A proxy stands for a client's lease at another site, which decides when it ends. Pin keeps it from
            // expiring here.
            remoteLeases.ForEach(proxy => tenure.Expiries.Pin(proxy.Id, proxy.Created));
            ScheduleTimer();
        }
    }

    /// <summary>
    /// Confirms this node's leadership with a round that starts after this call, and waits until the read index is
    /// applied. Null if this node does not lead, or the wait is cancelled.
    /// </summary>
    /// <param name="renewed">The leases of a renewal, which waits only if an entry may affect them.</param>
    private async ValueTask<Tenure?> WaitForReadIndexAsync(
        long[]? renewed,
        CancellationToken cancellation,
        Action? confirmed = null
    )
    {
        if (await LoadedAsync(cancellation, isRenewal: renewed is not null) is not { } tenure)
        {
            return null;
        }

#if CHAOS
        if (Mutant.Is(LeaseMutants.RenewWithoutMajority))
        {
            return tenure;
        }
#endif
        try
        {
            if (await _consensus.ConfirmLeadershipAsync(cancellation) is not { Index: var index })
            {
                return null;
            }

            confirmed?.Invoke();
            if (renewed is not null && !tenure.Loaded.IsCompleted)
            {
                index = await RenewEarlyAsync(tenure, renewed, index, cancellation);
            }
            else if (renewed is not null && _store.Applied.Index < index)
            {
                // If one of the leases has to wait, the time of the others must not run out meanwhile.
                var timely = WithoutOverdue(renewed);
                lock (_gate)
                {
                    Array.ForEach(timely, id => tenure.Expiries.KeepAlive(id, Now));
                }

                index = _barrier.IndexFor(renewed, index);
            }

            await _consensus.WaitForAppliedAsync(index, cancellation);
            return tenure;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the current tenure once its leases are loaded, or can be renewed. Null if this node does not lead, or
    /// the wait is cancelled.
    /// </summary>
    private async ValueTask<Tenure?> LoadedAsync(CancellationToken cancellation, bool isRenewal = false)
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
                await (isRenewal ? tenure.Renewing : tenure.Loaded).WaitAsync(cancellation);
            }

            return tenure is { HasEnded: false } ? tenure : null;
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether this node is still the leader in the tenure's term. Getting a read index does not prove that, because a
    /// node that has become a follower gets one from the new leader. Comparing the term is enough, because a node never
    /// regains the leadership of a term.
    /// </summary>
    private bool Leads(Tenure tenure) => _tenure == tenure && _consensus.LedTerm == tenure.Term;

    /// <summary>A lease's TTL and remaining time, or why it is not alive.</summary>
    private LeaseResponse Describe(Tenure tenure, long id) =>
        tenure.Expiries.Find(id, Now) is { IsEnding: false } lease
            ? new LeaseResponse.Alive(lease.Ttl, lease.Ends > Now ? lease.Ends - Now : TimeSpan.Zero)
            : Missing(tenure, id);

    // Ending means that the lease has expired, and its end is proposed but not applied yet.
    private static LeaseResponse Missing(Tenure tenure, long id) =>
        tenure.Expiries.IsEnding(id) ? new LeaseResponse.Ending() : new LeaseResponse.Absent();

    private void SetTenure(Tenure? next)
    {
        lock (_gate)
        {
            _tenure?.End();
            _tenure = next;
        }
    }

    /// <summary>Sets the timer to when the next lease may be due, if it is not set to an earlier moment.</summary>
    private void ScheduleTimer()
    {
        if (_tenure is not { Loaded.IsCompleted: true } tenure || tenure.Expiries.Next is not { } next)
        {
            return;
        }

        if (tenure.TimerDueAt is null || tenure.TimerDueAt > next)
        {
            tenure.TimerDueAt = next;
            var wait = Math.Clamp((next - Now).TotalMilliseconds, 0, _maxWait.TotalMilliseconds);
            _timer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
        }
    }

    private void OnTimer()
    {
        lock (_gate)
        {
            _tenure?.SignalDue();
        }
    }
}
