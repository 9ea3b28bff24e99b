using System.Text;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// Whether a node takes a write, as far as memory goes. The store keeps the values of a large entry in files, but the
/// keys of one revision must fit into memory, and an entry that does not fit would end every node.
/// </summary>
#pragma warning disable CA1001 // The semaphore has no handle.
internal sealed class MemoryForWrites
#pragma warning restore CA1001
{
    // A removal is large when it takes more than this part of the budget. So a batch of small ones fits into it.
    private const int SmallRemovals = BatchWrite.MaximumItems;

    // What the leader's book of leases holds for each.
    private const int BytesOfLease = 128;

    private readonly SemaphoreSlim _turn = new(1);
    private readonly LeaseMemory _leases = new();

    /// <summary>The memory for the keys of one revision.</summary>
    public long Most { get; set; } = LargeLeases.DefaultBudget;

    /// <summary>The memory for very long keys.</summary>
    public LongKeys LongKeys { get; } = new();

    /// <summary>The memory for the guards of all locks.</summary>
    public long MostForGuards { get; set; } = MemoryPlan.OfProcess.Guards;

    /// <summary>How many leases fit into the memory that a leader has for them.</summary>
    public long MostLeases { get; set; } = MemoryPlan.OfProcess.Leases / BytesOfLease;

    /// <summary>
    /// Refuses a new lease while the others fill their memory. A lease does not name its token, so the last quarter is
    /// kept for the tokens that have no limits.
    /// </summary>
    /// <param name="request">The request.</param>
    /// <param name="lockName">The lock that it is for, if any. One that exists can still be renewed and taken.</param>
    /// <returns>Null when the request is taken.</returns>
    public Problem? RefuseLease(RequestContext request, string? lockName = null)
    {
        var most = request.Caller is { IsLimited: true } ? MostLeases - (MostLeases / 4) : MostLeases;
        using var rows = request.Node.Store.Read();
        if (rows.SizeOf(SystemTables.Leases).Rows < most
            || (lockName is not null
                && rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(lockName), rows.Position.Revision) is not null))
        {
            return null;
        }

        return new Problem(
            ProblemCode.TooLarge,
            "the cluster has as many leases as its memory allows; nothing was done: "
            + "end leases that are not needed, let rows with a ttl expire, or give the nodes more memory");
    }

    /// <summary>A transaction that a follower may propose by itself; empty if the leader must judge it.</summary>
    public ReadOnlyMemory<byte> UnlessLimited(RequestContext request, ReadOnlyMemory<byte> transaction) =>
        transaction.IsEmpty || Growth.MemoryOfKeys(transaction.Span).OfLongKeys > 0
        || RefuseTtl(request, transaction.Span) is not null
            ? default
            : transaction;

    /// <summary>Refuses new guards while those of all locks fill the memory that every node has for them.</summary>
    /// <returns>Null when the request is taken.</returns>
    public Problem? RefuseGuards(IStateMachine store, Operation.AcquireLock acquire)
    {
        if (acquire.Guards.IsEmpty || store.MemoryOfGuards < MostForGuards)
        {
            return null;
        }

        using var rows = store.Read();
        var row = rows.Get(SystemTables.Locks, Encoding.UTF8.GetBytes(acquire.Name), rows.Position.Revision);
        if (row is { } found && !acquire.Guards.Except(LockRow.Read(found.Value.Span).Guards).Any())
        {
            return null;
        }

        return new Problem(
            ProblemCode.TooLarge,
            $"the guards of all locks take more than {ByteSize.Show(MostForGuards)} of memory; nothing was done: "
            + "release locks with guard=drop, or give the nodes more memory",
            "guard");
    }

    /// <summary>
    /// Refuses a write that removes too many keys in one revision, now or at the end of a lease, and a write of very
    /// long keys or of rows with a time to live that have no room.
    /// </summary>
    /// <param name="request">The request.</param>
    /// <param name="transaction">What the write is to propose, not framed.</param>
    /// <param name="mayRemove">Whether it may remove a range, or put rows on a lease.</param>
    /// <returns>Null when it is taken.</returns>
    public Problem? Refuse(RequestContext request, ReadOnlySpan<byte> transaction, bool mayRemove)
    {
        var node = request.Node;
        var keys = Growth.MemoryOfKeys(transaction, mayRemove ? node.Store : null, _leases, Most);
        return keys.ToRemove <= Most
            ? RefuseTtl(request, transaction) ?? LongKeys.Refuse(node, keys.OfLongKeys)
            : new Problem(
                ProblemCode.TooLarge,
                $"the keys that would be removed in one revision need more than {ByteSize.Show(Most)} of memory; "
                + "nothing was done: delete a smaller range at a time, or put further rows on another lease");
    }

    /// <summary>Does as <see cref="Refuse"/> and <see cref="IsLarge"/> for a write that may remove many rows.</summary>
    public Examined ExamineRemoval(RequestContext request, Plan plan)
    {
        var full = Refuse(request, plan.Transaction.Span, mayRemove: true);
        return new Examined(plan, full, full is null && IsLarge(request.Node.Store, plan.Transaction.Span));
    }

    /// <summary>
    /// Whether a write removes so many keys that it must not share a log entry with others of its kind.
    /// </summary>
    public bool IsLarge(IStateMachine store, ReadOnlySpan<byte> transaction) =>
        Growth.RemovesMoreThan(transaction, store, Most / SmallRemovals);

    /// <summary>
    /// Proposes a large removal after the one before it, since all keys of one entry are in memory together.
    /// </summary>
    /// <param name="node">This node, which leads.</param>
    /// <param name="transaction">The removal, not framed.</param>
    /// <param name="key">The name under which its outcome is kept; null for none.</param>
    /// <param name="options">Its fences and durability.</param>
    /// <param name="cancellation">Gives up.</param>
    public async ValueTask<Proposal> ProposeInTurnAsync(
        NodeServices node, ReadOnlyMemory<byte> transaction, IdempotencyOptions? key, CallerOptions options,
        CancellationToken cancellation)
    {
        try
        {
            await _turn.WaitAsync(cancellation);
        }
        catch (OperationCanceledException)
        {
            return new Proposal.Overloaded();
        }

        try
        {
            var steps = new LargeLeases(node.Consensus, node.Store, Most) { Fences = options.Fences };
            if (Growth.EndOfLeases(transaction.Span) is { Ids: [var lease] }
                && await steps.TrimAsync(lease, term: 0, cancellation) is { } stopped)
            {
                return stopped;
            }

            var framed = Proposals.Frame(key, options, transaction);
            return steps.Conclude(await node.Consensus.ProposeAsync(framed, options.Durability, cancellation));
        }
        finally
        {
            _turn.Release();
        }
    }

    private Problem? RefuseTtl(RequestContext request, ReadOnlySpan<byte> transaction)
    {
        // The cheap questions come first, since every write passes here.
        if (Growth.IsPlain(transaction) || RefuseLease(request) is not { } full)
        {
            return null;
        }

        // A client that lives by writing its row again must go on. That ends the row's lease, unless other rows are on
        // it too: so it has a limit of its own.
        using var rows = request.Node.Store.Read();
        var mayRenew = rows.SizeOf(SystemTables.Leases).Rows <= MostLeases + (MostLeases / 4);
        return Growth.PutsWithTtl(transaction).All(put => mayRenew && HasLease(put)) ? null : full;

        bool HasLease(Operation.Put put) =>
            !put.KeyIsRevision && rows.Get(put.Table, put.Key.Span, rows.Position.Revision) is { Lease: > 0 };
    }
}
