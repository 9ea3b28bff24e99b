using System.Diagnostics;
using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// The queue of holders and waiters of a semaphore or a reader-writer lock. Each has a ticket: a cluster lock with a
/// unique name, which gives it a lease and a fence. Fences order the tickets, so a new ticket never gets ahead of an
/// existing one. A ticket waits until the tickets ahead of it admit it.
/// </summary>
/// <remarks>
/// For example, a semaphore for two holders has tickets with the fences 5, 7 and 9. The third caller lists the tickets,
/// finds two ahead of its own, and follows the change feed. When 5 or 7 is released or expires, only one is left ahead,
/// and it holds the semaphore. Releasing the semaphore is releasing the ticket.
/// </remarks>
/// <param name="namedLock">The name of the semaphore or lock, with its client and options.</param>
/// <param name="kind">
/// Keeps the tickets of a semaphore apart from those of a reader-writer lock of the same name.
/// </param>
internal sealed class TicketQueue(NamedLock namedLock, string kind)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(250);
    private static readonly ReadOptions _fresh = new() { Consistency = Consistency.Linearizable };

    private readonly string _prefix = $"{namedLock.Name}~{kind}/";

    /// <summary>Returns the acquire function for tickets of one role.</summary>
    /// <param name="role">The role, which other waiters see in the ticket's name.</param>
    /// <param name="admits">Decides from the roles of the tickets ahead whether this ticket holds the lock.</param>
    internal TryAcquireLock Of(string role, Func<IEnumerable<string>, bool> admits) =>
        (timeout, cancellationToken) =>
            TryHoldAsync(role, ahead => admits(ahead.Select(RoleOf)), timeout, cancellationToken);

    /// <summary>The role in a ticket's name, which is <c>NAME~KIND/ROLE/GUID</c>.</summary>
    private string RoleOf(string ticket) => ticket[_prefix.Length..].Split('/')[0];

    /// <summary>
    /// Takes a ticket and waits until it is admitted. If the ticket is lost meanwhile, as when its lease expires, this
    /// queues again with a new one.
    /// </summary>
    /// <returns>The ticket; null after the timeout.</returns>
    private async Task<LockHandle?> TryHoldAsync(
        string role,
        Func<HashSet<string>, bool> admits,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        // A ticket that will not wait must not stand in the way of others who would be admitted.
        if (timeout == TimeSpan.Zero && !admits(await ListAsync(lastFence: long.MaxValue, cancellationToken)))
        {
            return null;
        }

        var started = Stopwatch.GetTimestamp();
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        wait.CancelAfter(timeout);
        do
        {
            var name = $"{_prefix}{role}/{Guid.NewGuid():N}";
            var ticket = await namedLock.Client.Locks.AcquireAsync(name, namedLock.Options, cancellationToken);
            var isHeld = false;
            try
            {
                // Always check once, whatever the timeout. The list is null if this ticket is gone already.
                var ahead = await ListAheadAsync(ticket, cancellationToken);
                var isAdmitted =
                    ahead is not null && (admits(ahead) || await WaitAsync(ticket, ahead, admits, wait.Token));
                isHeld = isAdmitted && !ticket.Lost.IsCancellationRequested;
                if (isHeld)
                {
                    return ticket;
                }

                if (ticket.Lost.IsCancellationRequested)
                {
                    await ReleaseLostAsync(ticket);
                }
            }
            finally
            {
                if (!isHeld)
                {
                    await ticket.DisposeAsync();
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
        } while (HasTimeLeft());

        return null;

        // The timer of "wait" may fire late, so the elapsed time is checked too.
        bool HasTimeLeft() =>
            !wait.IsCancellationRequested
            && (timeout == Timeout.InfiniteTimeSpan || Stopwatch.GetElapsedTime(started) < timeout);
    }

    /// <summary>Throws if the ticket's user has signed out, because the next ticket would be the next user's.</summary>
    private static async Task ReleaseLostAsync(LockHandle ticket)
    {
        try
        {
            _ = await ticket.ReleaseAsync(CancellationToken.None);
        }
        catch (RaftClusterException failed) when (failed.Code is not "unauthenticated")
        {
            // The ticket will expire on its own.
        }
    }

    /// <summary>Waits until the tickets ahead admit this one.</summary>
    /// <returns>False if the wait timed out or the ticket was lost.</returns>
    private async Task<bool> WaitAsync(
        LockHandle ticket,
        HashSet<string>? ahead,
        Func<HashSet<string>, bool> admits,
        CancellationToken waiting
    )
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(waiting, ticket.Lost);
        try
        {
            while (ahead is not null && !admits(ahead) && !either.IsCancellationRequested)
            {
                try
                {
                    return await FollowAsync(ticket, ahead, admits, either.Token);
                }
                catch (RaftClusterException dropped) when (dropped.Code is "compacted" or "malformed")
                {
                    // The feed can't start at the ticket's revision: that was compacted, or the cluster has not reached
                    // it ("malformed"), as after a restore. Poll the list of tickets instead.
                    await Task.Delay(_pause, either.Token);
                    ahead = await ListAheadAsync(ticket, either.Token);
                }
            }

            return ahead is not null && admits(ahead);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>
    /// Follows the ends of tickets in the change feed, and removes them from <paramref name="ahead"/>.
    /// </summary>
    /// <returns>True once the ticket is admitted; false if the ticket itself or the feed ends first.</returns>
    private async Task<bool> FollowAsync(
        LockHandle ticket,
        HashSet<string> ahead,
        Func<HashSet<string>, bool> admits,
        CancellationToken waiting
    )
    {
        // A feed of $locks takes a fence for the revision of its grant, so it starts right after this ticket's.
        var query = new FeedQuery
        {
            From = ticket.Fence.Number + 1,
            Table = "$locks",
            Prefix = _prefix,
            Kinds = [ChangeKind.Delete],
        };
        await foreach (var ended in namedLock.Client.Follow(query).WithCancellation(waiting))
        {
            if (ended.Changes.Any(change => change.Key == ticket.Name))
            {
                return false;
            }

            ahead.ExceptWith(ended.Changes.Select(change => change.Key));
            if (admits(ahead))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Lists the names of the tickets ahead of this one; null if the ticket itself is gone.</summary>
    private async Task<HashSet<string>?> ListAheadAsync(LockHandle ticket, CancellationToken cancellationToken)
    {
        var names = await ListAsync(ticket.Fence.Number, cancellationToken);
        return names.Remove(ticket.Name) ? names : null;
    }

    /// <summary>Lists the names of the tickets whose fence is at most <paramref name="lastFence"/>.</summary>
    private ValueTask<HashSet<string>> ListAsync(long lastFence, CancellationToken cancellationToken) =>
        namedLock
            .Client.Locks.ListAsync(_prefix, _fresh, cancellationToken)
            .Where(other => other.Fence <= lastFence)
            .Select(other => other.Name)
            .ToHashSetAsync(cancellationToken: cancellationToken);
}
