using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Leases;

/// <summary>A lease that has expired.</summary>
/// <param name="Created">
/// The revision that created it. It is needed because a client may reuse the id of a lease that has ended.
/// </param>
internal readonly record struct DueLease(long Id, long Created)
{
    /// <summary>
    /// The operation that ends leases. It has an effect only in <paramref name="raftTerm"/>, because a leader that was
    /// deposed in between may have missed keep-alives.
    /// </summary>
    public static Operation.EndLeases End(List<DueLease> leases, long raftTerm) =>
        new([.. leases.Select(static lease => lease.Id)], raftTerm)
        {
            Created = [.. leases.Select(static lease => lease.Created)],
        };
}

/// <summary>
/// The expiry times of all leases, as one leader counts them. Each lease has an item in a heap, which is moved only
/// when it reaches the top, so a keep-alive costs only a lookup. Times are offsets from a fixed moment. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// For example, a lease with a TTL of 10 s is added at second 0, and kept alive at second 6. Its heap item still says
/// 10. At second 10, <c>TakeDue</c> finds that it now expires at 16, and queues it again for then.
/// <para>
/// A lease that is taken as due is "ending" until its end is applied and it is removed, or the proposal has certainly
/// failed and it is put back. <c>created</c>, the revision that created a lease, tells apart leases with the same id.
/// </para>
/// </remarks>
internal sealed partial class LeaseExpiries
{
    /// <summary>
    /// How many stale items, of leases that ended early, the heap may have beyond twice the number of leases.
    /// </summary>
    private const int MaxStaleItems = 1024;

    private readonly Dictionary<long, Entry> _leases = [];
    private PriorityQueue<long, TimeSpan> _due = new();

    public int Count => _leases.Count;

    /// <summary>The lease of each undecided renewal. It is not taken as due meanwhile, but gains no time.</summary>
    public List<long> Undecided { get; } = [];

    public int HeapSize => _due.Count;

    /// <summary>When to check again; null when nothing can expire. It may be too early, but never too late.</summary>
    public TimeSpan? Next => _due.TryPeek(out _, out var at) ? at : null;

    /// <summary>Adds a lease with its full TTL from <paramref name="now"/> on. A known lease stays unchanged.</summary>
    public void Add(long id, long created, TimeSpan ttl, TimeSpan now)
    {
        // A later creation revision means a new lease that reuses the id, so it replaces the known one.
        if (!_leases.TryGetValue(id, out var known) || known.Created < created)
        {
            _leases[id] = new Entry
            {
                Created = created,
                Ttl = ttl,
                ExpiresAt = now + ttl,
            };
            _due.Enqueue(id, now + ttl);
            _unsaved.Add(id);
        }
    }

    /// <summary>
    /// Extends the lease of rows in a shared table to at least <c>expiresAt</c>, and adds it if it is unknown. Other
    /// sites must learn of such a renewal, so it goes through the log and recreates the lease's row. <c>created</c> is
    /// the revision of that write. A renewal that is not newer than the known one changes nothing.
    /// </summary>
    public void Renew(long id, long created, TimeSpan ttl, TimeSpan expiresAt)
    {
        if (!_leases.TryGetValue(id, out var known))
        {
            // Add it as of one TTL before its expiry, so that it expires exactly then.
            Add(id, created, ttl, now: expiresAt - ttl);
        }
        else if (known.Created < created)
        {
            known.Created = created;
            _unsaved.Add(id);
            known.ExpiresAt = Later(known.ExpiresAt, expiresAt);
            if (known.IsEnding)
            {
                // The proposed end names the old creation revision, and so will have no effect.
                known.IsEnding = false;
                _due.Enqueue(id, known.ExpiresAt);
            }
        }
    }

    /// <summary>
    /// Keeps a lease from ever expiring here, by a <see cref="Hold"/> that is never released. This is for a proxy: the
    /// local stand-in for a client's lease at another site, which decides when it ends.
    /// </summary>
    public void Pin(long id, long created)
    {
        if (_leases.TryGetValue(id, out var lease) && lease.Created == created)
        {
            lease.Holds++;
        }
    }

    /// <summary>Removes a lease that has ended.</summary>
    /// <returns>False when it was already removed, and another lease may have its id.</returns>
    public bool Remove(long id, long created)
    {
        if (!_leases.TryGetValue(id, out var known) || known.Created != created)
        {
            return false;
        }

        _leases.Remove(id);
        _unsaved.Remove(id);
        _withdrawing.Remove(id);
        if (_due.Count > (2 * _leases.Count) + MaxStaleItems)
        {
            // Rebuild the heap, because leases that end early would otherwise fill it until their expiry times.
            _due = new PriorityQueue<long, TimeSpan>(
                _leases.Where(lease => !lease.Value.IsEnding).Select(lease => (lease.Key, lease.Value.ExpiresAt))
            );
        }

        return true;
    }

    /// <summary>Gives a lease its full TTL from <paramref name="from"/> on. It never shortens the lease.</summary>
    /// <returns>False when there is no such lease, or it is being ended.</returns>
    public bool KeepAlive(long id, TimeSpan from)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
        {
            return false;
        }

