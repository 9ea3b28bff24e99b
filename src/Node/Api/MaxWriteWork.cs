using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Enforces <c>--max-write-work</c>. A write is rejected before it enters the log, so replicas stay equal even if their
/// options differ.
/// </summary>
internal sealed class MaxWriteWork
{
    private readonly LeaseMemory _leases = new();

    /// <summary>The work of a change, as far as it matters for the limit; 0 if there is no limit.</summary>
    public static long Measure(RequestContext request, Change change)
    {
        var max = request.Node.Options.MaxWriteWork;
        if (max == 0 || Proposals.Prepare(request, change) is not { Rejection: null } plan)
        {
            return 0;
        }

        using var rows = request.ReadRows();
        return WriteWork.Of(plan.Transaction, rows, max);
    }

    public static Problem TooSlow(int max) =>
        new(
            ProblemCode.TooLarge,
            $"this write would delay all other writes for longer than --max-write-work {max} allows; "
                + "nothing was done: change fewer rows in each request"
        );

    /// <summary>Returns the error for a change's encoded transaction; null if it is within the limit.</summary>
    public Problem? Reject(NodeServices node, Change change, ReadOnlyMemory<byte> transaction)
    {
        var max = node.Options.MaxWriteWork;
        if (max == 0 || !(change.HasWorkLimit || change.PutsOnLease) || Growth.IsPlain(transaction.Span))
        {
            return null;
        }

        using var rows = node.Store.Read();
        if (change.HasWorkLimit && WriteWork.Exceeds(transaction, rows, max))
        {
            return TooSlow(max);
        }

        // The expiry of a lease can't be rejected, so its growth is.
        return change.PutsOnLease && WriteWork.OverfillsLease(transaction, rows, _leases, max)
            ? new Problem(
                ProblemCode.TooLarge,
                $"the lease has as many rows as --max-write-work {max} allows; "
                    + "nothing was done: put further rows on another lease"
            )
            : null;
    }
}
