using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Budgets;

/// <summary>
/// Limits the bytes or open files that requests may reserve, so that clients can't exhaust the node. A request opens a
/// <see cref="Reservation"/>, resizes it before it allocates, and disposes it afterwards. Thread-safe.
/// </summary>
/// <remarks>
/// A budget is either a root, or one of a root's pools. A reservation may grow only if three rules allow it:
/// 1. The pool has room. It always has its guaranteed amount, and borrows the rest from what the root has not promised
/// to any pool.
/// 2. Its owner, the caller that it is charged to, stays within its share: it may hold no more than then remains
/// available. So of 100 MiB, one owner gets at most 50, a second one 25, and something is left for the next.
/// 3. If it is large, it leaves a quarter of the pool's guarantee free for small reservations.
/// <see cref="Admission"/> names the exceptions from these rules.
/// </remarks>
internal sealed class MemoryBudget
{
    /// <summary>
    /// The owner that all callers without a token share, on nodes that require tokens. It gets an eighth of a pool.
    /// </summary>
    public const string Anonymous = "";

    /// <summary>A reservation up to this size may use the part of a pool that large ones must leave.</summary>
    public const int MaxSmallSize = 64 << 10;

    /// <summary>One lock for a whole tree. Short requests reserve nothing, so they never take it.</summary>
    private readonly Lock _gate;
    private readonly MemoryBudget? _root;
    private readonly List<MemoryBudget> _pools = [];

    // The total that each owner has reserved.
    private readonly Dictionary<string, long> _owners = [];
    private readonly LinkedList<Waiter> _waiters = [];
    private long _used;
    private long _rejected;

    /// <summary>In a root: the sum of each pool's guarantee or use, whichever is larger.</summary>
    private long _promised;

    /// <summary>Creates a root. A root without pools can be used as a budget directly.</summary>
    public MemoryBudget(string name, long maximum, BudgetUnit unit = BudgetUnit.Bytes)
        : this(root: null, name, guaranteed: maximum, maximum, unit) { }

    private MemoryBudget(MemoryBudget? root, string name, long guaranteed, long maximum, BudgetUnit unit)
    {
        _root = root;
        _gate = root?._gate ?? new Lock();
        Name = name;
        Guaranteed = guaranteed;
        Maximum = maximum;
        Unit = unit;
    }

    /// <summary>Its name in metrics and messages.</summary>
    public string Name { get; }

    public BudgetUnit Unit { get; }

    /// <summary>The amount that it can always reserve, whatever the other pools use.</summary>
    public long Guaranteed { get; }

    public long Maximum { get; }

    /// <summary>
    /// While at least this much remains available, an owner other than <see cref="Anonymous"/> may hold more than its
    /// share. By default that never applies.
    /// </summary>
    public long ShareWaiverThreshold { get; private init; } = long.MaxValue;

    /// <summary>
    /// The effective maximum: the pool's guarantee plus what the root guarantees to no pool, but at most
    /// <see cref="Maximum"/>.
    /// </summary>
    public long Limit =>
        _root is null
            ? Maximum
            : Math.Min(Maximum, Guaranteed + _root.Maximum - _root._pools.Sum(static pool => pool.Guaranteed));

    /// <summary>A root's pools.</summary>
    public IReadOnlyList<MemoryBudget> Pools => _pools;

    /// <summary>What is reserved, in a root by all its pools.</summary>
    public long Used => Volatile.Read(ref _used);

    public long Rejected => Volatile.Read(ref _rejected);

    /// <summary>What could be reserved now; below zero while it is overdrawn.</summary>
    public long Available
    {
        get
        {
            var used = Used;
            if (_root is null)
            {
                return Maximum - used;
            }

            // A pool can get the unused part of its guarantee, and what the root has not promised. For example, a root
            // of 100 guarantees 30 to each of two pools. While one uses 50, 20 are borrowable, so the other can get 50.
            var borrowable = Math.Max(0, _root.Maximum - Volatile.Read(ref _root._promised));
            return Math.Min(Maximum - used, Math.Max(0, Guaranteed - used) + borrowable);
        }
    }

    /// <summary>Whether large reservations get nothing more.</summary>
    public bool IsFull => Available <= SmallReserve;

    public bool HasWaiters => _waiters.Count > 0;

