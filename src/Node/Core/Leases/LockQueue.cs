using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Core.Leases;

public abstract record LockWaitResult
{
    private LockWaitResult() { }

    /// <summary>It holds the lock now, and this node leads.</summary>
    /// <param name="Lease">Its lease, which has just been given its full TTL.</param>
    /// <param name="Since">Since when, in microseconds since 1970 (UTC).</param>
    /// <param name="Revision">The revision at which that is true.</param>
    public sealed record Holds(long Fence, long Lease, TimeSpan Ttl, long Since, long Revision) : LockWaitResult;

    /// <summary>
    /// It has lost its position in the queue: the lease was revoked, or expired under another leader.
    /// </summary>
    public sealed record Lost : LockWaitResult;

    /// <summary>This node no longer leads. The position in the queue is kept, and the next leader serves it.</summary>
    public sealed record NotLeader : LockWaitResult;
}

/// <summary>
/// Lets requests wait for a lock, on the leader. The queues themselves are rows, so that they survive a change of
/// leader. Each request waits for the lease of the waiter before it to end, so a release wakes one request and not all.
/// </summary>
/// <param name="leases">Tracks the leases, and keeps a waiter's lease alive.</param>
public sealed class LockQueue(LeaseService leases, IStateMachine store)
{
    /// <summary>
    /// Waits, and keeps the waiter's lease alive, until the owner holds the lock or is no longer in its queue.
    /// </summary>
    /// <exception cref="OperationCanceledException">
    /// The call was cancelled first. The position in the queue is kept for the lease's full TTL.
    /// </exception>
    public async ValueTask<LockWaitResult> WaitAsync(string name, string owner, CancellationToken cancellation)
    {
        IDisposable? hold = null;
        try
        {
            while (await leases.LeadsAsync(cancellation))
            {
                cancellation.ThrowIfCancellationRequested();
                var (row, revision) = Read(name);
                if (row?.Holder is { } holder && holder.Owner == owner)
                {
                    return await ConfirmAsync(row, holder, revision, cancellation);
                }

                if (row is null || PositionOf(row, owner) is not { } position)
                {
                    return new LockWaitResult.Lost();
                }

                // The owner still waits. Keep its lease alive, and read the row again when the lease ahead of it ends,
                // or its own does. Both waits also complete when this node stops leading.
                var lease = row.Waiters[position].Lease;
                hold ??= await leases.HoldAsync(lease, cancellation);
                var leaseAhead = position == 0 ? row.Holder!.Lease : row.Waiters[position - 1].Lease;
                var firstEnded = await Task.WhenAny(leases.WhenEnded(leaseAhead), leases.WhenEnded(lease))
                    .WaitAsync(cancellation);
                await firstEnded;

                // WhenEnded completes at once for a lease that is no longer tracked. If the row still lists such a
                // lease, this loop would spin without ever releasing its thread.
                await Task.Yield();
            }

            // The loop also ends if the caller leaves while a new leader loads its leases.
            cancellation.ThrowIfCancellationRequested();
            return new LockWaitResult.NotLeader();
        }
        finally
        {
            hold?.Dispose();
        }
    }

    /// <summary>
    /// Reads a lock's row on this node, and the revision of that read. The row is null when the lock is free and guards
    /// nothing.
    /// </summary>
    public (LockRow? Row, long Revision) Read(string name)
    {
        using var view = store.Read();
        var revision = view.Position.Revision;
        var row = view.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(name), revision);
        return (row is null ? null : LockRow.Read(row.Value.Span), revision);
    }

    /// <summary>Reports a grant only after a keep-alive has confirmed that it still holds.</summary>
    private async ValueTask<LockWaitResult> ConfirmAsync(
        LockRow row,
        LockHolder holder,
        long revision,
        CancellationToken cancellation
    ) =>
        await leases.KeepAliveAsync(holder.Lease, cancellation) switch
        {
            LeaseResponse.Alive alive => new LockWaitResult.Holds(
                row.Fence,
                holder.Lease,
                alive.Ttl,
                holder.Since,
                revision
            ),
            LeaseResponse.NotLeader or LeaseResponse.Blocked => new LockWaitResult.NotLeader(),
            _ => new LockWaitResult.Lost(),
        };

    private static int? PositionOf(LockRow row, string owner)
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
}
