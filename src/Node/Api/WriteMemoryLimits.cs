using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Rejects writes that would need more memory than a node has: very large removals, very long keys, and too many leases
/// or guards. The store keeps the values of a large entry in files, but the keys of one revision must fit into memory,
/// and an entry that does not fit would crash every node.
/// </summary>
/// <remarks>
/// Four things have a budget each: the keys that one revision removes, very long keys, leases, and the guards of locks
/// (the key prefixes that only a lock's holder may write). The leader calls the <c>Reject</c> methods before it
/// proposes a write. They inspect the encoded transaction with <see cref="KeyMemoryEstimate"/>. A removal that fits,
/// but is large, goes to <see cref="ProposeLargeRemovalAsync"/>.
/// </remarks>
#pragma warning disable CA1001 // The semaphore has no handle.
internal sealed class WriteMemoryLimits
#pragma warning restore CA1001
{
    // A removal is large when it needs more than the budget divided by this number. So a full batch of small ones fits.
    private const int SmallRemovalsPerBudget = BatchWrite.MaximumItems;

    // The memory that the leader needs to track one lease.
    private const int BytesPerLease = 128;

    private readonly SemaphoreSlim _largeRemovalLock = new(1);
    private readonly LeaseMemory _keyMemoryOfLeases = new();

    public long MaxKeyBytes { get; set; } = LargeLeases.DefaultBudget;

    public LongKeyLimit LongKeys { get; } = new();

    public long MaxGuardBytes { get; set; } = MemoryPlan.OfProcess.Guards;

    /// <summary>How many leases fit into the memory that a leader has for them.</summary>
    public long MaxLeases { get; set; } = MemoryPlan.OfProcess.Leases / BytesPerLease;

    /// <summary>
    /// Rejects a new lease while the existing ones fill their budget. Tokens that are limited to some rows may together
    /// fill only three quarters of it, so that they can't lock out the others. There is no limit for each single token,
    /// because a lease does not always record which token made it.
    /// </summary>
    /// <param name="lockName">
    /// The lock that the lease is for, if any. An existing lock can still be renewed and acquired.
    /// </param>
    /// <returns>Null if the request is accepted.</returns>
    public Problem? RejectLease(RequestContext request, string? lockName = null)
    {
        var max = request.Caller is { IsLimited: true } ? MaxLeases - (MaxLeases / 4) : MaxLeases;
        using var rows = request.ReadRows();
        var count = rows.SizeOf(SystemTables.Leases).Rows;

        // A drop frees space at once. Its leases are stored for a little longer, and nobody knows how many they are.
        if (count >= max && LeftOverLeases.DropOf(rows) > 0)
        {
            max += (max + 3) / 4;
        }

        if (count < max || (lockName is not null && LockExists(rows, lockName)))
        {
            return null;
        }

        return new Problem(
            ProblemCode.TooLarge,
            "the cluster has as many leases as its memory allows; nothing was done: revoke leases that are not "
                + "needed, let rows with a ttl expire, or give the nodes more memory"
        );
    }

    /// <summary>
    /// Returns the transaction if a follower may forward it as it is. Returns empty if the leader must get the request
    /// itself, to check its very long keys or its new leases against the memory limits.
    /// </summary>
    public ReadOnlyMemory<byte> TransactionIfForwardable(RequestContext request, ReadOnlyMemory<byte> transaction) =>
        transaction.IsEmpty
        || KeyMemoryEstimate.Of(transaction).OfLongKeys > 0
        || RejectTtl(request, transaction.Span) is not null
            ? default
            : transaction;

    /// <summary>Rejects new guards while those of all locks fill the memory that every node has for them.</summary>
    /// <returns>Null if the request is accepted.</returns>
    public Problem? RejectGuards(IStateMachine store, Operation.AcquireLock acquire)
    {
        if (acquire.Guards.IsEmpty || store.MemoryOfGuards < MaxGuardBytes)
        {
            return null;
        }

        using var rows = store.Read();
        var row = rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(acquire.Name), rows.Position.Revision);
        // The lock has all these guards already, so they need no more memory.
        if (row is { } found && !acquire.Guards.Except(LockRow.Read(found.Value.Span).Guards).Any())
        {
            return null;
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"the guards of all locks take more than {ByteSize.Format(MaxGuardBytes)} of memory; nothing was done: "
                + "release locks with guard=drop, or give the nodes more memory",
            "guard"
        );
    }

    /// <summary>
    /// Rejects a write that removes too many keys in one revision, now or at the end of a lease. It also rejects very
    /// long keys and rows with a time to live when their budgets are full.
    /// </summary>
    /// <param name="transaction">The transaction to propose, without its idempotency key and fences.</param>
    /// <param name="mayRemove">Whether it may remove a range, or put rows on a lease.</param>
    /// <returns>Null if the write is accepted.</returns>
    public Problem? Reject(RequestContext request, ReadOnlyMemory<byte> transaction, bool mayRemove)
    {
        var node = request.Node;
        // Without the store, this skips the search for removed keys, and counts only the very long ones.
        var keys = KeyMemoryEstimate.Of(transaction, mayRemove ? node.Store : null, _keyMemoryOfLeases, MaxKeyBytes);
        if (keys.ToRemove > MaxKeyBytes)
        {
            return new Problem(
                ProblemCode.TooLarge,
                "the keys that would be removed in one revision need more than "
                    + $"{ByteSize.Format(MaxKeyBytes)} of memory; "
                    + "nothing was done: delete a smaller range at a time, or put further rows on another lease"
            );
        }

        return RejectTtl(request, transaction.Span) ?? LongKeys.Reject(node, keys.OfLongKeys);
    }

    /// <summary>
    /// Whether a write removes so many keys that it must not share a log entry with other large removals.
    /// </summary>
    public bool IsLarge(IStateMachine store, ReadOnlyMemory<byte> transaction) =>
        KeyMemoryEstimate.RemovesMoreThan(transaction, store, MaxKeyBytes / SmallRemovalsPerBudget);

    /// <summary>Proposes large removals one at a time, because all keys of one entry are in memory together.</summary>
    /// <param name="node">This node, which leads.</param>
    /// <param name="transaction">The removal, without its idempotency key and fences.</param>
    /// <param name="key">The idempotency key; null for none.</param>
    /// <param name="options">Its fences and durability.</param>
    public async ValueTask<Proposal> ProposeLargeRemovalAsync(
        NodeServices node,
        ReadOnlyMemory<byte> transaction,
        IdempotencyOptions? key,
        CallerOptions options,
        ProposalOrigin? origin,
        CancellationToken cancellation
    )
    {
        try
        {
            await _largeRemovalLock.WaitAsync(cancellation);
        }
        catch (OperationCanceledException)
        {
            return new Proposal.Overloaded();
        }

        try
        {
            // A lease with very many rows is first emptied in steps, so that its end fits into one entry. TrimAsync
            // returns a result only if a step has failed. Term 0 marks a revocation, as opposed to an expiry.
            var steps = new LargeLeases(node.Consensus, node.Store, MaxKeyBytes)
            {
                Fences = options.Fences,
                Origin = origin?.AsStep(),
            };
            if (
                Growth.AsEndLeases(transaction.Span) is { Ids: [var lease] }
                && await steps.TrimAsync(lease, term: 0, cancellation) is { } stopped
            )
            {
                return stopped;
            }

            var enveloped = Proposals.Envelop(key, options, transaction);
            // Conclude adds the rows that the steps have removed to the result.
            return steps.Conclude(
                await node.Consensus.ProposeAsync(enveloped, options.Durability, cancellation, origin: origin)
            );
        }
        finally
        {
            _largeRemovalLock.Release();
        }
    }

    private static bool LockExists(IRowReader rows, string name) =>
        rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is not null;

    // Rejects puts with a TTL while the budget for leases is full, because each creates a lease.
    private Problem? RejectTtl(RequestContext request, ReadOnlySpan<byte> transaction)
    {
        // The cheap checks come first, because every write passes here. A plain one is a put or delete without a lease.
        if (Growth.IsPlain(transaction) || RejectLease(request) is not { } leasesAreFull)
        {
            return null;
        }

        // The budget is full, but a client that keeps its row alive by rewriting it must still be able to. So a row
        // that has a lease already may get a new one. Its old lease ends only if no other rows are on it, so the count
        // can still grow. This exemption therefore ends at a quarter above the limit.
        using var rows = request.ReadRows();
        var mayRenew = rows.SizeOf(SystemTables.Leases).Rows <= MaxLeases + (MaxLeases / 4);
        return Growth.WritesWithTtl(transaction).All(Passes) ? null : leasesAreFull;

        // An addition passes if its row exists. A put or a change of the TTL passes if it renews its row. A put whose
        // key is generated always makes a new row.
        bool Passes(Operation write) =>
            write switch
            {
                Operation.Add add => rows.Get(add.Table, add.Key.Span, rows.Position.Revision) is not null,
                Operation.Put { KeyIsRevision: false } put => Renews(put.Table, put.Key),
                Operation.Rewrite touch => Renews(touch.Table, touch.Key),
                _ => false,
            };

        bool Renews(string table, ReadOnlyMemory<byte> key) =>
            mayRenew && rows.Get(table, key.Span, rows.Position.Revision) is { Lease: > 0 };
    }
}