    /// <summary>The amount that large reservations must leave free, so that small ones still succeed.</summary>
    public long SmallReserve => Unit == BudgetUnit.Bytes ? Guaranteed / 4 : 0;

    /// <summary>Adds a pool to a root, before anything is reserved.</summary>
    public MemoryBudget AddPool(string name, long guaranteed, long maximum, long shareWaiverThreshold = long.MaxValue)
    {
        guaranteed = Math.Min(guaranteed, maximum);
        if (_root is not null || _promised + guaranteed > Maximum)
        {
            throw new InvalidOperationException($"{Name} can't guarantee {guaranteed} to {name}");
        }

        var pool = new MemoryBudget(this, name, guaranteed, maximum, Unit)
        {
            ShareWaiverThreshold = shareWaiverThreshold,
        };
        _promised += guaranteed;
        _pools.Add(pool);
        return pool;
    }

    /// <summary>
    /// The largest reservation that an owner gets while nothing else is reserved. It must leave the reserve for small
    /// ones, and stay within the owner's share: a half, an eighth or all of the pool.
    /// </summary>
    public long LargestFor(string? owner) => Math.Min(Limit - SmallReserve, Limit / (1 + HeadroomFactorOf(owner)));

    /// <summary>Creates an empty reservation, which can grow.</summary>
    /// <param name="owner">Whose share it counts against; null for no limit but the pool's.</param>
    public Reservation Open(string? owner = null) => new(this, owner);

    /// <summary>Reserves an amount; null when it is not available.</summary>
    public Reservation? TryReserve(long amount, string? owner = null)
    {
        var reservation = Open(owner);
        return reservation.TryResize(amount) ? reservation : null;
    }

    /// <summary>Waits for an amount, as <see cref="Reservation.ResizeAsync"/> does.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Reservation> ReserveAsync(long amount, string? owner, CancellationToken cancellation)
    {
        var reservation = Open(owner);
        await reservation.ResizeAsync(amount, cancellation);
        return reservation;
    }

    /// <summary>
    /// Whether an amount would be granted now, if it may exceed the limits when it is alone
    /// (<see cref="Admission.OrAlone"/>). It reserves nothing, but counts a rejection.
    /// </summary>
    public bool WouldAdmit(long amount, string? owner = null)
    {
        lock (_gate)
        {
            var fits = CheckAdmission(owner, current: 0, amount, Admission.OrAlone) == Verdict.Fits;
            _rejected += fits ? 0 : 1;
            return fits;
        }
    }

    /// <summary>Sets the size of a reservation. Shrinking always succeeds.</summary>
    internal bool TryResize(Reservation reservation, long amount, Admission admission)
    {
        long delta;
        lock (_gate)
        {
            delta = amount - reservation.Amount;
            if (delta > 0 && CheckAdmission(reservation.Owner, reservation.Amount, amount, admission) != Verdict.Fits)
            {
                _rejected++;
                return false;
            }

            Set(reservation, amount);
            if (delta < 0)
            {
                GrantWaiters();
            }
        }

        CollectIfNeeded(delta);
        return true;
    }

    /// <summary>Waits in the pool's queue until the reservation can be resized to the amount.</summary>
    internal async ValueTask ResizeAsync(Reservation reservation, long amount, CancellationToken cancellation)
    {
        var waiter = new LinkedListNode<Waiter>(new Waiter(reservation, amount));
        lock (_gate)
        {
            _waiters.AddLast(waiter);
            GrantWaiters();
        }

        // Register only after the first attempt, so that a caller whose token is already cancelled still gets what is
        // available.
        await using (cancellation.Register(() => Cancel(waiter, cancellation)))
        {
            await waiter.Value.Granted.Task;
        }

        CollectIfNeeded(amount);
    }

    /// <summary>
    /// How many times its own reservations an owner must leave available. With 1 it gets at most half of a pool, with 7
    /// an eighth, and with 0 all of it.
    /// </summary>
    private static int HeadroomFactorOf(string? owner) =>
        owner switch
        {
            null => 0,
            Anonymous => 7,
            _ => 1,
        };

