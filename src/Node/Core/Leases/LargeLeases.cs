using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Removes the rows of a lease in steps, if its end would not fit into memory or on the disk. A lease can have that
/// many keys if it was filled on nodes with more memory, or below state version 5, which has no limit.
/// </summary>
/// <param name="budget">The memory for the keys of one revision.</param>
/// <remarks>
/// Ending a lease deletes all its rows in one log entry. A step is an earlier entry that deletes only some of them. One
/// instance serves one end, because it counts the rows that its steps have removed.
/// </remarks>
internal sealed class LargeLeases(IProposer consensus, IStateMachine store, long budget)
{
    private long _removedRows;

    /// <summary>A quarter of what the process may use, and at most 1 GiB.</summary>
    public static long DefaultBudget => MemoryPlan.OfProcess.Consensus;

    /// <summary>
    /// The memory for the keys of one step, and of leases that end together: that of an ordinary lease with the maximum
    /// number of rows, if all keys were empty.
    /// </summary>
    public static long StepMemory => LeaseRecord.MaximumRows * RemovalMemory.OfLeasedRow(keyLength: 0);

    /// <summary>The fences of the request, which each step must pass.</summary>
    public ImmutableArray<Fence> Fences { get; init; } = [];

    /// <summary>Set if another node has forwarded the request.</summary>
    public ProposalOrigin? Origin { get; init; }

    /// <summary>Removes rows of a lease that exceeds the budget, until only those of one step are left.</summary>
    /// <param name="term">The Raft term in which it expired; 0 when it is revoked.</param>
    /// <param name="maxCost">The maximum disk space in bytes that a step, or the end, may need.</param>
    /// <returns>Null when the lease can be ended now; otherwise the result to report for its end.</returns>
    public async ValueTask<Proposal?> TrimAsync(
        long id,
        long term,
        CancellationToken cancellation,
        long maxCost = long.MaxValue
    )
    {
        // Concurrent puts can take a lease slightly beyond the budget, so an extra eighth is tolerated. Once a first
        // step is needed, the limit falls to the size of one step, so that the final entry is small too.
        var maxMemory = budget + (budget / 8);
        while (NextStep(id, term, maxMemory, maxCost) is { } step)
        {
            var entry = EntryCodec.EncodeTransaction(Transaction.Of(step));
            entry = Fences.IsEmpty ? entry : EntryCodec.EncodeInEnvelope(key: null, Fences.AsSpan(), entry);
            var response = await consensus.ProposeAsync(entry, Durability.Quorum, cancellation, origin: Origin);
            switch (response)
            {
                case Proposal.Done { Outcome: Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] } }:
                    if (ended.Rows == 0)
                    {
                        return new Proposal.Unknown("the lease or the leader changed while its rows were removed");
                    }

                    _removedRows += ended.Rows;
                    break;
                case Proposal.NoSpace when term > 0:
                    // No client waits for an expiry, and the lease service resumes it later.
                    return response;
                default:
                    return Conclude(response);
            }

            maxMemory = Math.Min(budget, StepMemory);
        }

        return null;
    }

    /// <summary>
    /// Adds the steps' rows to the result of the last entry. A rejection after the first step becomes unknown, because
    /// some rows were removed.
    /// </summary>
    public Proposal Conclude(Proposal last) =>
        last switch
        {
            _ when _removedRows == 0 => last,
            Proposal.Done
            {
                Outcome: Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] } outcome
            } done => done with
            {
                Outcome = outcome with { Results = [ended with { Rows = ended.Rows + _removedRows }] },
            },
            // The end is on the leader's disk but not applied yet, so it has no row count to add to.
            Proposal.Accepted => last,
            _ => new Proposal.Unknown("only some rows of the lease were removed"),
        };

    /// <summary>
    /// Chooses the next rows to remove: the lease's first rows, up to the memory of one step. Returns null if the lease
    /// is gone, or if it can end in one entry because its rows stay within both maxMemory and maxCost.
    /// </summary>
    /// <remarks>
    /// One scan both collects the step and finds out whether it is needed. For example, a step holds 100 rows, and
    /// maxMemory 1,000. The scan collects the first 100, and only measures the rest. At row 1,001 it returns those 100.
    /// If the lease ends before that row, no step is needed.
    /// </remarks>
    private Operation.TrimLease? NextStep(long id, long term, long maxMemory, long maxCost)
    {
        using var view = store.Read();
        var rows = ImmutableArray.CreateBuilder<RowName>();
        var memory = 0L;
        var ofRows = new LeasedRowMemory(view);
        var cost = maxCost < long.MaxValue ? new EntryCost(view, maxCost) : null;

        // Locks stay on the lease until it ends.
        foreach (var row in view.RowsOfLease(id).Where(static row => row.Table != SystemTables.Locks))
        {
            memory += ofRows.Of(row);
            cost?.Remove(row);
            var isTooLarge = memory > maxMemory || cost?.Bytes > maxCost;
            if (isTooLarge && rows.Count > 0)
            {
                return view.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), view.Position.Revision) is { } lease
                    ? new Operation.TrimLease(id, lease.Created, term, rows.ToImmutable())
                    : null;
            }

            // Rows beyond one step are only measured. The first row is always included, so that a step makes progress.
            if (memory <= StepMemory || rows.Count == 0)
            {
                rows.Add(row);
            }
        }

        return null;
    }
}
