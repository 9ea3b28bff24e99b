using System.Collections.Immutable;
using System.Text;

namespace RaftCluster.StateMachine.Locks;

/// <summary>
/// The rules that all lock operations share. A lock has at most one holder, and waiters are served in arrival order.
/// </summary>
/// <remarks>
/// A lock's guards are key prefixes that only its holder may write. The holder proves itself with its fence (fencing
/// token), which is the revision of its grant, so a later holder's is always greater. After a restore or a recovery an
/// offset is added, so that new fences also exceed those of the old history.
/// </remarks>
internal static class LockRules
{
    /// <summary>
    /// Removes the holder and the waiters whose leases have ended. If the holder is removed, the first remaining waiter
    /// gets the lock.
    /// </summary>
    public static void RemoveEndedLeases(ITransactionRows rows, ReadOnlySpan<byte> key, HashSet<long> ended)
    {
        if (rows.Find(SystemTables.Locks, key) is not { } stored)
        {
            return;
        }

        var before = LockRow.Read(stored.Value.Span);
        var after = before with { Waiters = before.Waiters.RemoveAll(waiter => ended.Contains(waiter.Lease)) };
        if (before.Holder is { } holder && ended.Contains(holder.Lease))
        {
            after = PassToFirstWaiter(rows, after);
        }

        Save(rows, key, after);
    }

    /// <summary>Grants a lock to its first waiter, under a new fence. Without waiters, it becomes free.</summary>
    private static LockRow PassToFirstWaiter(ITransactionRows rows, LockRow row)
    {
        if (row.Waiters is not [var first, ..])
        {
            return row with { Holder = null };
        }

        return row with
        {
            Guards = Union(row.Guards, first.Guards),
            // NewId is this transaction's revision, plus the offset after a restore.
            Fence = rows.NewId,
            Holder = new LockHolder(first.Owner, first.Lease, rows.Time),
            Waiters = row.Waiters.RemoveAt(0),
        };
    }

    /// <summary>The fence of a lock's present holder.</summary>
    /// <param name="value">The lock's row in <see cref="SystemTables.Locks"/>.</param>
    /// <returns>The fence; 0 when nobody holds the lock.</returns>
    public static long CurrentFence(ReadOnlySpan<byte> value) =>
        LockRow.Read(value) is { Holder: not null } row ? row.Fence : 0;

    /// <summary>Reads a lock. One that has no row is free.</summary>
    public static LockRow Read(ITransactionRows rows, string name) =>
        rows.Find(SystemTables.Locks, Encoding.UTF8.GetBytes(name)) is { } row
            ? LockRow.Read(row.Value.Span)
            : LockRow.Free;

    /// <summary>Stores a lock's row. That of a free lock without guards is deleted instead.</summary>
    /// <returns>The length of the row in bytes; 0 if it is deleted.</returns>
    public static int Save(ITransactionRows rows, ReadOnlySpan<byte> key, LockRow row)
    {
        Invariant.Holds(row.Holder is not null || row.Waiters.IsEmpty, "a lock without a holder must have no waiters");
        if (row is { Holder: null, Guards.IsEmpty: true })
        {
            rows.Delete(SystemTables.Locks, key);
            return 0;
        }

        var json = row.ToJson();
        rows.Put(SystemTables.Locks, key, SystemTables.ContentType, json);
        return json.Length;
    }

    /// <summary>An owner's position among the waiters, from 0; null if it does not wait.</summary>
    public static int? QueuePositionOf(LockRow row, string owner)
    {
        for (var position = 0; position < row.Waiters.Length; position++)
        {
            if (row.Waiters[position].Owner == owner)
            {
                return position;
            }
        }

        return null;
    }

    /// <summary>
    /// Combines guards. A guard stays until it is dropped explicitly, so a later holder can't lift it by omitting it.
    /// </summary>
    public static ImmutableArray<Guard> Union(ImmutableArray<Guard> existing, ImmutableArray<Guard> requested) =>
        [.. existing.Concat(requested).Distinct()];
}