    // Decides whether a reservation may grow from its current size to the amount: first by its owner's share, then by
    // the pool.
    private Verdict CheckAdmission(string? owner, long current, long amount, Admission admission)
    {
        if (admission == Admission.Always || amount <= current)
        {
            return Verdict.Fits;
        }

        // What would stay available after the growth; negative if it would overdraw the pool.
        var remaining = Available - (amount - current);

        // OrAlone is for one row or event, which can't be split. If nothing competes with it, it may exceed its owner's
        // share and even the pool. Callers without a token never get that exception.
        var mayExceedIfAlone = admission == Admission.OrAlone && owner != Anonymous;
        if (owner is not null && ExceedsShare(owner, current, amount, remaining, mayExceedIfAlone))
        {
            return Verdict.ExceedsShare;
        }

        // A large reservation must leave the reserve for small ones. It counts as alone in the pool if all others
        // together fit in that reserve.
        var fits = remaining >= (amount > MaxSmallSize ? SmallReserve : 0);
        var othersUseLittle = _used - current <= SmallReserve;
        return fits || (mayExceedIfAlone && othersUseLittle) ? Verdict.Fits : Verdict.ExceedsPool;
    }

    // Whether an owner would hold too much, compared with what remains available after its reservation has grown.
    private bool ExceedsShare(string owner, long current, long amount, long remaining, bool mayExceedIfAlone)
    {
        var inOtherReservations = _owners.GetValueOrDefault(owner) - current;
        if (inOtherReservations == 0 && (mayExceedIfAlone || Unit == BudgetUnit.Files || amount <= MaxSmallSize))
        {
            // An owner's only reservation is exempt if it may go alone, counts files, or is small.
            return false;
        }

        var hasPlentyLeft = remaining >= ShareWaiverThreshold;
        if (hasPlentyLeft && owner != Anonymous)
        {
            return false;
        }

        return (inOtherReservations + amount) * HeadroomFactorOf(owner) > remaining;
    }

    private void Set(Reservation reservation, long amount)
    {
        var delta = amount - reservation.Amount;
        reservation.Amount = amount;
        if (_root is not null)
        {
            // The root has promised the guarantee anyway, so only a change above it counts.
            _root._promised += Math.Max(_used + delta, Guaranteed) - Math.Max(_used, Guaranteed);
            _root._used += delta;
        }

        _used += delta;
        if (reservation.Owner is { } owner)
        {
            var total = _owners.GetValueOrDefault(owner) + delta;
            _owners[owner] = total;
            if (total == 0)
            {
                _ = _owners.Remove(owner);
            }
        }
    }

    /// <summary>
    /// Grants waiting reservations in all pools, because one pool may borrow what another has released.
    /// </summary>
    private void GrantWaiters()
    {
        GrantLocalWaiters();
        if (_root is not null)
        {
            foreach (var pool in _root._pools)
            {
                pool.GrantLocalWaiters();
            }
        }
    }

    private void GrantLocalWaiters()
    {
        // Large waiters are granted in order, or the largest would starve. A waiter that only exceeds its owner's share
        // does not block the others.
        var isBlocked = false;
        var node = _waiters.First;
        while (node is not null)
        {
            var next = node.Next;
            var (reservation, amount) = node.Value;
            if (!isBlocked || amount <= MaxSmallSize)
            {
                var verdict = CheckAdmission(reservation.Owner, reservation.Amount, amount, Admission.OrAlone);
                isBlocked |= verdict == Verdict.ExceedsPool;
                if (verdict == Verdict.Fits)
                {
                    Set(reservation, amount);
                    _waiters.Remove(node);
                    node.Value.Granted.SetResult();
                }
            }

            node = next;
        }
    }

    private void Cancel(LinkedListNode<Waiter> waiter, CancellationToken cancellation)
    {
        lock (_gate)
        {
            // A waiter that is in no list has been granted meanwhile.
            if (waiter.List is not null)
            {
                _waiters.Remove(waiter);
                _rejected++;
                waiter.Value.Granted.SetCanceled(cancellation);

                // It may have blocked the waiters behind it.
                GrantLocalWaiters();
            }
        }
    }

    /// <summary>
    /// Before a large allocation, runs a garbage collection if the process is near its container's memory limit.
    /// </summary>
    private void CollectIfNeeded(long delta)
    {
        if (Unit == BudgetUnit.Bytes)
        {
            MemoryReturn.CollectIfNearLimit(delta);
        }
    }

    private enum Verdict
    {
        Fits,
        ExceedsShare,
        ExceedsPool,
    }

    private sealed record Waiter(Reservation Reservation, long Amount)
    {
        public TaskCompletionSource Granted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

internal enum BudgetUnit
{
    Bytes,

    Files,
}