        // Its item in the heap is now too early, and is moved when it reaches the top.
        lease.ExpiresAt = Later(lease.ExpiresAt, from + lease.Ttl);
        MarkKeptAlive(id, lease);
        return true;
    }

    /// <summary>
    /// Like <see cref="MoveUp"/>, and has the new time saved. A new leader shortens the leases of shared rows to their
    /// replicated deadlines.
    /// </summary>
    public void Shorten(long id, long created, TimeSpan expiresAt)
    {
        if (_leases.GetValueOrDefault(id)?.ExpiresAt > expiresAt && MoveUp(id, created, expiresAt))
        {
            _unsaved.Add(id);
        }
    }

    /// <summary>Makes a lease expire by a time at the latest.</summary>
    /// <returns>False if it is gone, or was kept alive since it was added.</returns>
    public bool MoveUp(long id, long created, TimeSpan expiresAt)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.Created != created || lease.WasKeptAlive)
        {
            return false;
        }

        if (expiresAt < lease.ExpiresAt)
        {
            lease.ExpiresAt = expiresAt;
            _due.Enqueue(id, expiresAt);
        }

        return true;
    }

    /// <summary>
    /// Adds a hold: the lease does not expire until every hold is released. A request that waits for a lock holds its
    /// lease in this way.
    /// </summary>
    /// <returns>False when there is no such lease, or it is being ended.</returns>
    public bool Hold(long id)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
        {
            return false;
        }

        lease.Holds++;
        MarkKeptAlive(id, lease);
        return true;
    }

    /// <summary>Releases a hold. The lease has its full TTL from then on.</summary>
    public void ReleaseHold(long id, TimeSpan now)
    {
        if (_leases.TryGetValue(id, out var lease) && lease.Holds > 0)
        {
            lease.Holds--;
            lease.ExpiresAt = Later(lease.ExpiresAt, now + lease.Ttl);
        }
    }

    /// <summary>
    /// A lease's TTL and expiry time; null when there is no such lease. A lease with a hold reports its full TTL from
    /// now on.
    /// </summary>
    public (TimeSpan Ttl, TimeSpan Ends, bool IsEnding)? Find(long id, TimeSpan now) =>
        _leases.TryGetValue(id, out var lease)
            ? (lease.Ttl, lease.Holds > 0 ? Later(lease.ExpiresAt, now + lease.Ttl) : lease.ExpiresAt, lease.IsEnding)
            : null;

    /// <summary>Whether a lease is alive because of a keep-alive or a hold.</summary>
    public bool IsKeptAlive(long id, TimeSpan now) =>
        _leases.TryGetValue(id, out var lease)
        && lease is { WasKeptAlive: true, IsEnding: false }
        && lease.ExpiresAt > now;

    public long? CreatedOf(long id) => _leases.TryGetValue(id, out var lease) ? lease.Created : null;

    public bool IsEnding(long id) => _leases.TryGetValue(id, out var lease) && lease.IsEnding;

    /// <summary>Whether a lease is still there, and still being ended.</summary>
    public bool IsEnding(DueLease due) =>
        _leases.TryGetValue(due.Id, out var lease) && lease.Created == due.Created && lease.IsEnding;

    /// <summary>
    /// Returns the expired leases, and marks them as ending, so that they can't be kept alive any more.
    /// </summary>
    public List<DueLease> TakeDue(TimeSpan now, int maxCount)
    {
        var due = new List<DueLease>();
        while (due.Count < maxCount && _due.TryPeek(out var id, out var at) && at <= now)
        {
            _due.Dequeue();

            // The item is stale if its lease has ended early, or was already taken through another item.
            if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
            {
                continue;
            }

            // A lease with a hold must not expire, so check it again after another TTL.
            if (lease.Holds > 0 && lease.ExpiresAt <= now)
            {
                lease.ExpiresAt = now + lease.Ttl;
            }

            if (lease.ExpiresAt > now)
            {
                _due.Enqueue(id, lease.ExpiresAt);
                continue;
            }

            if (Undecided.Contains(id))
            {
                _due.Enqueue(id, now + LeaseService.Pause);
                continue;
            }

            lease.IsEnding = true;
            due.Add(new DueLease(id, lease.Created));
        }

        return due;
    }

    /// <summary>Marks a lease as ending before its time; false if it is gone, or is ending already.</summary>
    public bool TryTake(DueLease due)
    {
        if (!_leases.TryGetValue(due.Id, out var lease) || lease.Created != due.Created || lease.IsEnding)
        {
            return false;
        }

        lease.IsEnding = true;
        return true;
    }

    /// <summary>
    /// Takes back leases whose end was certainly not proposed. Each can be kept alive again until
    /// <paramref name="until"/>.
    /// </summary>
    public void PutBack(IEnumerable<DueLease> leases, TimeSpan until)
    {
        foreach (var due in leases.Where(IsEnding))
        {
            var lease = _leases[due.Id];
            lease.IsEnding = false;
            lease.ExpiresAt = until;
            _due.Enqueue(due.Id, until);
        }
    }

    private static TimeSpan Later(TimeSpan left, TimeSpan right) => left > right ? left : right;

    private sealed class Entry
    {
        public required long Created { get; set; }

        public required TimeSpan Ttl { get; init; }

        public required TimeSpan ExpiresAt { get; set; }

        // How many holds keep it from expiring.
        public int Holds { get; set; }

        // Whether it has expired, and its end is being proposed.
        public bool IsEnding { get; set; }

        // Whether this leader has seen a keep-alive or a request's hold for it.
        public bool WasKeptAlive { get; set; }

        // Whether the log has a deadline for it, or may still get one.
        public bool MayBeSaved { get; set; }
    }
}
