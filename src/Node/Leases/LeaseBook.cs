using RaftCluster.StateMachine;

namespace RaftCluster.Node.Leases;

/// <summary>A lease whose time is over.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Created">The revision that made it: a client may choose the id of a lease that has ended for another one.</param>
internal readonly record struct DueLease(long Id, long Created)
{
    /// <summary>The end of leases, in words that members of earlier versions know, unless a client has chosen one of the ids.</summary>
    public static Operation.EndLeases End(List<DueLease> leases, long term) => new([.. leases.Select(static lease => lease.Id)], term)
    {
        Created = leases.TrueForAll(static lease => lease.Id == lease.Created) ? [] : [.. leases.Select(static lease => lease.Created)],
    };
}

/// <summary>
/// When each lease ends, as one leader counts. A lease has one place in a heap, which is moved only when it comes up, so
/// that keeping a lease alive costs a look-up and no more. Moments are times since some fixed one. Not thread-safe.
/// </summary>
internal sealed class LeaseBook
{
    /// <summary>How many places of leases that ended early the heap may hold beyond those it needs.</summary>
    private const int SpareRoom = 1024;

    private readonly Dictionary<long, Entry> _leases = [];
    private PriorityQueue<long, TimeSpan> _due = new();

    /// <summary>How many leases there are.</summary>
    public int Count => _leases.Count;

    /// <summary>How many places the heap has.</summary>
    public int Places => _due.Count;

    /// <summary>When to look again; null when nothing will come up. It may be too early, never too late.</summary>
    public TimeSpan? Next => _due.TryPeek(out _, out var at) ? at : null;

    /// <summary>Notes a lease with a full term from <paramref name="now"/> on. One that is known stays as it is.</summary>
    public void Add(long id, long created, TimeSpan term, TimeSpan now)
    {
        if (!_leases.TryGetValue(id, out var known) || known.Created < created)
        {
            _leases[id] = new Entry { Created = created, Term = term, Ends = now + term };
            _due.Enqueue(id, now + term);
        }
    }

    /// <summary>Lets a lease last until a moment at least, also if it is new or its end was proposed.</summary>
    public void Renew(long id, long created, TimeSpan term, TimeSpan ends)
    {
        if (!_leases.TryGetValue(id, out var known))
        {
            Add(id, created, term, ends - term);
        }
        else if (known.Created < created)
        {
            (known.Created, known.Ends) = (created, Later(known.Ends, ends));
            if (known.IsEnding)
            {
                known.IsEnding = false;
                _due.Enqueue(id, known.Ends);
            }
        }
    }

    /// <summary>Lets a lease never run out, because another site counts its time. It shows a full term.</summary>
    public void Pin(long id, long created)
    {
        if (_leases.TryGetValue(id, out var lease) && lease.Created == created)
        {
            lease.Holds++;
        }
    }

    /// <summary>The lease is no more.</summary>
    /// <returns>False when that is long known, and another one may have its id.</returns>
    public bool Remove(long id, long created)
    {
        if (!_leases.TryGetValue(id, out var known) || known.Created != created)
        {
            return false;
        }

        _leases.Remove(id);
        if (_due.Count > (2 * _leases.Count) + SpareRoom)
        {
            // Leases that are ended long before their time would fill the heap until then.
            _due = new PriorityQueue<long, TimeSpan>(
                _leases.Where(lease => !lease.Value.IsEnding).Select(lease => (lease.Key, lease.Value.Ends)));
        }

        return true;
    }

    /// <summary>Gives a lease a full term from <paramref name="from"/> on; never takes away what it has.</summary>
    /// <returns>False when there is no such lease, or it is being ended.</returns>
    public bool KeepAlive(long id, TimeSpan from)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
        {
            return false;
        }

        // Its place in the heap is now too early, and is moved when it comes up.
        lease.Ends = Later(lease.Ends, from + lease.Term);
        lease.WasKept = true;
        return true;
    }

    /// <summary>Ends a lease earlier, unless somebody has kept it alive since it was noted.</summary>
    public void Shorten(long id, long created, TimeSpan ends)
    {
        if (_leases.TryGetValue(id, out var lease) && lease.Created == created && !lease.WasKept && ends < lease.Ends)
        {
            lease.Ends = ends;
            _due.Enqueue(id, ends);
        }
    }

    /// <summary>Keeps a lease alive until it is let go as often as it was held.</summary>
    /// <returns>False when there is no such lease, or it is being ended.</returns>
    public bool Hold(long id)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
        {
            return false;
        }

        lease.Holds++;
        lease.WasKept = true;
        return true;
    }

    /// <summary>Lets a lease go that was held: it has a full term from then on.</summary>
    public void LetGo(long id, TimeSpan now)
    {
        if (_leases.TryGetValue(id, out var lease) && lease.Holds > 0)
        {
            lease.Holds--;
            lease.Ends = Later(lease.Ends, now + lease.Term);
        }
    }

    /// <summary>A lease's term, and when it ends; null when there is no such lease.</summary>
    public (TimeSpan Term, TimeSpan Ends, bool IsEnding)? Look(long id, TimeSpan now) =>
        _leases.TryGetValue(id, out var lease)
            ? (lease.Term, lease.Holds > 0 ? Later(lease.Ends, now + lease.Term) : lease.Ends, lease.IsEnding)
            : null;

    /// <summary>Whether a lease lives because somebody has kept it alive.</summary>
    public bool IsKeptAlive(long id, TimeSpan now) =>
        _leases.TryGetValue(id, out var lease) && lease is { WasKept: true, IsEnding: false } && lease.Ends > now;

    /// <summary>Whether a lease is there and is being ended.</summary>
    public bool IsEnding(long id) => _leases.TryGetValue(id, out var lease) && lease.IsEnding;

    /// <summary>Whether a lease is still there, and still being ended.</summary>
    public bool IsEnding(DueLease due) => _leases.TryGetValue(due.Id, out var lease) && lease.Created == due.Created && lease.IsEnding;

    /// <summary>Takes the leases whose time is over: they can't be kept alive any more.</summary>
    /// <param name="now">The moment.</param>
    /// <param name="most">How many at most.</param>
    public List<DueLease> TakeDue(TimeSpan now, int most)
    {
        var due = new List<DueLease>();
        while (due.Count < most && _due.TryPeek(out var id, out var at) && at <= now)
        {
            _due.Dequeue();
            if (!_leases.TryGetValue(id, out var lease) || lease.IsEnding)
            {
                continue;
            }

            if (lease.Holds > 0 && lease.Ends <= now)
            {
                lease.Ends = now + lease.Term;
            }

            if (lease.Ends > now)
            {
                _due.Enqueue(id, lease.Ends);
                continue;
            }

            lease.IsEnding = true;
            due.Add(new DueLease(id, lease.Created));
        }

        return due;
    }

    /// <summary>What was taken is certainly not ended: each can be kept alive again until <paramref name="until"/>.</summary>
    public void PutBack(IEnumerable<DueLease> leases, TimeSpan until)
    {
        foreach (var due in leases.Where(IsEnding))
        {
            var lease = _leases[due.Id];
            lease.IsEnding = false;
            lease.Ends = until;
            _due.Enqueue(due.Id, until);
        }
    }

    private static TimeSpan Later(TimeSpan left, TimeSpan right) => left > right ? left : right;

    private sealed class Entry
    {
        public required long Created { get; set; }

        public required TimeSpan Term { get; init; }

        public required TimeSpan Ends { get; set; }

        public int Holds { get; set; }

        public bool IsEnding { get; set; }

        public bool WasKept { get; set; }
    }
}
