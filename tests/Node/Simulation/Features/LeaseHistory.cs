using System.Globalization;
using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Tests.Simulation.Features;

/// <summary>
/// Follows leases, their rows and locks through each revision, and compares them with what clients were told. A lease
/// ends when the first node applies its end, because a client can see that from then on.
/// </summary>
internal sealed class LeaseHistory(World world)
{
    /// <summary>Starts the key of a row that was put with a <c>ttl</c>.</summary>
    public const string TtlRows = "ttl/";

    /// <summary>Starts the key of a row whose value is the lease that it was put on, or 0.</summary>
    public const string LeasedRows = "leased/";

    /// <summary>Precedes the name of a lock, in the key of a row whose value is the fence of its write.</summary>
    public const string FencedRows = "fenced/";

    /// <summary>The longest delay of a request, wait for a lock, and TTL, plus the time for an election.</summary>
    private static readonly TimeSpan _timeToEnd = TimeSpan.FromSeconds(10 + 3 + 8 + 2);

    private readonly Dictionary<long, Lease> _leases = [];
    private readonly Dictionary<string, long> _leaseOfRow = [];
    private readonly Dictionary<string, (long Fence, LockHolder? Holder)> _locks = [];
    private readonly HashSet<(string Lock, long Fence, string Owner, long Lease)> _grants = [];

    /// <summary>How many leases that a client relied on have run out.</summary>
    public int Expired => _leases.Values.Count(lease => lease is { EndedAt: not null, PromisedUntil.Ticks: > 0 });

    public int Grants => _grants.Count;

    /// <summary>Notes that a grant or a renewal was acknowledged.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="until">When the request was sent, plus the TTL.</param>
    public void NotePromise(long id, TimeSpan until)
    {
        _leases[id].PromisedUntil = until;
        RequirePromise(id);
    }

    /// <summary>Notes that the client is about to end a lease itself.</summary>
    public void NoteGivenUp(long id) => _leases[id].PromisedUntil = TimeSpan.Zero;

    /// <summary>Notes that a node has called a lease absent.</summary>
    public void NoteAbsent(long id) =>
        world.Require(world.Now >= _leases[id].PromisedUntil, $"lease {id} is called absent before its time");

    /// <summary>Notes that an owner was told that it holds a lock.</summary>
    public void NoteHeld(string name, long fence, string owner, long lease) =>
        world.Require(_grants.Contains((name, fence, owner, lease)), $"{owner} never held {name} with fence {fence}");

    /// <summary>Notes the revisions of an entry.</summary>
    public void NoteApplied(IRowReader rows, long revisionBefore)
    {
        using var changes = rows.Changes(new ChangePosition(revisionBefore + 1));
        while (changes.NextTransaction())
        {
            List<(string What, long Lease)> removed = [];
            while (changes.NextChange())
            {
                NoteChange(changes, removed);
            }

            RequireOneStep(changes.Revision, removed);
        }
    }

    /// <summary>Waits until all leases have ended. No fault may go on, and no client may renew.</summary>
    public Task WaitForEndsAsync()
    {
        var deadline = world.Now + _timeToEnd;
        return world.UntilAsync(() =>
        {
            var alive = _leases.Where(lease => lease.Value.EndedAt is null).Select(lease => lease.Key).ToList();
            world.Require(alive.Count == 0 || world.Now < deadline, $"lease {alive.FirstOrDefault()} does not end");
            return alive.Count == 0 ? null : "a lease lasts";
        });
    }

    private static long NumberIn(Row row) => long.Parse(row.Value.Span, CultureInfo.InvariantCulture);

    private void NoteChange(IChangeIterator change, List<(string What, long Lease)> removed)
    {
        var key = Encoding.UTF8.GetString(change.Key);
        switch (Encoding.UTF8.GetString(change.Table), change.ReadAfter())
        {
            case (SystemTables.Leases, null):
                _leases[LeaseRecord.IdOf(change.Key)].EndedAt = world.Now;
                RequirePromise(LeaseRecord.IdOf(change.Key));
                break;
            case (SystemTables.Leases, _):
                _leases.Add(LeaseRecord.IdOf(change.Key), new Lease());
                break;
            case (SystemTables.Locks, var row):
                NoteLock(key, row is null ? LockRow.Free : LockRow.Read(row.Value.Span), removed);
                break;
            case ("kv", null):
                _leaseOfRow.Remove(key, out var lease);
                removed.Add((key, lease));
                break;
            case ("kv", { } row):
                NotePut(key, row);
                break;
        }
    }

    private void NoteLock(string name, LockRow row, List<(string What, long Lease)> removed)
    {
        var before = _locks.GetValueOrDefault(name);
        if (row.Holder == before.Holder)
        {
            world.Require(row.Holder is null || row.Fence == before.Fence, $"the fence of {name}'s holder changes");
            return;
        }

        if (before.Holder is not null)
        {
            removed.Add(($"the holder of {name}", before.Holder.Lease));
        }

        if (row.Holder is not null)
        {
            world.Require(row.Fence > before.Fence, $"{name} gets fence {row.Fence} after {before.Fence}");
            _grants.Add((name, row.Fence, row.Holder.Owner, row.Holder.Lease));
        }

        _locks[name] = (Math.Max(row.Fence, before.Fence), row.Holder);
    }

    private void NotePut(string key, Row row)
    {
        _leaseOfRow[key] = row.Lease;
        if (key.StartsWith(FencedRows, StringComparison.Ordinal))
        {
            var (fence, holder) = _locks[key[FencedRows.Length..]];
            world.Require(holder is not null && fence == NumberIn(row), $"{key} takes the old fence {NumberIn(row)}");
        }
        else
        {
            var isRight = key.StartsWith(TtlRows, StringComparison.Ordinal)
                ? row.Lease != 0
                : row.Lease == NumberIn(row);
            world.Require(isRight, $"{key} is on the wrong lease {row.Lease}");
        }
    }

    /// <summary>A row or a lock goes with its lease: not before it, and not after it.</summary>
    private void RequireOneStep(long revision, List<(string What, long Lease)> removed)
    {
        foreach (var (what, _) in removed.Where(one => !HasEnded(one.Lease)))
        {
            world.Fail($"revision {revision} removes {what} without its lease");
        }

        var rows = _leaseOfRow.Where(row => HasEnded(row.Value)).Select(row => row.Key);
        var locks = _locks.Where(one => HasEnded(one.Value.Holder?.Lease ?? 0)).Select(one => one.Key);
        foreach (var what in rows.Concat(locks))
        {
            world.Fail($"in revision {revision}, {what} outlives its lease");
        }
    }

    private bool HasEnded(long id) => id != 0 && _leases[id].EndedAt is not null;

    private void RequirePromise(long id)
    {
        if (_leases[id] is { EndedAt: { } end, PromisedUntil: var until } && end < until)
        {
            world.Fail($"lease {id} ends at {World.Show(end)}, but was promised until {World.Show(until)}");
        }
    }

    private sealed class Lease
    {
        public TimeSpan PromisedUntil { get; set; }

        public TimeSpan? EndedAt { get; set; }
    }
}
