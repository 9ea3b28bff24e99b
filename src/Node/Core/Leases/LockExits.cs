using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Core.Leases;

public abstract record LockExit
{
    private LockExit() { }

    /// <summary>It is out of the queue.</summary>
    /// <param name="Revision">The revision at which that is true.</param>
    public sealed record Left(long Revision) : LockExit;

    /// <summary>It was granted the lock at the last moment, and holds it.</summary>
    /// <param name="Revision">The revision at which that is true.</param>
    public sealed record Holds(LockHolder Holder, long Fence, long Revision) : LockExit;

    public sealed record Unknown : LockExit;
}

/// <summary>
/// Removes the waiters that stop waiting from a lock's queue. The lock's row lists all waiters, so removing them one by
/// one costs the square of their number. Waiters that leave during a removal are therefore batched into the next one.
/// </summary>
public sealed class LockExits(IProposer consensus, IStateMachine store)
{
    /// <summary>
    /// How often a batch is tried while the lock's row keeps changing, before its waiters are removed one by one.
    /// </summary>
    private const int MaxTries = 3;

    /// <summary>The maximum number of single removals in one entry.</summary>
    private const int MaxOneByOne = 32;

    private readonly Lock _gate = new();

    /// <summary>
    /// The next batch of each lock, by its name. A lock is in here exactly while its job (<see cref="RunAsync"/>) runs,
    /// so the leaver that adds it starts the job.
    /// </summary>
    private readonly Dictionary<string, List<Leaver>> _leaving = new(StringComparer.Ordinal);

    /// <summary>Removes a waiter. If it holds the lock by now, it keeps it.</summary>
    public async ValueTask<LockExit> LeaveAsync(string name, string owner, CancellationToken cancellation)
    {
        var leaver = new Leaver(owner, cancellation);
        bool isFirst;
        lock (_gate)
        {
            isFirst = !_leaving.TryGetValue(name, out var others);
            if (isFirst)
            {
                _leaving.Add(name, others = []);
            }

            others!.Add(leaver);
        }

        if (isFirst)
        {
            BackgroundTasks.StartJob("lock exits", () => RunAsync(name), failed: () => FailPending(name));
        }

        return await leaver.Task;
    }

    /// <summary>The job of one lock: removes batch after batch, until no waiter wants to leave.</summary>
    private async Task RunAsync(string name)
    {
        while (TakeBatch(name) is { } leavers)
        {
            try
            {
                // The batch uses the last leaver's cancellation token. All arrived at about the same time, so their
                // time limits are about the same.
                await BackgroundTasks.RunJobAsync(
                    "lock exit",
                    () => RemoveBatchAsync(name, leavers, leavers[^1].Cancellation)
                );
            }
            finally
            {
                // This affects only the leavers that have no result yet.
                Array.ForEach(leavers, static leaver => leaver.TrySetResult(new LockExit.Unknown()));
            }
        }
    }

    /// <summary>
    /// Fails the pending leavers when the job has failed. Otherwise later leavers would wait for a job that has ended.
    /// </summary>
    private void FailPending(string name)
    {
        lock (_gate)
        {
            _leaving.Remove(name, out var leavers);
            leavers?.ForEach(static leaver => leaver.TrySetResult(new LockExit.Unknown()));
        }
    }

    /// <summary>Takes the waiting leavers. If there are none, it unregisters the job and returns null.</summary>
    private Leaver[]? TakeBatch(string name)
    {
        lock (_gate)
        {
            var leaving = _leaving[name];
            if (leaving.Count == 0)
            {
                _leaving.Remove(name);
                return null;
            }

            Leaver[] taken = [.. leaving];
            leaving.Clear();
            return taken;
        }
    }

