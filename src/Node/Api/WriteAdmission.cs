using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>A write that was checked against this node's rows and memory.</summary>
/// <param name="CapacityProblem">The error if the node has no capacity for it.</param>
/// <param name="IsLarge">
/// Whether it must not share a log entry with other large removals: all keys of an entry are in memory together.
/// </param>
internal readonly record struct ExaminedWrite(Plan Plan, Problem? CapacityProblem, bool IsLarge);

/// <summary>
/// Takes a write through the node's limits on its way into the log, for any protocol. There are three steps:
/// <see cref="Examine"/> checks memory, <see cref="Check"/> checks disk space and the caller's storage quota, and
/// <see cref="ProposeAsync"/> proposes the write when its turn comes. <see cref="Check"/> returns an instance, which
/// keeps the write's bytes reserved in the quota until it is disposed.
/// </summary>
internal readonly struct WriteAdmission(Problem? rejection, StoredBytes.Reservation? space) : IDisposable
{
    /// <summary>Null if the write may be proposed.</summary>
    public Problem? Rejection => rejection;

    /// <summary>Checks a plan's transaction against the memory limits, which any node can do.</summary>
    /// <param name="mayRemove">Whether it may remove a range, or put rows on a lease, whose end removes them.</param>
    /// <param name="mayBeLarge">
    /// Whether to find out if it is a large removal, which gets a log entry of its own. False for a write that removes
    /// few rows, and for an item of a batch that is proposed together with the others.
    /// </param>
    public static ExaminedWrite Examine(RequestContext request, Plan plan, bool mayRemove, bool mayBeLarge)
    {
        var memory = request.Node.WriteMemoryLimits;
        var transaction = plan.Transaction;
        var problem = memory.Reject(request, transaction, mayRemove);
        return new(plan, problem, problem is null && mayBeLarge && memory.IsLarge(request.Node.Store, transaction));
    }

    /// <summary>Decides whether the leader has capacity for an examined write.</summary>
    /// <param name="freesHistory">Whether it lets history be dropped, and so must pass on a low disk.</param>
    public static WriteAdmission Check(RequestContext request, in ExaminedWrite examined, bool freesHistory = false)
    {
        var node = request.Node;
        if (node.Diagnosis.Metrics.Consensus.CorruptOnlyRows is { } corruption)
        {
            return new(new Problem(ProblemCode.TooFewCopies, corruption), space: null);
        }

        var transaction = examined.Plan.Transaction.Span;
        if ((examined.CapacityProblem ?? (freesHistory ? null : DiskSpaceChecks.Reject(node, transaction))) is { } full)
        {
            return new(full, space: null);
        }

        var reserved = node.StoredBytes.Reserve(request, transaction);
        return new(reserved?.Rejection, reserved);
    }

    /// <summary>Proposes a write when its turn comes: after other large removals, or through the throttle.</summary>
    public static ValueTask<Proposal> ProposeAsync(
        RequestContext request,
        in ExaminedWrite examined,
        IdempotencyOptions? key,
        ProposalOrigin? origin,
        Deadline deadline
    )
    {
        var (node, options, transaction) = (request.Node, request.Options, examined.Plan.Transaction);
        return examined.IsLarge
            ? node.WriteMemoryLimits.ProposeLargeRemovalAsync(node, transaction, key, options, origin, deadline.Token)
            : node.WriteThrottle.ProposeAsync(request, Proposals.Envelop(key, options, transaction), deadline, origin);
    }

    /// <summary>Keeps a write in the quota if its request ends before it is applied.</summary>
    public void Record(NodeServices node, Proposal proposal) =>
        space?.LastsUntilIndex = proposal switch
        {
            Proposal.Accepted accepted => accepted.Index,
            Proposal.Unknown => node.Consensus.Status.LastIndex,
            _ => 0,
        };

    public void Dispose() => space?.Dispose();
}