    /// <summary>
    /// Removes one batch. Ending its leases together is cheap, but safe only if the lock's row is unchanged: a waiter
    /// that has just been granted the lock would lose it. The fallback decides each waiter when the entry is applied.
    /// </summary>
    private async Task RemoveBatchAsync(string name, Leaver[] leavers, CancellationToken cancellation)
    {
        for (var tries = 0; tries < MaxTries; tries++)
        {
            if (await TryTogetherAsync(name, leavers, cancellation))
            {
                return;
            }
        }

        foreach (var chunk in leavers.Chunk(MaxOneByOne))
        {
            var leave = Transaction.Of([.. chunk.Select(leaver => new Operation.LeaveQueue(name, leaver.Owner))]);
            if (await ProposeAsync(leave, cancellation) is not { } done)
            {
                return; // The caller reports the outcome of the remaining leavers as unknown.
            }

            for (var at = 0; at < chunk.Length; at++)
            {
                var leaver = chunk[at];

                // LockHeld means that this waiter had become the holder before the entry was applied.
                LockExit exit = done.Results[at] is OperationResult.LockHeld held
                    ? new LockExit.Holds(
                        new LockHolder(leaver.Owner, held.Lease, held.SinceMicros),
                        held.Fence,
                        done.Revision
                    )
                    : new LockExit.Left(done.Revision);
                leaver.TrySetResult(exit);
            }
        }
    }

    /// <summary>
    /// Ends the leases of all these waiters in one transaction, provided that the lock's row is unchanged.
    /// </summary>
    /// <returns>Whether the batch is finished; false when the row had changed.</returns>
    private async Task<bool> TryTogetherAsync(string name, Leaver[] leavers, CancellationToken cancellation)
    {
        var key = Encoding.UTF8.GetBytes(name);
        Row? row;
        using (var rows = store.Read())
        {
            row = rows.Get(SystemTables.Locks, key, rows.Position.Revision);
        }

        var lockRow = row is null ? LockRow.Free : LockRow.Read(row.Value.Span);
        var owners = leavers.Select(static leaver => leaver.Owner).ToHashSet(StringComparer.Ordinal);
        var rowIsUnchanged = Condition.OnNumber(
            SystemTables.Locks,
            key,
            ConditionSubject.Revision,
            Comparison.Equal,
            row?.Revision ?? 0
        );
        // Ending a waiter's lease removes it from the queue. The term 0 makes this a revocation, not an expiry.
        var end = new Operation.EndLeases(
            [.. lockRow.Waiters.Where(waiter => owners.Contains(waiter.Owner)).Select(static waiter => waiter.Lease)],
            Term: 0
        );
        var endIfUnchanged = new Transaction(Requires: [], If: [rowIsUnchanged], Then: [end], Else: []);
        if (await ProposeAsync(endIfUnchanged, cancellation) is not { } done)
        {
            return true; // The caller reports their outcome as unknown.
        }

        if (!done.Succeeded)
        {
            return false;
        }

        foreach (var leaver in leavers)
        {
            leaver.TrySetResult(
                lockRow.Holder is { } holder && holder.Owner == leaver.Owner
                    ? new LockExit.Holds(holder, lockRow.Fence, done.Revision)
                    : new LockExit.Left(done.Revision)
            );
        }

        return true;
    }

    /// <summary>
    /// Proposes a transaction. Returns null if it was rejected, has failed, or its outcome is unknown.
    /// </summary>
    private async Task<Outcome.Transacted?> ProposeAsync(Transaction transaction, CancellationToken cancellation) =>
        await consensus.ProposeAsync(EntryCodec.EncodeTransaction(transaction), Durability.Quorum, cancellation)
            is Proposal.Done { Outcome: Outcome.Transacted done }
            ? done
            : null;

    /// <summary>A waiter that wants to leave. Its task completes with the outcome.</summary>
    private sealed class Leaver(string owner, CancellationToken cancellation)
        : TaskCompletionSource<LockExit>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public string Owner => owner;

        public CancellationToken Cancellation => cancellation;
    }
}
